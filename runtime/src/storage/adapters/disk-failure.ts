import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { ClusterError } from '../../foundation/errors.ts';

const { ENOSPC, EDQUOT } = constants.errno;

interface DiskFailure {
  /** The file that could not be written, relative to the working directory. */
  readonly file: string;
  /** The error number: an errno if it is positive, or the error code of a library such as LMDB if it is negative. */
  readonly number: number;
  /** Whether the disk is full. By default this is derived from `number`. */
  readonly isFull?: boolean;
  readonly cause: unknown;
}

/** Builds the error for a full or failing disk, with advice on how to recover. */
export function diskFailure({ file, number, isFull, cause }: DiskFailure): ClusterError {
  const hasNoRoom = isFull ?? isNoRoom(number);
  const code = hasNoRoom && !isNoRoom(number) ? 'ENOSPC' : nameOf(number);
  const message = hasNoRoom
    ? `The disk is full (${code}): ${file} in the working directory could not be written. Make ` +
      'room or grow the volume, then start the instance again. Nothing acknowledged is lost.'
    : `The disk has failed (${code}): ${file} in the working directory may be only partly ` +
      'written. Check the disk and the kernel log, then start the instance again. It recovers ' +
      'what it can read. If that is damaged, it gets a copy from its leader or reports why it cannot.';
  return new ClusterError('STORAGE_FAILED', { cause, message, details: { file, code } });
}

export function isNoRoom(number: number): boolean {
  return number === ENOSPC || number === EDQUOT;
}

function nameOf(number: number): string {
  // Node's `getSystemErrorName` does not know EDQUOT (disk quota exceeded), so that name is supplied here.
  if (number === EDQUOT) return 'EDQUOT';
  return number > 0 ? getSystemErrorName(-number) : String(number);
}
