/** Tells damaged data from the failures that a new copy would not cure, such as a full disk or too little memory. */
import { ClusterError } from '../../foundation/errors.ts';

/** A recovery that ends with this error makes the instance rebuild its copy. The message needs no advice. */
export class DamageError extends ClusterError {
  constructor(options: ConstructorParameters<typeof ClusterError>[1]) {
    super('STORAGE_FAILED', options);
  }
}

/** Linux reports a bad sector as EIO, and a file system's failed checksum or structure as EBADMSG (74) or EUCLEAN (117). */
const UNREADABLE: readonly unknown[] = [-5, -74, -117];

export function isReadError(error: unknown): error is Error {
  return error instanceof Error && 'errno' in error && UNREADABLE.includes(error.errno);
}

/** Returns the damage that a failed recovery shows, in full sentences, or undefined if it failed for another reason. */
export function describeDamage(error: unknown): string | undefined {
  if (error instanceof DamageError) return error.message;
  return isReadError(error)
    ? `The disk has failed during the recovery (${error.message}).`
    : undefined;
}
