import type { BrowserFailure } from '../contract/browser-protocol.ts';
import type { Effect } from '../foundation/effect.ts';

/** The failure of a call or a watch. Its `code` is that of an `AppError`, one of Tonearm's, or `NETWORK_ERROR`. */
export class ApiError extends Error {
  override readonly name: string = 'ApiError';
  readonly code: string;
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  /** What the failed call has changed, over all of its attempts. */
  readonly effect: Effect;
  readonly field: string | undefined;
  readonly details: Readonly<Record<string, unknown>> | undefined;

  constructor(
    { code, message, status, effect = 'none', field, details }: BrowserFailure,
    cause?: unknown,
  ) {
    super(message, { cause });
    this.code = code;
    this.status = status;
    this.effect = effect;
    this.field = field;
    this.details = details;
  }
}

export function asApiError(thrown: unknown): ApiError {
  if (thrown instanceof ApiError) return thrown;
  const reason = thrown instanceof Error ? thrown.message : String(thrown);
  const message = `The server cannot be reached: ${reason}`;
  return new ApiError({ code: 'NETWORK_ERROR', status: 0, message }, thrown);
}

/** The message is the name of the field, followed by `rule`. */
export function invalid(field: string, rule: string): BrowserFailure {
  return { code: 'REQUEST_INVALID', status: 400, field, message: `${field} ${rule}` };
}

export function rejectOption(field: string, rule: string): never {
  throw new ApiError(invalid(field, rule));
}

export function checkOptions(options: object, known: readonly string[]): void {
  for (const field in options)
    if (!known.includes(field)) rejectOption(field, `is not one of ${known.join(', ')}.`);
}
