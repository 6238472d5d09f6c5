/**
 * Records when each write was sent and acknowledged, to decide which writes a restored backup must contain. All times
 * are true wall times, without any machine's clock skew.
 */
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import type { BankRouter } from '../../bank/bank-clients.ts';

export interface Timed {
  /** When the write was sent, or Infinity if it was definitely rejected. */
  readonly sentMs: number;
  /** When the write was acknowledged, or Infinity if it never was. */
  readonly acknowledgedMs: number;
}

/** A restore must contain everything that was acknowledged by `fromMs`, and nothing that was sent after `untilMs`. */
export interface Window {
  readonly fromMs: number;
  readonly untilMs: number;
}

const NEVER = Number.POSITIVE_INFINITY;

export class Ledger {
  /** The writes by note ID. Each note is written only once. */
  readonly notes = new Map<string, Timed & { readonly bucket: number }>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Writes a new note (a row of the bank workload) to the bucket, and resolves with whether it was acknowledged. */
  async write(router: BankRouter, bucket: number): Promise<boolean> {
    const id = String(this.notes.size + 1);
    const note = { bucket, sentMs: this.#clock.wallMs(), acknowledgedMs: NEVER };
    this.notes.set(id, note);
    try {
      await router.call('write', 'note', [bucket, id, 1]);
      note.acknowledgedMs = this.#clock.wallMs();
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (['NO_LEADER', 'BUCKET_MOVING', 'OVERLOADED'].includes(error.code)) note.sentMs = NEVER;
      else if (error.code !== 'OUTCOME_UNKNOWN') throw error;
      return false;
    }
  }
}

/**
 * Checks one write against a restore. `isThere` says whether the restored data contains the write. Returns a
 * description of the violation, or undefined if there is none.
 */
export function faultOf(write: Timed, isThere: boolean, window: Window): string | undefined {
  const { sentMs, acknowledgedMs } = write;
  if (isThere && sentMs === NEVER) return 'is restored, although it was rejected';
  if (isThere && sentMs > window.untilMs)
    return `is restored, although it was sent ${sentMs - window.untilMs} ms too late`;
  if (!isThere && acknowledgedMs <= window.fromMs)
    return `is missing, although it was acknowledged with ${window.fromMs - acknowledgedMs} ms to spare`;
  return undefined;
}
