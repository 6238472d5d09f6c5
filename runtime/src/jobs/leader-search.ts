/**
 * Finds work for a consumer outside the cluster, on whichever replica set has some.
 *
 * The leaders are asked in turn. If none has any, each gets one request that it holds until it has, and that all waiting
 * consumers of the name share. A held request takes nothing, so no work goes to a consumer that has left.
 *
 * The waiting consumers of a name form a line, and only the first reacts to a held request. The next one looks for work when
 * the first has left. One new job therefore costs two searches, however many consumers wait.
 */

import { WakeUp } from '../foundation/async/wake-up.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';

export interface LeaderSearchOptions {
  readonly clock: Clock;
  /** The replica sets of a vshard group that store buckets or may soon. */
  readonly storagesOf: (group: string) => readonly string[];
  /** Resolves when the leader has work of that name, or after `waitMs`. */
  readonly wait: (replicaSetUuid: string, name: string, waitMs: number) => Promise<unknown>;
}

/** A consumer whose request may wait for work. */
export interface Waiter {
  /** Aborts when the consumer can no longer receive any. */
  readonly signal: AbortSignal;
  /** Runs before each try, and throws to end the search, for example because the consumer has lost its grant. */
  readonly check: () => void;
}

export interface Search {
  readonly group: string;
  readonly name: string;
  /** How long to wait if there is no work. */
  readonly waitMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly check?: Waiter['check'];
}

/** A held request is renewed this often, which also finds a new leader behind a frozen one. */
export const HELD_MS = 5000;
const FAILED_PAUSE_MS = 100;

export class LeaderSearch {
  readonly #options: LeaderSearchOptions;
  /** These promises never reject. */
  readonly #held = new Map<string, Promise<void>>();
  /** The replica sets whose last request failed. They are skipped until they respond, so that they delay nobody. */
  readonly #failing = new Map<string, unknown>();
  /** The waiting consumers of each group and name, in the order of their arrival. */
  readonly #lines = new Map<string, Set<WakeUp>>();
  /** Each group and name has its own rotation. With a shared one, names that are read in turn would each keep to one set. */
  readonly #turns = new Map<string, number>();

  constructor(options: LeaderSearchOptions) {
    this.#options = options;
  }

  /** Resolves with undefined if there was no work in time. Rejects if no replica set could be asked by then. */
  async find<T>(
    { group, name, waitMs, signal = new AbortController().signal, check }: Search,
    take: (replicaSetUuid: string) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const { clock, storagesOf } = this.#options;
    const deadlineMs = clock.monotonicMs() + waitMs;
    const key = `${group} ${name}`;
    const turn = new WakeUp(clock);
    try {
      for (;;) {
        signal.throwIfAborted();
        check?.();
        const sets = storagesOf(group);
        const found = await this.#takeAny(this.#rotated(key, sets), name, take);
        if (found !== undefined) return found;
        const leftMs = deadlineMs - clock.monotonicMs();
        if (leftMs <= 0) {
          this.#requireReached(group, sets);
          return undefined;
        }
        if (this.#join(key, turn)) {
          const held = sets.map((set) => this.#hold(set, name, HELD_MS));
          await this.#waitFor(held, Math.min(leftMs, HELD_MS), signal);
        } else await turn.sleep(leftMs, signal);
      }
    } finally {
      this.#leave(key, turn);
    }
  }

  /** Returns whether the consumer is the first in its line. It keeps its place if it has one. */
  #join(key: string, turn: WakeUp): boolean {
    const line = (this.#lines.get(key) ?? new Set<WakeUp>()).add(turn);
    this.#lines.set(key, line);
    const [first] = line;
    return first === turn;
  }

  #leave(key: string, turn: WakeUp): void {
    const line = this.#lines.get(key);
    if (line?.has(turn) !== true) return;
    const [first, second] = line;
    line.delete(turn);
    if (second === undefined) this.#lines.delete(key);
    else if (first === turn) second.wake();
  }

  async #waitFor(held: Promise<void>[], waitMs: number, signal: AbortSignal): Promise<void> {
    const wakeUp = new WakeUp(this.#options.clock);
    void Promise.race(held).then(() => wakeUp.wake());
    await wakeUp.sleep(waitMs, signal);
  }

  #rotated(key: string, sets: readonly string[]): readonly string[] {
    const first = (this.#turns.get(key) ?? 0) % Math.max(1, sets.length);
    this.#turns.set(key, first + 1);
    return [...sets.slice(first), ...sets.slice(0, first)];
  }

  async #takeAny<T>(
    sets: readonly string[],
    name: string,
    take: (replicaSetUuid: string) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const usable = sets.some((set) => !this.#failing.has(set));
    for (const set of sets) {
      if (usable && this.#failing.has(set)) {
        void this.#hold(set, name, 0);
        continue;
      }
      try {
        const found = await take(set);
        this.#failing.delete(set);
        if (found !== undefined) return found;
      } catch (error) {
        if (error instanceof ClusterError && error.code === 'REQUEST_INVALID') throw error;
        this.#failing.set(set, error);
      }
    }
    return undefined;
  }

  #hold(set: string, name: string, waitMs: number): Promise<void> {
    const key = `${set} ${name}`;
    const held =
      this.#held.get(key) ?? this.#ask(set, name, waitMs).then(() => void this.#held.delete(key));
    this.#held.set(key, held);
    return held;
  }

  async #ask(set: string, name: string, waitMs: number): Promise<void> {
    const { clock, wait } = this.#options;
    const wasFailing = this.#failing.has(set);
    try {
      // A leader that says it has work, but fails to hand it over, must not be asked in a tight loop.
      if (wasFailing) await clock.sleep(FAILED_PAUSE_MS);
      await wait(set, name, wasFailing ? 0 : waitMs);
      this.#failing.delete(set);
    } catch (error) {
      this.#failing.set(set, error);
    }
  }

  #requireReached(group: string, sets: readonly string[]): void {
    if (sets.some((set) => !this.#failing.has(set))) return;
    const cause = this.#failing.get(sets[0] ?? '');
    const reason = cause instanceof Error ? ` ${cause.message}` : '';
    const message = `No storage of the vshard group "${group}" could be asked.${reason}`;
    throw new ClusterError('NO_LEADER', { message, cause });
  }
}
