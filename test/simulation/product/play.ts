/** Plays a script on real instances under the real operator, in the simulated world. */

import { setTimeout as sleep } from 'node:timers/promises';
import { FAILING_OVER } from '../../lifecycle/expected-errors.ts';
import { shopOf } from '../../lifecycle/fixtures/shop.ts';
import { messageOf } from '../../lifecycle/patience.ts';
import { begin, countsOf, playStep, settleAndCheck } from '../../lifecycle/phases.ts';
import type { Step } from '../../lifecycle/step.ts';
import { World as Lifecycle } from '../../lifecycle/world.ts';
import type { ScenarioRun } from '../scenario.ts';
import { Kubernetes } from '../world/kubernetes/kubernetes.ts';
import type { VirtualTime } from '../world/virtual-time.ts';
import { inWorld, type World } from '../world/world.ts';
import { bank } from './bank/role.ts';
import { census, censusWithoutSteps } from './census-role.ts';
import { checksOf } from './checks/all.ts';
import { Atomic, hasBank } from './checks/atomic.ts';
import { INSTANCE_ENVIRONMENT } from './checks/bounds.ts';
import { Consistent } from './checks/consistent.ts';
import { Identical } from './checks/identical.ts';
import { hadWrongClock, membersOf } from './checks/truth.ts';
import { Visited } from './checks/visited.ts';
import { FAULT_ERRORS } from './clients/calls.ts';
import { MISSING_IMAGE } from './edits/edit.ts';
import { awaitCopies } from './events.ts';
import { Injector } from './injector.ts';
import { MemoryDestination } from './memory-destination.ts';
import { Observer } from './observer.ts';
import { ProductCluster } from './product-cluster.ts';
import type { Check, ProductBug, Run, Settings } from './run.ts';
import { safe } from './safe.ts';
import { type Item, type PlannedFault, parseScript, shapeOf } from './script.ts';
import type { Situation } from './situations.ts';
import { BALLAST, Even, magnifyCosts } from './skew.ts';
import { traceConditions, traceLogs } from './trace.ts';

interface PlayOptions {
  readonly bug: ProductBug | undefined;
  readonly logs: string | undefined;
}

/** Requests are much of a run's CPU time, so the load is dense only while items start, and sparse while the run waits. */
const SLOWDOWN = { dense: 1.5, sparse: 8 };
/** These steps replace data, or stop the cluster. */
const REPLACING = ['restore', 'lose-set', 'hibernate', 'read-only'];
/** Every wait of a check has a shorter limit of its own, so this only ends a run that would hang. */
const PHASE_MS = 1_200_000;
const DENSE_MS = 300;
/** Each write to a watched bucket costs a run of its watches, and the contended lists have watchers of their own. */
const WATCHED_ACCOUNTS = 11;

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
    run = new ProductRun(world, settings, items);
    if (settings.skew !== undefined) planted.defer(magnifyCosts(run));
    planted.adopt(bug?.plant(run), (undo) => undo?.());
    await run.play();
  }).catch((error: unknown) => {
    if (run === undefined || run.time.violations.length === 0) throw error;
  });
  const { time, lifecycle } = run!;
  const seconds = Math.round(time.nowMs / 1000);
  const counts = { ...time.counts, ...countsOf(lifecycle), 'simulated seconds': seconds };
  return {
    script,
    violations: time.violations,
    trace: time.lines,
    counts,
    reached: [...run!.reached],
  };
}

/** While a home has no leader, the buckets of its steps stay locked, also in other replica sets. */
function withLocks(step: Step): Step {
  const causes = (argument: string): readonly RegExp[] => {
    const own = step.causes?.(argument) ?? [];
    return own.includes(FAILING_OVER) ? [...own, /\bBUCKET_MOVING\b.* is locked by /] : own;
  };
  return { ...step, causes };
}

class ProductRun implements Run {
  readonly time: VirtualTime;
  readonly world: World;
  readonly kube: Kubernetes;
  readonly settings: Settings;
  readonly lifecycle: Lifecycle;
  readonly active: string[] = [];
  readonly reached = new Set<Situation>();
  readonly #ended = new AbortController();
  readonly signal = this.#ended.signal;
  readonly #faults: Promise<void>[] = [];
  readonly #items: readonly Item[];
  readonly #injector: Injector;
  readonly #consistent: Consistent;
  readonly #atomic = new Atomic(this, (work) => this.#blame('Atomic', () => work));
  readonly #identical = new Identical(this);
  readonly #visited = new Visited(this);
  readonly #even = new Even(this);
  #checks: readonly Check[] = [];
  hasAllowedLoss = false;
  #loadTimer: NodeJS.Timeout | undefined;

