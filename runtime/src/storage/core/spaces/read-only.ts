/**
 * Decides which writes a read-only cluster rejects. The runtime's own spaces stay writable, so that buckets can move and
 * new replica sets can start. The space of jobs is the exception, because its rows are the application's data.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { isOwnSpace } from './own-spaces.ts';

/** Throws `READ_ONLY` unless the named space or sequence is one that a read-only cluster may still change. */
export function refuseInReadOnly(name: string): void {
  if (isOwnSpace(name) && name !== '_job') return;
  throw new ClusterError('READ_ONLY', {
    message: `The cluster is read-only, so "${name}" was not changed.`,
  });
}
