/** Plays a script on real instances under the real operator, in the simulated world. */

import { setTimeout as sleep } from 'node:timers/promises';
import { DISRUPTIONS, EVOLVING } from '../../lifecycle/expected-errors.ts';
import { shopOf } from '../../lifecycle/fixtures/shop.ts';
import { messageOf } from '../../lifecycle/patience.ts';
import { begin, countsOf, playStep, settleAndCheck } from '../../lifecycle/phases.ts';
import { World as Lifecycle } from '../../lifecycle/world.ts';
import type { ScenarioRun } from '../scenario.ts';
import { Kubernetes } from '../world/kubernetes/kubernetes.ts';
import type { VirtualTime } from '../world/virtual-time.ts';
import { inWorld, type World } from '../world/world.ts';
import { checksOf } from './checks/all.ts';
import { INSTANCE_ENVIRONMENT } from './checks/bounds.ts';
import { membersOf } from './checks/truth.ts';
import { MISSING_IMAGE } from './edits/edit.ts';
import { MemoryDestination } from './memory-destination.ts';
import { ProductCluster } from './product-cluster.ts';
import type { Check, ProductBug, Run, Settings } from './run.ts';
import { safe } from './safe.ts';
import { type Item, type PlannedFault, parseScript, shapeOf } from './script.ts';
import { traceConditions, traceLogs } from './trace.ts';

interface PlayOptions {
  readonly bug: ProductBug | undefined;
  readonly logs: string | undefined;
}

/** What a client may get during a fault. An internal error is never among them. */
const FAULT_ERRORS = [
  ...DISRUPTIONS,
  ...EVOLVING,
  /\b(DISK_FULL|STORAGE_FAILED|PROVIDER_UNAVAILABLE)\b/,
];
/** Requests are much of a run's CPU time, so the load is dense only while items start, and sparse while the run waits. */
const SLOWDOWN = { dense: 1.5, sparse: 8 };
const BURST_MS = 14;
const DENSE_MS = 2000;

export async function play(
  seed: number,
  script: string,
  { bug, logs }: PlayOptions,
): Promise<ScenarioRun> {
  const { settings, items } = parseScript(script);
  using planted = new DisposableStack();
  // A failed job stores its stack in the WAL, so a run with stacks depends on the paths and lines of the source files.
  planted.adopt(Error.stackTraceLimit, (limit) => (Error.stackTraceLimit = limit));
  Error.stackTraceLimit = process.env['SIM_STACKS'] === undefined ? 0 : 20;
  let run = undefined as ProductRun | undefined;
  await inWorld(seed, async (world) => {
    world.time.trace(`script: ${script}`);
    if (logs !== undefined) traceLogs(world, logs);
    run = new ProductRun(world, settings);
    planted.adopt(bug?.plant(run), (undo) => undo?.());
    await run.play(items);
  }).catch((error: unknown) => {
    if (run === undefined || run.time.violations.length === 0) throw error;
  });
  const { time, lifecycle } = run!;
  const seconds = Math.round(time.nowMs / 1000);
  const counts = { ...time.counts, ...countsOf(lifecycle), 'simulated seconds': seconds };
  return { script, violations: time.violations, trace: time.lines, counts };
}

class ProductRun implements Run {
  readonly time: VirtualTime;
  readonly world: World;
  readonly kube: Kubernetes;
  readonly settings: Settings;
  readonly lifecycle: Lifecycle;
  readonly active: string[] = [];
  readonly #ended = new AbortController();
  readonly signal = this.#ended.signal;
  readonly #faults: Promise<void>[] = [];
  #checks: readonly Check[] = [];
  #hasAllowedLoss = false;
  #loadTimer: NodeJS.Timeout | undefined;

  constructor(world: World, settings: Settings) {
    const { time } = world;
    this.time = time;
    this.world = world;
    this.settings = settings;
    this.kube = Kubernetes.start({
      world,
      nodes: settings.nodes,
      images: (image, environment) => (image === MISSING_IMAGE ? undefined : shopOf(environment)),
      environment: INSTANCE_ENVIRONMENT,
    });
    this.lifecycle = new Lifecycle(time.seed, time.trace, {
      newCluster: () => new ProductCluster(world, this.kube),
      newDestination: (name) => new MemoryDestination(world.objectStores, name),
    });
    this.lifecycle.shape = shapeOf(settings);
    traceConditions(this);
  }