  constructor(world: World, settings: Settings, items: readonly Item[]) {
    const { time } = world;
    this.time = time;
    this.world = world;
    this.settings = settings;
    const roles = [
      ...(hasBank(settings) ? [bank, census] : [censusWithoutSteps]),
      ...(settings.skew === undefined ? [] : [BALLAST[settings.skew]]),
    ];
    this.kube = Kubernetes.start({
      world,
      nodes: settings.nodes,
      images: (image, environment) =>
        image === MISSING_IMAGE ? undefined : shopOf(environment, roles),
      environment: INSTANCE_ENVIRONMENT,
    });
    this.lifecycle = new Lifecycle(time.seed, time.trace, {
      watchedAccounts: WATCHED_ACCOUNTS,
      newCluster: () => new ProductCluster(world, this.kube),
      newDestination: (name) => new MemoryDestination(world.objectStores, name),
    });
    this.lifecycle.shape = shapeOf(settings);
    this.lifecycle.isSkewed = settings.skew !== undefined;
    this.#items = items;
    const observer = new Observer(this);
    this.#consistent = new Consistent(this, observer, (work) =>
      this.#blame('Consistent', () => work),
    );
    this.#injector = new Injector(this, {
      kinds: [...new Set(items.flatMap(({ fault }) => fault?.kind ?? []))],
      observer,
      active: this.active,
      burst: () => this.#burst(),
      rush: () => this.#rush(),
    });
    traceConditions(this);
  }

  reach(situation: Situation): void {
    if (!this.reached.has(situation)) this.time.trace(`REACHED: ${situation}`);
    this.reached.add(situation);
  }

  allowLoss(reason: string, sinceMs = 0): void {
    const { workload } = this.lifecycle;
    this.time.trace(`writes may be lost: ${reason}`);
    if (!workload.mayLoseWrites) this.time.count('rounds that may lose writes');
    this.reach('a round may lose writes');
    workload.allowLoss(sinceMs);
    this.#atomic.allowLoss(sinceMs);
    this.#visited.allowLoss();
    this.hasAllowedLoss = true;
  }

  async play(): Promise<void> {
    const items = this.#items;
    await this.#blame('The start', () => this.#begin(items[0]));
    this.#checks = [
      safe(this),
      ...checksOf(this),
      this.#visited,
      this.#atomic,
      this.#consistent,
      this.#identical,
      this.#even,
    ];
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
    await this.#even.fill();
    await lifecycle.cluster.awaitConditions({ WalArchived: 'True' });
    // The checks rely on the first rows, so not even an immediate power cut may lose them.
    await Promise.all(membersOf(this).map(({ storage }) => storage.copies.store.log.sync()));
    lifecycle.workload.watcher.start();
    // Edits and faults can start at once, but a procedure relies on what the checks have confirmed.
    if (first?.step.startsWork === true) return;
    await this.#even.verify();
    await settleAndCheck(lifecycle);
  }

  async #playItem(item: Item): Promise<void> {
    const { fault, step, shape } = item;
    this.#raiseLoad();
    this.#atomic.expectSets(shape.sets);
    if (step.name === 'lose-set') await this.#identical.awaitArchived();
    if (step.name !== 'restore') this.#identical.disturb();
    await this.#blame('Consistent', () => this.#prepareClients(step));
    // The ledger cannot say what the cluster held at a time when writes may have been lost, or a clock was wrong.
    const isUnsure = this.hasAllowedLoss || hadWrongClock(this);
    const argument = step.name === 'restore' && isUnsure ? 'latest' : item.argument;
    if (argument !== item.argument)
      this.time.trace('earlier times cannot be checked, so this restores the latest point instead');
    await playStep(this.lifecycle, { ...item, step: withLocks(step), argument }, async () => {
      if (fault === undefined) {
        this.time.count(step.name);
        this.#visited.rush();
      } else await this.#startFault(fault);
      if (step.name === 'regain') await awaitCopies(this);
      if (step.name === 'restore')
        await this.#blame('Identical', async () => this.#compareRestore());
      await (shape.isBusy ? sleep(item.gapMs) : this.#endRound());
    });
  }

  /** The demanding clients run beside edits and faults. Other steps assert how a cluster responds to their own requests. */
  async #prepareClients({ name, startsWork }: Step): Promise<void> {
    const { shape } = this.lifecycle;
    const isInOutage = shape.isEtcdDown || shape.isDestinationDown;
    if (startsWork === true && !isInOutage) {
      await this.#consistent.start();
      this.#atomic.start(this.#consistent.callers);
      await this.#visited.start();
    } else if (REPLACING.includes(name)) {
      await this.#visited.interrupt(name);
      await this.#atomic.interrupt();
      await this.#consistent.interrupt();
    }
  }

  #compareRestore(): void {
    const { restoredMs } = this.lifecycle.cluster as ProductCluster;
    this.#atomic.restored(restoredMs);
    if (restoredMs !== undefined) this.#identical.requireRestored(restoredMs);
    this.#identical.disturb();
  }

  #raiseLoad(): void {
    const { workload } = this.lifecycle;
    workload.slowdown = SLOWDOWN.dense;
    clearTimeout(this.#loadTimer);
    this.#loadTimer = setTimeout(() => {
      workload.slowdown = SLOWDOWN.sparse;
    }, DENSE_MS);
  }

  /** Waits for the fault's event, and leaves the fault running. */
  async #startFault(fault: PlannedFault): Promise<void> {
    const { workload } = this.lifecycle;
    workload.caused = [...workload.caused, ...FAULT_ERRORS];
    const set = await this.#injector.aim(fault);
    const name = `The fault ${fault.kind.name}`;
    this.#faults.push(this.#blame(name, () => this.#injector.inject(fault, set)));
  }

  #rush(): void {
    this.#atomic.rush();
    this.#visited.rush();
  }

  #burst(): void {
    this.#consistent.hurry();
    this.#rush();
    this.#faults.push(this.#blame('Safe', () => this.lifecycle.workload.burst()));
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
    for (const check of checks) {
      const giveUp = (): void =>
        this.time.violation(
          `${check.name}: its phase "${phase}" has not ended within ${PHASE_MS / 1000} s.`,
        );
      const timer = setTimeout(giveUp, PHASE_MS);
      await this.#blame(check.name, () => check[phase]?.());
      clearTimeout(timer);
    }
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
