/**
 * One round of the demanding clients. They contend for a few new keys through different routers and direct connections,
 * and a witness stays with each leader, so that it still asks that instance after another has taken over.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { InstanceProcess } from '../../world/machine/instance-process.ts';
import type { Member } from '../checks/truth.ts';
import type { Observer } from '../observer.ts';
import type { Run } from '../run.ts';
import type { Appends } from './appends.ts';
import type { Caller, Calls } from './calls.ts';
import { ListWatch } from './list-watch.ts';
import { open, type View, viewOf, viewsOf } from './views.ts';

interface ContestOptions {
  readonly observer: Observer;
  readonly calls: Calls;
  readonly appends: Appends;
  readonly isOwnedBy: (id: number, leader: InstanceProcess) => boolean;
  /** Makes a failure of background work end the run. */
  readonly guard: (work: Promise<unknown>) => Promise<void>;
}

/** Each ID names a register and a list. Half of them are written at a time, while the others are quiet. */
const IDS = 8;
const TURN_MS = 2500;
/** Requests are much of a run's CPU time, so the clients hurry only around faults and changes. */
const PAUSE_MS = { hurried: 25, usual: 1200, witness: 500 };
const HURRY_MS = 60;
const REPEATS_AFTER_A_CHANGE = 2;
/** The second write of a pair meets the first one's commit, or the run of a watch that the first has caused. */
const PAIR_MS = 12;

export class Contest {
  readonly ids: readonly number[];
  readonly watches: ReadonlyMap<number, ListWatch>;
  readonly callers: Caller[] = [];
  readonly #run: Run;
  readonly #options: ContestOptions;
  readonly #random: SeededRandom;
  readonly #closed = new AbortController();
  readonly #loops: Promise<void>[] = [];
  readonly #witnessed = new WeakSet<InstanceProcess>();
  /** When each register was last written, by the time at which the write was sent. */
  readonly #writtenMs = new Map<number, number>();
  #woken: PromiseWithResolvers<void> = Promise.withResolvers();
  #hurryUntilMs = 0;
  #repeatsDue = 0;
  #isStopped = false;

  constructor(run: Run, round: number, options: ContestOptions) {
    this.#run = run;
    this.#options = options;
    this.#random = run.time.random('contest');
    this.ids = Array.from({ length: IDS }, (_, at) => round * IDS + at);
    this.watches = new Map(this.ids.map((id) => [id, new ListWatch(run, id)]));
  }