  allowLoss(reason: string, sinceMs = 0): void {
    const { workload } = this.lifecycle;
    this.time.trace(`writes may be lost: ${reason}`);
    if (!workload.mayLoseWrites) this.time.count('rounds that may lose writes');
    workload.allowLoss(sinceMs);
    this.#hasAllowedLoss = true;
  }

  async play(items: readonly Item[]): Promise<void> {
    await this.#blame('The start', () => this.#begin(items[0]));
    this.#checks = [safe(this), ...checksOf(this)];
    for (const check of this.#checks) void this.#blame(check.name, () => check.watch?.());
    for (const [index, item] of items.entries()) {
      this.time.trace(`ITEM ${index + 1}: ${item.text}`);
      await this.#blame(`The step ${item.step.name}`, () => this.#playItem(item));
    }
    await this.#check('finish');
    this.#ended.abort();
  }

  async #begin(first: Item | undefined): Promise<void> {
    const { lifecycle } = this;
    await begin(lifecycle);
    await lifecycle.workload.requireWrites();
    await lifecycle.cluster.awaitConditions({ WalArchived: 'True' });
    // The checks rely on the first rows, so not even an immediate power cut may lose them.
    await Promise.all(membersOf(this).map(({ storage }) => storage.copies.store.log.sync()));
    lifecycle.workload.watcher.start();
    // Edits and faults can start at once, but a procedure relies on what the checks have confirmed.
    if (first?.step.startsWork !== true) await settleAndCheck(lifecycle);
  }

  async #playItem(item: Item): Promise<void> {
    const { fault, step, shape } = item;
    this.#raiseLoad();
    // The ledger cannot say what the cluster held at a time when writes may have been lost.
    const argument = step.name === 'restore' && this.#hasAllowedLoss ? 'latest' : item.argument;
    if (argument !== item.argument)
      this.time.trace('writes may have been lost, so this restores the latest point instead');
    await playStep(this.lifecycle, { ...item, argument }, async () => {
      if (fault === undefined) this.time.count(step.name);
      else
        this.#faults.push(this.#blame(`The fault ${fault.kind.name}`, () => this.#inject(fault)));
      await (shape.isBusy ? sleep(item.gapMs) : this.#endRound());
    });
  }

  #raiseLoad(): void {
    const { workload } = this.lifecycle;
    workload.slowdown = SLOWDOWN.dense;
    clearTimeout(this.#loadTimer);
    this.#loadTimer = setTimeout(() => {
      workload.slowdown = SLOWDOWN.sparse;
    }, DENSE_MS);
  }

  async #inject({ kind, forMs, salt }: PlannedFault): Promise<void> {
    const { time, active } = this;
    const { workload } = this.lifecycle;
    workload.caused = [...workload.caused, ...FAULT_ERRORS];
    active.push(kind.name);
    // A request takes a few milliseconds, so a fault would rarely meet one by chance.
    const burst = this.#blame('Safe', () => workload.burst());
    await time.root.clock.sleep(BURST_MS * time.random(`burst ${salt}`).fraction());
    const heal = await kind.inject(this, time.random(`fault ${kind.name} ${salt}`));
    time.count(heal === undefined ? 'faults without a target' : kind.name);
    if (heal !== undefined) await sleep(forMs).then(heal);
    time.trace(`${kind.name} ${heal === undefined ? 'has no target' : 'has ended'}`);
    active.splice(active.indexOf(kind.name), 1);
    await burst;
  }

  async #endRound(): Promise<void> {
    const { isEtcdDown, isDestinationDown } = this.lifecycle.shape;
    await Promise.all(this.#faults.splice(0));
    // An outage that a step has begun lasts for several rounds, and the cluster need not recover from it before its end.
    if (isEtcdDown || isDestinationDown) return this.#check('verify', this.#checks.slice(0, 1));
    await this.#check('recover');
    this.time.trace('the cluster has recovered');
    await this.#check('verify');
    this.time.trace('the round has passed its checks');
  }

  async #check(phase: 'recover' | 'verify' | 'finish', checks = this.#checks): Promise<void> {
    for (const check of checks) await this.#blame(check.name, () => check[phase]?.());
  }

  /** Turns a failure into a violation. That ends the run, so the promise then never settles. */
  async #blame(name: string, work: () => Promise<unknown> | undefined): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!this.signal.aborted) this.time.violation(`${name}: ${messageOf(error)}`);
      await new Promise(() => undefined);
    }
  }
}
