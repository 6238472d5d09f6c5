/**
 * Consistent: the history of every contended key is linearizable, a repeat returns its first result, and a watcher follows
 * its key. The manual promises none of that for a round that may lose writes.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { bucketIdStrCrc32 } from '../../../../runtime/src/sharding/core/bucket-id.ts';
import { awaitSettled } from '../../../lifecycle/checks/settled.ts';
import { BUCKETS } from '../../../lifecycle/manifest.ts';
import { CLIENT_TIMEOUT_MS, STATUS_LAG_MS, untilPasses } from '../../../lifecycle/patience.ts';
import { checkLinearizable } from '../../../linearizability/check-linearizable.ts';
import { listModel, registerModel } from '../../../linearizability/models.ts';
import { Appends, type Owner } from '../clients/appends.ts';
import { type Caller, Calls } from '../clients/calls.ts';
import { Contest } from '../clients/contest.ts';
import type { Observer } from '../observer.ts';
import type { Check, Run } from '../run.ts';
import { requireSingleOwners } from './single-owners.ts';
import { requireOwnVolumes } from './wrong-volumes.ts';

const REPEATS = 20;
/** A calm cluster gets this many pairs of appends to each list, each followed by silence. */
const PAIRS = 2;
/** A watch runs at most every 50 ms, and a run takes a few. */
const SILENCE_MS = 300;
/** After a set has had no leader, a router may take this long to ask it for its changes again. */
const FEED_RETRY_MS = 1000;

export class Consistent implements Check {
  readonly name = 'Consistent';
  readonly #run: Run;
  readonly #observer: Observer;
  readonly #guard: (work: Promise<unknown>) => Promise<void>;
  readonly #calls: Calls;
  readonly #appends: Appends;
  #contest: Contest | undefined;
  #rounds = 0;

  constructor(run: Run, observer: Observer, guard: (work: Promise<unknown>) => Promise<void>) {
    this.#run = run;
    this.#observer = observer;
    this.#guard = guard;
    this.#calls = new Calls(() => run.time.nowMs);
    this.#appends = new Appends(run, {
      calls: this.#calls,
      ownerOf: (id) => this.#ownerOf(id),
      onAcknowledged: (id, length, sentMs) =>
        this.#contest?.watches.get(id)?.acknowledged(length, sentMs),
    });
  }

  /** Starts the clients, unless they run already. */
  async start(): Promise<void> {
    if (this.#contest !== undefined) return;
    this.#contest = new Contest(this.#run, this.#rounds++, {
      observer: this.#observer,
      calls: this.#calls,
      appends: this.#appends,
      isOwnedBy: (id, { instance }) =>
        instance?.replicaSet?.storage.buckets.isWritable(bucketOf(id)) === true,
      guard: this.#guard,
    });
    await this.#contest.start();
  }

  /** The clients' connections, which stay open until `recover` or `interrupt`. */
  get callers(): readonly Caller[] {
    return this.#contest?.callers ?? [];
  }

  hurry(): void {
    this.#contest?.hurry();
  }

  watch(): Promise<void> {
    return this.#observer.watch((hasChanged) => {
      requireSingleOwners(this.#run, this.#observer.sets);
      requireOwnVolumes(this.#run, this.#observer.sets);
      if (hasChanged) this.#contest?.changed();
    });
  }

  /** Ends the clients without their last reads, before a step that may replace the cluster or its data. */
  async interrupt(): Promise<void> {
    await this.#contest?.stop();
    await this.#end();
    this.#appends.forget();
  }

  async recover(): Promise<void> {
    const { lifecycle } = this.#run;
    const contest = this.#contest;
    if (contest === undefined || lifecycle.shape.isStalled) return;
    await awaitSettled(lifecycle);
    await Promise.all([contest.stop(), lifecycle.workload.stopLoad()]);
    if (lifecycle.workload.mayLoseWrites) return this.interrupt();
    const client = await lifecycle.cluster.client();
    const caller = { name: 'final', client, timeoutMs: CLIENT_TIMEOUT_MS };
    await this.#appends.repeatMany(caller, REPEATS);
    await this.#compareWatches(contest, caller);
    const lists = await this.#readAll(contest, caller);
    await this.#end();
    this.#appends.conclude(lists);
  }

  async #compareWatches(contest: Contest, caller: Caller): Promise<void> {
    const compare = async (): Promise<void> => {
      for (const [id, list] of await this.#readLists(contest, caller))
        contest.watches.get(id)?.requireList(list);
    };
    if (contest.callers.length < 2) return;
    await untilPasses('the watchers of the lists', compare, STATUS_LAG_MS);
    for (let left = PAIRS; left > 0; left--) {
      const steadyMs = this.#run.time.nowMs - this.#observer.steadySinceMs;
      if (steadyMs < FEED_RETRY_MS) await sleep(FEED_RETRY_MS - steadyMs);
      const sinceMs = this.#run.time.nowMs;
      for (const id of contest.ids) await contest.appendPair(caller, id);
      await sleep(SILENCE_MS);
      // The cluster may still change by itself, as when it spreads its leaders.
      if (this.#observer.steadySinceMs < sinceMs) await compare();
    }
  }

  async #readLists(
    { ids }: Contest,
    caller: Caller,
  ): Promise<ReadonlyMap<number, readonly number[]>> {
    const lists = ids.map(async (id) => {
      const list = await this.#calls.readList(caller, id, false);
      assert.ok(list !== undefined, `List ${id} cannot be read from a settled cluster.`);
      return [id, list] as const;
    });
    return new Map(await Promise.all(lists));
  }

  async #readAll(
    contest: Contest,
    caller: Caller,
  ): Promise<ReadonlyMap<number, readonly number[]>> {
    for (const id of contest.ids)
      assert.ok(
        await this.#calls.readRegister(caller, id, false),
        `Register ${id} cannot be read from a settled cluster.`,
      );
    return this.#readLists(contest, caller);
  }

  async #end(): Promise<void> {
    const { time, lifecycle } = this.#run;
    await this.#contest?.close();
    this.#contest = undefined;
    const [registers, lists] = [this.#calls.registers.takeAll(), this.#calls.lists.takeAll()];
    if (lifecycle.workload.mayLoseWrites) return;
    for (const report of [
      checkLinearizable(registerModel, registers),
      checkLinearizable(listModel, lists),
    ]) {
      assert.ok(
        report.violations.length === 0,
        `A history is not linearizable: ${report.violations[0]}`,
      );
      time.count('checked operations', report.operations);
      if (report.undecided.length > 0) time.count('undecided histories', report.undecided.length);
    }
  }

  #ownerOf(id: number): Owner | undefined {
    const owner = this.#observer.sets.find(
      ({ isStorage, leader }) =>
        isStorage && leader?.storage.buckets.isWritable(bucketOf(id)) === true,
    );
    return owner?.leader && { set: owner.name, term: owner.leader.storage.position.term };
  }
}

function bucketOf(id: number): number {
  return bucketIdStrCrc32([id], BUCKETS);
}
