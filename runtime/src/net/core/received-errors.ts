/** Reads the errors that instances send. The client uses this file too, so it must not import msgpackr. */
import { receivedAppError } from '../../foundation/app-error.ts';
import { omittingFrames } from '../../foundation/error-frames.ts';
import { ClusterError, isErrorCode } from '../../foundation/errors.ts';
import { withSentEffect } from './effects.ts';
import { markLogged } from './log-references.ts';
import { decode } from './msgpack/decode.ts';
import { Extension } from './msgpack/extension.ts';
import { markDecoded } from './remote-stack.ts';

export interface InternalError {
  readonly code: string;
  readonly message: string;
  /** An instance of 0.6.0 neither sends nor reads it. */
  readonly effect?: string | null;
  readonly field?: string | null;
  /** The stack of an error in a role's function. */
  readonly stack?: string | null;
  /** The reference of the error's log entry. */
  readonly reference?: string | null;
  readonly details?: Readonly<Record<string, unknown>> | null;
}

export const APP_ERROR = 'appError';

export function errorReceived(sent: InternalError): ClusterError {
  // Frames of the code that decodes an error would say nothing about its cause.
  return omittingFrames(true, () => rebuild(sent));
}

function rebuild(sent: InternalError): ClusterError {
  const { code, message, field, details, reference } = sent;
  const appError = code === 'ROLE_FAILED' ? details?.[APP_ERROR] : undefined;
  const error = markDecoded(
    (appError === undefined ? undefined : receivedAppError({ ...appError, field }, message)) ??
      new ClusterError(isErrorCode(code) ? code : 'INTERNAL', {
        message,
        ...(field === undefined || field === null ? {} : { field }),
        ...(details === undefined || details === null ? {} : { details }),
      }),
  );
  if (typeof reference === 'string') markLogged(error, reference);
  return withSentEffect(error, sent.effect);
}

/** Reads an error from the bytes of `encodeInternal`. */
export function decodeError(bytes: Uint8Array): ClusterError {
  return errorReceived(restoreUndefined(decode(bytes)) as InternalError);
}

/** msgpackr writes `undefined` as an extension of type 0. */
function restoreUndefined(value: unknown): unknown {
  if (value instanceof Extension && value.type === 0) return undefined;
  if (Array.isArray(value)) return value.map(restoreUndefined);
  if (typeof value !== 'object' || value?.constructor !== Object) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, restoreUndefined(item)]),
  );
}
