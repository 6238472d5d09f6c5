/** Watches one contended list, and requires that it only grows, and that it follows the acknowledged appends. */
import assert from 'node:assert/strict';
import type { Client } from '@tonearm/runtime/client';
import type { Storage } from '../../../lifecycle/fixtures/accounts.ts';
import type { Run } from '../run.ts';

/** A run that has failed is repeated after a second. */
const LAG_MS = 1500;

export class ListWatch {
  readonly #run: Run;
  readonly #id: number;
  #latest: readonly number[] | undefined;
  #resultMs = -1;
  #isStale = false;
  /** The longest list that an append has returned, unless the watcher has been compared with it. */
  #awaited: { readonly length: number; readonly sentMs: number; readonly atMs: number } | undefined;

  constructor(run: Run, id: number) {
    this.#run = run;
    this.#id = id;
  }

  async follow(client: Client, signal: AbortSignal): Promise<void> {
    const run = this.#run;
    const onStale = (): void => {
      this.#isStale = true;
    };
    const results = client.role<Storage>('storage').list.watch(this.#id, { signal, onStale });
    for await (const list of results) {
      const latest = this.#latest ?? [];
      assert.ok(
        run.lifecycle.workload.mayLoseWrites || latest.every((value, at) => list[at] === value),
        `A watcher of list ${this.#id} saw [${latest.join(' ')}], and then [${list.join(' ')}].`,
      );
      if (this.#isStale) run.reach('a watcher recovers after it was stale');
      this.#isStale = false;
      this.#latest = list;
      this.#resultMs = run.time.nowMs;
    }
  }

  acknowledged(length: number, sentMs: number): void {
    if (length > (this.#awaited?.length ?? 0))
      this.#awaited = { length, sentMs, atMs: this.#run.time.nowMs };
  }

  /**
   * Compares the watcher if its list has been quiet. The manual sets no time for a watch that a fault has interrupted, so
   * only an append in a steady cluster counts, and only if the watcher has had a result since it became steady.
   */
  compareIfQuiet(steadySinceMs: number): void {
    const { time, lifecycle } = this.#run;
    const awaited = this.#awaited;
    if (awaited === undefined || time.nowMs - awaited.atMs < LAG_MS) return;
    this.#awaited = undefined;
    const isSteady = Math.min(awaited.sentMs, this.#resultMs) > steadySinceMs;
    if (!isSteady || this.#isStale || lifecycle.workload.mayLoseWrites) return;
    this.#run.reach('a watcher is compared under load');
    this.requireLength(awaited.length);
  }

  requireLength(length: number): void {
    assert.ok(
      (this.#latest?.length ?? 0) >= length,
      `List ${this.#id} has been quiet with ${length} values, but its watcher has ${this.#latest?.length ?? 0}.`,
    );
  }

  requireList(list: readonly number[]): void {
    assert.ok(!this.#isStale, `The watcher of list ${this.#id} is stale.`);
    assert.ok(
      this.#latest?.join(' ') === list.join(' '),
      `List ${this.#id} is [${list.join(' ')}], but its watcher has [${this.#latest?.join(' ')}].`,
    );
  }
}
