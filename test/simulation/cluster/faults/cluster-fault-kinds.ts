/**
 * Defines every kind of fault that the cluster simulation injects. Each kind's `happen` function starts the fault, and
 * schedules its end with `world.after`.
 */
import { LARGEST_CLOCK_JUMP_MS } from '../../../../runtime/src/failover/core/lease/local-lease.ts';
import { pauseFailover } from '../../../../runtime/src/failover/failover-pause.ts';
import { sameInSyncEntry } from '../../../../runtime/src/replication/core/in-sync-entries.ts';
import type { SimulatedNetwork } from '../../../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import type { ProviderFaults } from '../../../../runtime/src/test-doubles/simulated/simulated-state-provider.ts';
import type { SimulatedStore } from '../../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { SeededRandom } from '../../../../runtime/src/testing/seeded-random.ts';
import type { Machine } from '../cluster-machine.ts';
import { crossTerms } from './cluster-crossed-fault.ts';
import { forcePromotion } from './cluster-forced-fault.ts';
import { stall } from './cluster-stalls.ts';

export interface FaultWorld {
  readonly network: SimulatedNetwork;
  readonly store: SimulatedStore;
  readonly machines: readonly Machine[];
  /** Calls `happen` after the delay, unless all faults have been healed by then. */
  readonly after: (delayMs: number, happen: () => void) => void;
  readonly start: (machine: Machine) => Promise<void>;
  readonly count: (what: string) => void;
  readonly violate: (message: string) => void;
}

export interface FaultMoment {
  readonly machine: Machine;
  readonly forMs: number;
  readonly random: SeededRandom;
}

export interface FaultKind {
  readonly name: string;
  /**
   * The fraction of simulation runs that may include this fault. Default: 1. With 0, the fault occurs only in scenarios
   * whose `ClusterFocus` lists it.
   */
  readonly share?: number;
  /** The frequency relative to other faults. Default: 1. */
  readonly weight?: number;
  readonly happen: (world: FaultWorld, moment: FaultMoment) => void;
}

export const faultKinds: readonly FaultKind[] = [
  { name: 'kill', happen: (world, moment) => down(world, moment, (one) => one.kill(true)) },
  { name: 'pod-lost', happen: (world, moment) => down(world, moment, (one) => one.kill(false)) },
  { name: 'stop', happen: stop },
  { name: 'reboot', happen: (world, moment) => down(world, moment, (one) => one.reboot()) },
  { name: 'all-reboot', happen: (world, moment) => all(world, moment, (one) => one.reboot()) },
  { name: 'provider-forgets', share: 0.2, happen: ({ store }) => store.forget() },
  {
    name: 'all-killed',
    happen: (world, moment) =>
      all(world, moment, (machine) => machine.kill(moment.random.chance(0.8))),
  },
  { name: 'pause', happen: pause },
  { name: 'suspend', happen: suspend },
  { name: 'cut-one-link', happen: (world, moment) => cut(world, moment, false) },
  { name: 'cut-from-peers', happen: (world, moment) => cut(world, moment, true) },
  { name: 'isolate', happen: isolate },
  { name: 'cut-from-provider', happen: ofOne({ reach: 'silent' }) },
  { name: 'provider-refuses', happen: ofOne({ reach: 'refused' }) },
  {
    name: 'provider-slow',
    happen: (world, moment) => ofOne({ delayMs: moment.random.pick([200, 600]) })(world, moment),
  },
  { name: 'replies-lost', happen: ofOne({ loseReply: 0.5, delayMs: 60 }) },
  { name: 'learns-late', happen: learnsLate },
  { name: 'provider-down', happen: ofAll({ reach: 'silent' }) },
  { name: 'provider-down-at-once', happen: ofAll({ reach: 'refused' }) },
  { name: 'watches-lost', happen: (_world, { machine }) => machine.breakWatches() },
  { name: 'lease-lost', happen: loseLease },
  { name: 'handover', weight: 2, happen: switchOver },
  { name: 'suspended-away', share: 0, happen: suspendAway },
  { name: 'stall', share: 0, weight: 4, happen: stall },
  { name: 'provider-counts-again', share: 0, happen: countAgain },
  { name: 'forced-promotion', share: 0, happen: forcePromotion },
  { name: 'terms-crossed', share: 0, happen: crossTerms },
  { name: 'failover-paused', share: 0, happen: pauseAll },
  { name: 'unhealthy', share: 0, happen: failToWork },
  { name: 'provider-away', share: 0, happen: awayForAll },
  { name: 'provider-away-for-some', share: 0, happen: awayForSome },
  { name: 'leader-left-behind', share: 0, happen: leaveBehind },
  {
    name: 'long-cut-from-provider',
    share: 0,
    happen: (world, { machine, forMs }) =>
      disturbProvider(world, [machine], { reach: 'silent' }, 4000 + forMs),
  },
];

