/** A thousand watchers of rows that keep changing, and the record of what they have seen. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientRole } from '@tonearm/runtime/client';
import { SeededRandom } from '@tonearm/runtime/testing';
import { untilPasses } from '../../../lifecycle/patience.ts';
import type { gauges } from '../../fixtures/evolving/gauges.ts';

const WATCHERS = 1000;
/** Each key has four equal watches. */
const KEYS = 250;
const WRITERS = 4;
const PAUSE_MS = 80;

export class Watchers {
  results = 0;
  readonly #api: ClientRole<typeof gauges>;
  readonly #faults: string[] = [];
  readonly #levels = Array<number>(WATCHERS).fill(-1);
  readonly #stale = new Set<number>();
  readonly #seenRuns = new Set<string>();
  readonly #acknowledgedRuns = new Set(['']);
  readonly #stored = Array<number>(KEYS).fill(0);
  #isWriting = false;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(api: ClientRole<typeof gauges>) {
    this.#api = api;
    for (let at = 0; at < WATCHERS; at++)
      this.#watch(at).catch((error: unknown) => this.#faults.push(`watch: ${String(error)}`));
  }

  /** Runs `work` while the rows change. Afterwards every watcher must reach the stored value with no further write. */
  async through(work: () => Promise<void>): Promise<void> {
    this.#isWriting = true;
    const seed = this.results;
    this.#writing = Promise.all(Array.from({ length: WRITERS }, (_, at) => this.#write(seed + at)));
    try {
      await work();
    } finally {
      this.#isWriting = false;
      await this.#writing;
    }
    await this.#requireCurrent();
    // A watch that had silently lost its bucket would still pass if that bucket's row had not changed since.
    await this.raiseAll();
    await this.#requireCurrent();
  }

  async raiseAll(): Promise<void> {
    await Promise.all(this.#stored.map((_, id) => this.#raise(id, false)));
  }

  async #requireCurrent(): Promise<void> {
    assert.deepEqual(this.#faults, []);
    const stored = this.#levels.map((_, at) => this.#stored[at % KEYS]);
    await untilPasses('the watchers', () => {
      assert.deepEqual([this.#faults, this.#stale.size, this.#levels], [[], 0, stored]);
    });
    const unacknowledged = [...this.#seenRuns].filter((run) => !this.#acknowledgedRuns.has(run));
    assert.deepEqual(unacknowledged, []);
  }

  async #watch(at: number): Promise<void> {
    const options = { onStale: () => void this.#stale.add(at) };
    for await (const { level, run } of this.#api.read.watch(at % KEYS, options)) {
      if (level < this.#levels[at]!)
        this.#faults.push(`Watcher ${at} went from ${this.#levels[at]} to ${level}.`);
      this.#levels[at] = level;
      this.#seenRuns.add(run);
      this.#stale.delete(at);
      this.results += 1;
    }
  }

  async #write(seed: number): Promise<void> {
    const random = new SeededRandom(seed);
    while (this.#isWriting) {
      await this.#raise(random.integer(KEYS), random.chance(0.2));
      await sleep(PAUSE_MS);
    }
  }

  async #raise(id: number, fails: boolean): Promise<void> {
    try {
      const { level, run } = await this.#api.raise({ id, fails });
      this.#acknowledgedRuns.add(run);
      this.#stored[id] = Math.max(this.#stored[id]!, level);
    } catch (error) {
      if (!String(error).includes('ROLLED_BACK')) this.#faults.push(`write: ${String(error)}`);
    }
  }
}