  async start(): Promise<void> {
    const views = viewsOf(this.#run);
    const opened = await Promise.all(views.map((view) => open(this.#run, view)));
    this.callers.push(...opened.filter((caller) => caller !== undefined));
    const { guard } = this.#options;
    for (const [at, watch] of [...this.watches.values()].entries()) {
      // A client that knows only one router would be left without any if that one is removed.
      const caller = this.callers[at % 2];
      if (caller !== undefined) void guard(watch.follow(caller.client, this.#closed.signal));
    }
    this.#loops.push(...this.callers.map((caller) => guard(this.#contend(caller))));
    this.#loops.push(guard(this.#compareWatches()));
    this.#attendLeaders();
  }

  /** Makes every client send a few requests now. */
  hurry(): void {
    this.#hurryUntilMs = this.#run.time.nowMs + HURRY_MS;
    this.#wake();
  }

  /** Call it after a fault, a failover or a move. */
  changed(): void {
    this.#repeatsDue = REPEATS_AFTER_A_CHANGE;
    this.#attendLeaders();
  }

  /** Ends the requests, but not the watches. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#wake();
    await Promise.all(this.#loops);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all(this.callers.map(({ client }) => client.close()));
  }

  /** Sends two appends to one list, the second a moment after the first. */
  async appendPair(caller: Caller, id: number): Promise<void> {
    const [other, delayMs] = [this.#random.pick(this.callers), this.#random.fraction() * PAIR_MS];
    await Promise.all([
      this.#append(caller, id),
      sleep(delayMs).then(() => this.#append(other, id)),
    ]);
    if (delayMs < PAIR_MS / 4) this.#run.reach('two writes to one key overlap');
  }

  #wake(): void {
    this.#woken.resolve();
    this.#woken = Promise.withResolvers();
  }

  #pause(usualMs: number): Promise<void> {
    const isHurried = this.#run.time.nowMs < this.#hurryUntilMs;
    const pauseMs = 2 * this.#random.fraction() * (isHurried ? PAUSE_MS.hurried : usualMs);
    return Promise.race([sleep(pauseMs), this.#woken.promise]);
  }

  async #contend(caller: Caller): Promise<void> {
    const { calls, appends } = this.#options;
    const random = this.#random;
    const moves: readonly ((id: number) => Promise<unknown>)[] = [
      (id) => this.#write(caller, id),
      (id) => this.#write(caller, id),
      (id) => this.#append(caller, id),
      (id) => this.appendPair(caller, id),
      () => calls.readRegister(caller, random.pick(this.ids), random.chance(0.7)),
      () => calls.readList(caller, random.pick(this.ids), random.chance(0.3)),
    ];
    while (!this.#isStopped) {
      if (this.#repeatsDue-- > 0) await appends.repeatOne(caller);
      await random.pick(moves)(this.#hotId());
      await this.#pause(PAUSE_MS.usual);
    }
  }

  #hotId(): number {
    const turn = Math.floor(this.#run.time.nowMs / TURN_MS);
    return this.#random.pick(this.ids.filter((id) => (id + turn) % 2 === 0));
  }

  async #write(caller: Caller, id: number): Promise<void> {
    const { time, lifecycle } = this.#run;
    const [entry, sentMs] = [{ id, value: lifecycle.workload.nextValue() }, time.nowMs];
    if (await this.#options.calls.write(caller, entry, this.#random.chance(0.7)))
      this.#writtenMs.set(id, sentMs);
  }

  #append(caller: Caller, id: number): Promise<void> {
    const entry = { id, value: this.#run.lifecycle.workload.nextValue() };
    return this.#options.appends.send(caller, entry, this.#random.chance(0.6));
  }

  async #compareWatches(): Promise<void> {
    while (!this.#isStopped) {
      for (const watch of this.watches.values())
        watch.compareIfQuiet(this.#options.observer.steadySinceMs);
      await sleep(250);
    }
  }

  #attendLeaders(): void {
    const { observer, guard } = this.#options;
    for (const { isStorage, leader } of this.#isStopped ? [] : observer.sets) {
      if (!isStorage || leader === undefined || this.#witnessed.has(leader.container)) continue;
      this.#witnessed.add(leader.container);
      this.#loops.push(guard(this.#witness(leader, viewOf(leader))));
    }
  }

  async #witness({ container }: Member, view: View): Promise<void> {
    const caller = await open(this.#run, view);
    if (caller === undefined) return void this.#witnessed.delete(container);
    while (!this.#isStopped && container.isRunning) {
      if (this.#options.observer.isDeposed(container)) await this.#askDeposed(caller, container);
      else if (this.#run.active.length > 0 && this.#random.chance(0.2))
        await this.#options.calls.readRegister(caller, this.#random.pick(this.ids), true);
      await this.#pause(PAUSE_MS.witness);
    }
    await caller.client.close();
  }

  /** Changes a key at the successor, and then asks the deposed leader, which must neither return its own row nor take a write. */
  async #askDeposed(witness: Caller, deposed: InstanceProcess): Promise<void> {
    const { calls, isOwnedBy } = this.#options;
    const owned = this.ids.filter((id) => isOwnedBy(id, deposed));
    if (owned.length === 0 || this.callers.length === 0) return;
    const [id, startMs] = [this.#random.pick(owned), this.#run.time.nowMs];
    await this.#write(this.#random.pick(this.callers), id);
    if ((this.#writtenMs.get(id) ?? -1) >= startMs)
      this.#run.reach('a deposed leader is asked for a key that its successor has changed');
    await Promise.all([
      calls.readRegister(witness, id, true),
      this.#random.chance(0.3) && this.#append(witness, id),
    ]);
  }
}
