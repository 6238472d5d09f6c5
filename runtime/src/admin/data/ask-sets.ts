/** Asks replica sets so that the failure of one does not end the read of the others. */
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';

interface NamedSet {
  readonly uuid: string;
  readonly name: string;
}

export interface SetFailure extends NamedSet {
  readonly error: PeerError | ClusterError;
}

export async function askSet<Reply>(
  { uuid, name }: NamedSet,
  ask: () => Promise<Reply>,
): Promise<Reply | SetFailure> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof PeerError || error instanceof ClusterError) return { uuid, name, error };
    throw error;
  }
}

/** Throws an error that names the replica sets, unless there are none. */
export function requireAll(failures: readonly SetFailure[]): void {
  const [first] = failures;
  if (first === undefined) return;
  const { error } = first;
  const names = failures.map(({ name }) => name).join(', ');
  throw new ClusterError(error instanceof ClusterError ? error.code : 'NO_LEADER', {
    message: `The rows of ${names} cannot be read: ${error.message}`,
    cause: error,
  });
}
