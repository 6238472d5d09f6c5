/** Rejects the writes that a read-only cluster does not accept. */
import { ClusterError } from '../../../foundation/errors.ts';
import { rulesOf } from './own-spaces.ts';

/** Throws `READ_ONLY` unless the named space or sequence is one that a read-only cluster may still change. */
export function refuseInReadOnly(name: string): void {
  if (rulesOf(name).whenReadOnly === 'accepted') return;
  throw new ClusterError('READ_ONLY', {
    message: `The cluster is read-only, so "${name}" was not changed.`,
  });
}
