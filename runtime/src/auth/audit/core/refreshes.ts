/**
 * Counts the reads that repeat a recorded one exactly, as those of an open page do, so that polling does not fill the
 * audit log. The first read has its own entry, and so has one with another caller, subject, page or outcome. No read is
 * dropped: a summary reports the repeats when they end, and regularly until then.
 */
import { auditActorOf } from '../../core/audit-actor.ts';
import type { AuditedCall, Summary } from './audited-call.ts';

/** A read that has not been repeated for this long is forgotten, and gets its own entry the next time. */
const IDLE_MS = 30_000;
const SUMMARY_EVERY_MS = 600_000;
/** This bounds the memory. The repeats of further reads are treated like other calls. */
const READS_MAX = 1000;

interface Tally {
  readonly call: AuditedCall;
  count: number;
  sinceMs: number;
  idleMs: number;
  unreportedMs: number;
}

export class Refreshes {
  readonly #tallies = new Map<string, Tally>();

  get isEmpty(): boolean {
    return this.#tallies.size === 0;
  }

  /** Starts to count the repeats of a call that has got its own entry. */
  follow(call: AuditedCall): void {
    if (call.query === undefined || this.#tallies.size >= READS_MAX) return;
    this.#tallies.set(nameOf(call), { call, count: 0, sinceMs: 0, idleMs: 0, unreportedMs: 0 });
  }

  /** Returns true if the call is a repeat, and has been counted for a summary. */
  count(call: AuditedCall, nowMs: number): boolean {
    const tally = call.query === undefined ? undefined : this.#tallies.get(nameOf(call));
    if (tally === undefined) return false;
    if (tally.count++ === 0) tally.sinceMs = nowMs;
    tally.idleMs = 0;
    return true;
  }

  /** Lets time pass, and takes the summaries that are due. */
  advance(passedMs: number): Summary[] {
    return [...this.#tallies].flatMap(([name, tally]) => {
      tally.idleMs += passedMs;
      tally.unreportedMs += passedMs;
      if (tally.idleMs >= IDLE_MS) this.#tallies.delete(name);
      else if (tally.unreportedMs < SUMMARY_EVERY_MS) return [];
      return take(tally);
    });
  }

  /** Takes all summaries, and forgets every read. */
  takeAll(): Summary[] {
    const summaries = [...this.#tallies.values()].flatMap(take);
    this.#tallies.clear();
    return summaries;
  }
}

function nameOf({ caller, via, action, query, details, outcome }: AuditedCall): string {
  return JSON.stringify([auditActorOf(caller), via, action, query, details, outcome]);
}

function take(tally: Tally): Summary[] {
  const { call, count, sinceMs } = tally;
  tally.count = 0;
  tally.unreportedMs = 0;
  return count === 0 ? [] : [{ call, count, sinceMs }];
}