function down(
  { after, start }: FaultWorld,
  { machine, forMs }: FaultMoment,
  end: (machine: Machine) => void,
): void {
  if (machine.process === undefined) return;
  end(machine);
  after(forMs, () => void start(machine));
}

/** Stops the process gracefully and restarts it. The process is killed if it takes too long to stop. */
function stop({ after, start, violate }: FaultWorld, { machine, forMs }: FaultMoment): void {
  const { process } = machine;
  if (process === undefined) return;
  machine.stop().then(
    () => start(machine),
    (error: unknown) => violate(`it did not stop: ${String(error)}`),
  );
  after(forMs, () => {
    if (machine.process === process) machine.kill(true);
    void start(machine);
  });
}

function all(
  { machines, after, start }: FaultWorld,
  { forMs, random }: FaultMoment,
  end: (machine: Machine) => void,
): void {
  for (const machine of machines) {
    end(machine);
    const lateMs = random.fraction() * 300;
    after(forMs / 4 + lateMs, () => void start(machine));
  }
}

function pause({ after }: FaultWorld, { machine: { process }, forMs }: FaultMoment): void {
  process?.pause();
  after(forMs, () => process?.resume());
}

/**
 * Pauses automatic failover for a while. The pause does not reach instances that are unresponsive or that start later.
 */
function pauseAll({ network, machines, after }: FaultWorld, { machine, forMs }: FaultMoment): void {
  const { topology } = machine.world;
  pauseFailover(network.peersFor('operator'), topology, true).catch(() => undefined);
  after(1000 + forMs, () => {
    for (const { process } of machines) process?.changes.pause(false);
  });
}

/** Makes the instance report an error state for long enough that a coordinator polls it twice. */
function failToWork({ after }: FaultWorld, { machine, forMs }: FaultMoment): void {
  machine.state = 'OperationError';
  after(4000 + 2 * forMs, () => {
    machine.state = 'RolesConfigured';
  });
}

/** Suspends the machine. Unlike a process pause, this also stops its monotonic clock. */
function suspend({ after }: FaultWorld, { machine, forMs }: FaultMoment): void {
  const { process, clock } = machine;
  if (process?.gate.isOpen !== true) return;
  process.pause();
  after(forMs, () => {
    clock.resumed(forMs);
    process.resume();
  });
}

/**
 * Isolates the machine and suspends it briefly. An instance detects a suspension by a jump of its wall clock, but
 * ignores jumps of up to `LARGEST_CLOCK_JUMP_MS`. Most of these suspensions are short enough to go unnoticed.
 */
function suspendAway(world: FaultWorld, moment: FaultMoment): void {
  isolate(world, moment);
  const forMs = moment.random.fraction() * 1.2 * LARGEST_CLOCK_JUMP_MS;
  suspend(world, { ...moment, forMs });
}

function ofOne(faults: Partial<ProviderFaults>): FaultKind['happen'] {
  return (world, { machine, forMs }) => disturbProvider(world, [machine], faults, forMs);
}

function ofAll(faults: Partial<ProviderFaults>): FaultKind['happen'] {
  return (world, { forMs }) => disturbProvider(world, world.machines, faults, forMs);
}

function disturbProvider(
  { after }: FaultWorld,
  machines: readonly Machine[],
  ...[faults, forMs]: readonly [Partial<ProviderFaults>, number]
): void {
  for (const machine of machines) machine.setProviderFaults(faults);
  after(forMs, () => {
    for (const machine of machines) machine.setProviderFaults({});
  });
}

function cut(world: FaultWorld, { machine, forMs, random }: FaultMoment, fromAll: boolean): void {
  const { network, machines, after } = world;
  const others = machines.filter((other) => other !== machine);
  const lost = fromAll ? others : [random.pick(others)];
  for (const other of lost) network.cut(machine.uuid, other.uuid);
  after(forMs, () => network.healCuts());
}

/** Cuts the machine off from its peers and from the state provider, so that only clients reach it. */
function isolate(world: FaultWorld, moment: FaultMoment): void {
  cut(world, moment, true);
  disturbProvider(world, [moment.machine], { reach: 'silent' }, moment.forMs);
}

