/** A thousand watchers of rows that keep changing, and the record of what they have seen. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BrowserClient, connect } from '@tonearm/runtime/browser';
import type { Client, ClientRole } from '@tonearm/runtime/client';
import { SeededRandom } from '@tonearm/runtime/testing';
import type { gaugeApi, gauges } from '../../../integration/fixtures/evolving/gauges.ts';
import { OVERLOADED } from '../../../lifecycle/expected-errors.ts';
import { messageOf, untilPasses } from '../../../lifecycle/patience.ts';
import { despite, isOneOf } from '../../../support/wait-until.ts';

const WATCHERS = 1000;
/** The first watchers use the browser client, as do the writes to every other key. */
const IN_BROWSER = 100;
/** Each key has four equal watches. */
const KEYS = 250;
const WRITERS = 4;
const PAUSE_MS = 250;

interface Gauge {
  readonly level: number;
  readonly run: string;
}

async function forEach<T>(results: AsyncIterable<T>, visit: (result: T) => void): Promise<void> {
  for await (const result of results) visit(result);
}

export class Watchers {
  readonly #api: ClientRole<typeof gauges>;
  readonly #browser: BrowserClient<typeof gaugeApi>;
  readonly #stops: (() => void)[] = [];
  readonly #faults: string[] = [];
  readonly #levels = Array<number>(WATCHERS).fill(-1);
  readonly #stale = new Set<number>();
  readonly #seenRuns = new Set<string>();
  readonly #acknowledgedRuns = new Set(['']);
  readonly #stored = Array<number>(KEYS).fill(0);
  #results = 0;
  #isWriting = false;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(client: Client, fetch: typeof globalThis.fetch) {
    this.#api = client.role<typeof gauges>('gauges');
    this.#browser = connect<typeof gaugeApi>('', { fetch });
    const onError = (error: unknown): void => void this.#faults.push(`watch: ${String(error)}`);
    for (let at = 0; at < WATCHERS; at++) {
      const onStale = (): void => void this.#stale.add(at);
      const onResult = (row: Gauge): void => this.#saw(at, row);
      if (at < IN_BROWSER)
        this.#stops.push(this.#browser.read.watch(at % KEYS, onResult, { onStale, onError }));
      else forEach(this.#api.read.watch(at % KEYS, { onStale }), onResult).catch(onError);
    }
  }

  /** Stops the browser's watches. The others end with their client. */
  stop(): void {
    for (const stop of this.#stops) stop();
  }

  /** Runs `work` while the rows change. Afterwards every watcher must reach the stored value with no further write. */
  async through(work: () => Promise<void>): Promise<void> {
    this.#isWriting = true;
    const seed = this.#results;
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

  #saw(at: number, { level, run }: Gauge): void {
    if (level < this.#levels[at]!)
      this.#faults.push(`Watcher ${at} went from ${this.#levels[at]} to ${level}.`);
    this.#levels[at] = level;
    this.#seenRuns.add(run);
    this.#stale.delete(at);
    this.#results += 1;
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
      const api = id % 2 === 0 ? this.#api : this.#browser;
      const raise = () => api.raise({ id, fails }, { timeoutMs: 60_000 });
      const { level, run } = await untilPasses(`gauge ${id}`, despite([OVERLOADED], raise));
      this.#acknowledgedRuns.add(run);
      this.#stored[id] = Math.max(this.#stored[id]!, level);
    } catch (error) {
      if (!isOneOf([/\bROLLED_BACK\b/], error)) this.#faults.push(`write: ${messageOf(error)}`);
    }
  }
}
