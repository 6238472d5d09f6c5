import { useCallback, useInsertionEffect, useRef, useState } from 'react';
import type { ApiError, LocalResults, MutationOptions } from '../index.ts';
import { copyOf } from '../inputs.ts';

export interface UseMutationOptions<Input> extends Pick<MutationOptions, 'timeoutMs' | 'waitFor'> {
  /** Changes the results on the page at once, until they include the mutation or it has failed. `input` is a copy. */
  readonly optimistic?: ((local: LocalResults, input: Input) => void) | undefined;
}

export interface MutationState<Mutation> {
  /** Calls the mutation. The caller may ignore the promise, because a failure also appears in `error`. */
  readonly mutate: Mutation;
  /** Whether any call of this hook is waiting for its outcome. */
  readonly isPending: boolean;
  /** The last failure. The next call clears it. */
  readonly error: ApiError | undefined;
}

/** Only queries have `watch`. */
type AnyMutation = ((input: never, options?: MutationOptions) => Promise<unknown>) & {
  readonly watch?: never;
};

/** Tracks the calls of a mutation. A call goes on after its component has unmounted. */
export function useMutation<Mutation extends AnyMutation>(
  mutation: Mutation,
  options: UseMutationOptions<Parameters<Mutation>[0]> = {},
): MutationState<Mutation> {
  const [pending, setPending] = useState(0);
  const [error, setError] = useState<ApiError>();
  const latest = useRef(options);
  // This effect runs before those of child components, which may call `mutate`.
  useInsertionEffect(() => {
    latest.current = options;
  });
  const mutate = useCallback(
    (input: never, ofCall?: MutationOptions) => {
      const { optimistic, ...others } = latest.current;
      const update = optimistic && {
        optimistic: (local: LocalResults) => optimistic(local, copyOf(input)),
      };
      const outcome = mutation(input, { ...others, ...update, ...ofCall });
      setError(undefined);
      setPending((count) => count + 1);
      const settle = (): void => setPending((count) => count - 1);
      outcome.then(settle, (thrown: unknown) => {
        setError(thrown as ApiError);
        settle();
      });
      return outcome;
    },
    [mutation],
  );
  return { mutate: mutate as Mutation, isPending: pending > 0, error };
}
