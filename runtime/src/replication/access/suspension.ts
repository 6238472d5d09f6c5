import type { Completion } from '../../foundation/async/completion.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';

/** The arguments of a `startWrite` that was rolled back. */
export interface SuspendedWrite<T> {
  readonly work: (changes: MemoryTransaction) => T;
  readonly options: { readonly timeoutMs?: number };
  readonly done: Completion<T>;
}

/**
 * The work of a write throws this if it needs something that it must wait for. The storage then rolls the transaction back,
 * and passes the write to `resume`, which repeats or ends it. Unlike an error, it waits for no acknowledgement.
 */
export class Suspension extends ClusterError {
  readonly resume: <T>(write: SuspendedWrite<T>) => void;

  constructor(resume: Suspension['resume']) {
    super('NOT_READY', {
      message: 'The mutation waits for a step, and is then run again. Do not catch this error.',
    });
    this.resume = resume;
  }
}