/**
 * Drops the state provider's replies to the machine for part of a lease TTL, so that the machine learns late that its
 * lease renewals succeeded. The machine is then isolated.
 */
function learnsLate(world: FaultWorld, moment: FaultMoment): void {
  const { machine, random } = moment;
  const { fencing_ttl: ttl } = machine.world.topology.failover;
  const lateMs = (0.25 + random.fraction() * 0.5) * ttl * 1000;
  const awayMs = lateMs + (0.05 + random.fraction() * 0.3) * ttl * 1000;
  const losesLease = random.chance(0.5);
  machine.setProviderFaults({ loseReply: 1 });
  world.after(lateMs, () => machine.setProviderFaults({}));
  world.after(awayMs, () => {
    isolate(world, moment);
    if (losesLease) loseLease(world, moment);
  });
}

/**
 * Wipes the state provider's store while delayed requests for the old store are still in flight. The new store starts
 * just below the old one's last revision, so those requests may find the revision numbers that they expect.
 */
function countAgain(world: FaultWorld, { machine, random }: FaultMoment): void {
  const { store, after } = world;
  disturbProvider(world, [machine], { delayMs: 2000 }, 800);
  after(200 + random.fraction() * 600, () => {
    store.forget(Math.max(0, store.revision - 2 - random.integer(3)));
  });
}

function loseLease({ store }: FaultWorld, { machine }: FaultMoment): void {
  const key = `lease/${machine.replicaSetUuid}`;
  store.transact({ compare: [], writes: [{ kind: 'delete', key }] });
}

function switchOver({ count }: FaultWorld, { machine: { process } }: FaultMoment): void {
  process?.failover.switchOver(undefined, 'asked for').then(
    () => count('handed over'),
    // The rejection is ignored. It is expected if this instance does not lead, or if no other can take over.
    () => undefined,
  );
}

/**
 * Makes the state provider unavailable to all machines. Leaders must then keep writing on peer leases, which their
 * followers grant.
 *
 * The fault is skipped soon after the run's start or another outage. It is also skipped unless all members are in sync.
 * The in-sync set cannot change during an outage, so if it were too small, writes that need a majority would all fail.
 */
function awayForAll(world: FaultWorld, { machine: met, forMs, random }: FaultMoment): void {
  const isBeginning = met.world.clock.monotonicMs() < 1500;
  const isRecent = isBeginning || world.machines.some((machine) => machine.providerCalmMs < 1500);
  const isWhole = world.machines.every((machine) =>
    world.machines.some(({ process }) => {
      const current = process?.failover.current();
      const seats = current?.kind === 'leader' ? current.inSync : [];
      return seats.some((seat) => sameInSyncEntry(seat, machine.seat));
    }),
  );
  if (isRecent || !isWhole) return;
  const reach = random.pick(['silent', 'refused'] as const);
  disturbProvider(world, world.machines, { reach }, 2 * forMs);
}

/** Makes the state provider unavailable to some machines, which regain it at different times. */
function awayForSome(world: FaultWorld, { forMs, random }: FaultMoment): void {
  const reach = random.pick(['silent', 'refused'] as const);
  for (const machine of world.machines) {
    const ownMs = forMs * (0.5 + 1.5 * random.fraction());
    if (random.chance(0.7)) disturbProvider(world, [machine], { reach }, ownMs);
  }
}

/**
 * First cuts the last replica set off from the state provider, so that its leader falls back on leases from its
 * followers. Just after that, it isolates the leader completely, and reconnects the followers to the state provider.
 */
function leaveBehind(world: FaultWorld, { forMs, random }: FaultMoment): void {
  const { machines, after } = world;
  const last = machines.at(-1);
  const set = machines.filter(({ replicaSetUuid }) => replicaSetUuid === last?.replicaSetUuid);
  const leader = set.find(({ isWritable }) => isWritable);
  if (leader === undefined) return;
  const ttlMs = leader.world.topology.failover.fencing_ttl * 1000;
  const restarts = random.chance(0.4);
  for (const machine of set) machine.setProviderFaults({ reach: 'refused' });
  after((0.5 + 0.6 * random.fraction()) * ttlMs, () => {
    isolate(world, { machine: leader, forMs: Math.max(forMs, 2 * ttlMs), random });
    for (const other of set.filter((machine) => machine !== leader)) {
      other.setProviderFaults({});
      const moment = { machine: other, forMs: 0.1 * random.fraction() * ttlMs, random };
      if (restarts) down(world, moment, (machine) => machine.kill(true));
    }
  });
}
