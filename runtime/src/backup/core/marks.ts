/**
 * WAL rows have no timestamps. To support point-in-time restores, each instance therefore periodically records the time
 * together with the position of its last WAL row.
 *
 * The leader and every in-sync follower write a row after the client has sent it and before it is acknowledged. Any of
 * them can therefore date the row: it was written just before the first sample that includes it. An instance that has
 * just started, or is catching up, only knows that its rows were written some time earlier. Such rows are "undated",
 * and a restore cannot stop between two of them.
 */
import type { Position } from '../../contract/instance-status.ts';
import { comparePositions } from '../../replication/core/in-sync-entries.ts';
import type { Head, Mark } from './layout.ts';
import { isInFuture, SKEW_MS } from './tied-times.ts';

/** Rows whose exact write times are unknown: those up to `sequence` were written between `sinceMs` and `byMs`. */
export type Undated = readonly [sinceMs: number, byMs: number, sequence: number];

interface Sample {
  readonly atMs: number;
  readonly end: Position;
  /** Set if the rows since the previous sample have unknown write times. They were written after this time. */
  readonly sinceMs?: number;
}

export interface Written {
  readonly end: Position;
  /** Returns whether the WAL still has this row, which may have been truncated after a change of leader. */
  has(position: Position): boolean;
}

/** A change of the wall time against the monotonic time that is larger than this is a jump. */
const JUMP_MS = 5000;
/** After this long, a jump back counts as a correction. */
const CORRECTION_MS = 60_000;

export class Marks {
  #samples: Sample[] = [];
  /** The wall time minus the monotonic time, for the newest samples and before the last jump ahead. */
  #offsetMs: number | undefined;
  #formerOffsetMs = Number.NaN;
  #behindSinceMs: number | undefined;
  #wasTied = false;
  /** Whether the clocks have been tied since `followArchive` last corrected the samples. */
  #mayBeEarly = false;

  /**
   * Corrects the samples after the clocks of the whole cluster have been set back. Times never decrease, so all further rows
   * would be dated in the future. A jump back may itself be the error, so it must undo a jump ahead, or last for a while.
   *
   * A large jump ahead during a tie between clocks shows that the samples are too early, so their rows become undated.
   */
  followClock(nowMs: number, monotonicMs: number, isTied = false): void {
    const offsetMs = nowMs - monotonicMs;
    const jumpMs = Math.round(offsetMs - (this.#offsetMs ?? offsetMs));
    if (this.#wasTied && jumpMs > SKEW_MS) this.clear();
    this.#wasTied = isTied;
    this.#mayBeEarly ||= isTied;
    if (jumpMs > JUMP_MS) this.#formerOffsetMs = offsetMs - jumpMs;
    if (jumpMs < -JUMP_MS) {
      this.#behindSinceMs ??= monotonicMs;
      const isUndone = Math.abs(offsetMs - this.#formerOffsetMs) <= JUMP_MS;
      if (!isUndone && monotonicMs - this.#behindSinceMs < CORRECTION_MS) return;
      this.#shiftFuture(nowMs, jumpMs);
    }
    this.#offsetMs = offsetMs;
    this.#behindSinceMs = undefined;
  }

  /**
   * Dates the rows after the archive's end no earlier than that end, if they were sampled during a tie. Their clock may
   * be behind the archive, and a restore to a time that is already archived would then fail or include them.
   */
  followArchive(head: Head, nowMs: number): void {
    if (!this.#mayBeEarly || isInFuture(head, nowMs)) return;
    const { position, untilMs } = head;
    this.#mayBeEarly = this.#wasTied;
    this.#samples = this.#samples.map((sample) =>
      sample.atMs <= untilMs && comparePositions(sample.end, position) > 0
        ? { ...sample, atMs: untilMs + 1 }
        : sample,
    );
  }

  #shiftFuture(nowMs: number, byMs: number): void {
    const floorMs = this.#samples.findLast(({ atMs }) => atMs <= nowMs)?.atMs ?? 0;
    const shifted = (ms: number): number => (ms > nowMs ? Math.max(floorMs, ms + byMs) : ms);
    this.#samples = this.#samples.map(({ atMs, end, sinceMs }) => ({
      atMs: shifted(atMs),
      end,
      ...(sinceMs !== undefined && { sinceMs: shifted(sinceMs) }),
    }));
  }

  /**
   * Takes a sample of the WAL's end. `isCurrent` is true if this instance wrote each new row before it was
   * acknowledged, so that the sample dates those rows.
   */
  note(nowMs: number, wal: Written, isCurrent: boolean): void {
    const samples = this.#samples;
    samples.length = samples.findLastIndex(({ end }) => wal.has(end)) + 1;
    const { end } = wal;
    const last = samples.at(-1);
    if (last?.end.sequence === end.sequence) return;
    const atMs = Math.max(nowMs, last?.atMs ?? 0);
    if (isCurrent && last !== undefined) samples.push({ atMs, end });
    else if (last?.sinceMs === undefined) {
      samples.push({ atMs, end, sinceMs: last?.atMs ?? 0 });
    } else samples[samples.length - 1] = { atMs, end, sinceMs: last.sinceMs };
  }

  /**
   * Drops the samples taken before `archivedMs`, because their rows are already archived. The newest of those samples
   * is kept, to mark where the later rows begin.
   */
  forgetBefore(archivedMs: number): void {
    const last = this.#samples.findLastIndex(({ atMs }) => atMs < archivedMs);
    const [kept, ...rest] = last > 0 ? this.#samples.slice(last) : [];
    if (kept !== undefined) this.#samples = [{ ...kept, sinceMs: 0 }, ...rest];
  }

  /** Drops all samples. It is called while WAL archiving is off, when no samples are taken. */
  clear(): void {
    this.#samples = [];
  }

  between(after: number, until: number): Mark[] {
    return this.#samples
      .filter(({ end }) => end.sequence > after && end.sequence <= until)
      .map(({ atMs, end }) => [atMs, end.sequence]);
  }

  /**
   * Returns the earliest sampled time at which row `sequence` was in the WAL, or undefined if no sample includes it
   * yet.
   */
  timeOf(sequence: number): number | undefined {
    return this.#samples.find(({ end }) => end.sequence >= sequence)?.atMs;
  }

  /**
   * Returns the ranges with unknown write times among the rows from `after` (exclusive) to `until`. The caller knows
   * that none of these rows was acknowledged before `notBeforeMs`.
   */
  undated(after: number, until: number, notBeforeMs: number): Undated[] {
    return this.#samples.flatMap(({ atMs, end, sinceMs }, index): Undated[] => {
      const before = this.#samples[index - 1]?.end.sequence ?? 0;
      if (sinceMs === undefined || end.sequence <= after || before >= until) return [];
      return atMs > notBeforeMs ? [[Math.max(sinceMs, notBeforeMs), atMs, end.sequence]] : [];
    });
  }

  /**
   * Bounds the number of samples. Beyond the limit, the older half is merged into one range with unknown write times.
   * Merely thinning the samples would make a restore silently stop before the requested time.
   */
  limit(samplesMax: number): void {
    if (this.#samples.length <= samplesMax) return;
    const [first] = this.#samples;
    const [merged, ...rest] = this.#samples.slice(-samplesMax / 2);
    if (first === undefined || merged === undefined) return;
    this.#samples = [{ ...merged, sinceMs: first.sinceMs ?? first.atMs }, ...rest];
  }
}
