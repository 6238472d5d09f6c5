/**
 * Simulates a leader whose event loop is blocked while the worker thread that renews its lease keeps running.
 *
 * The thread may renew the lease only for a limited time, so that a leader that never recovers is replaced.
 */
import { leaseSchema, providerKeys } from '../../../../runtime/src/contract/provider-records.ts';
import { permittedUntilMs } from '../../../../runtime/src/failover/core/lease/renewal-permission.ts';
import type {
  LeaseRenewals,
  StartedRenewals,
} from '../../../../runtime/src/failover/lease/lease-renewals.ts';
import type { Clock } from '../../../../runtime/src/foundation/clock.ts';
import { LoopRenewals } from '../../../../runtime/src/test-doubles/simulated/loop-renewals.ts';
import { type Gate, gatedClock } from '../../gate.ts';
import type { Machine } from '../cluster-machine.ts';
import type { FaultMoment, FaultWorld } from './cluster-fault-kinds.ts';

/**
 * Simulates the thread that renews the lease, with its own state provider client. The results of its renewals reach the
 * main thread only while the event loop is not blocked.
 */
export function threadRenewals(
  machine: Machine,
  gates: { readonly main: Gate; readonly thread: Gate },
  changed: (clock: Clock) => Clock,
): LeaseRenewals {
  const clock = changed(gatedClock(machine.clock, gates.thread));
  const renewals = new LoopRenewals({
    clock,
    random: machine.random,
    openProvider: () => machine.openProvider(clock, () => gates.thread.pass()),
  });
  return {
    start: (target) => {
      const started = renewals.start(target);
      return replaced(started, (task, onNews) =>
        started.begin(task, () => void gates.main.pass().then(onNews)),
      );
    },
  };
}

/** A planted bug that makes the thread renew the lease forever, even if the event loop never responds again. */
export function neverForbidden(renewals: LeaseRenewals): LeaseRenewals {
  return {
    start: (target) => {
      const started = renewals.start(target);
      return replaced(started, (task, onNews) => {
        const running = started.begin(task, onNews);
        running.permit(Number.POSITIVE_INFINITY);
        return {
          get state() {
            return running.state;
          },
          get end() {
            return running.end;
          },
          permit: () => undefined,
          stop: () => running.stop(),
        };
      });
    },
  };
}

function replaced(started: StartedRenewals, begin: StartedRenewals['begin']): StartedRenewals {
  return {
    get isReady() {
      return started.isReady;
    },
    get end() {
      return started.end;
    },
    begin,
    stop: () => started.stop(),
  };
}

/**
 * While the event loop is blocked, the thread may renew the lease only for a limited time. The check extends that time
 * by `LATE_MS`, for a renewal that is sent at the last moment, and by the factor `SLOWEST`, for a slow clock.
 */
const LATE_MS = 700;
const SLOWEST = 1.05;

/** Blocks the event loop. In half of the cases, it stays blocked for longer than the thread may renew the lease. */
export function stall(world: FaultWorld, { machine, forMs, random }: FaultMoment): void {
  const { process } = machine;
  if (process?.gate.isOpen !== true) return;
  const ttlMs = machine.world.topology.failover.fencing_ttl * 1000;
  const renewedMs = SLOWEST * permittedUntilMs(0, ttlMs) + LATE_MS;
  const lastsMs = forMs + (random.chance(0.5) ? renewedMs : 0);
  process.gate.pause();
  const pause = process.gate.pauses;
  const standsStill = (): boolean =>
    machine.process === process && !process.gate.isOpen && process.gate.pauses === pause;
  let before: string | undefined;
  world.after(renewedMs, () => {
    if (standsStill()) before = ownNonce(world, machine);
  });
  world.after(lastsMs, () => {
    const last = standsStill() ? ownNonce(world, machine) : undefined;
    if (last !== undefined) world.count('leases of main loops that stood still');
    if (last !== undefined && before !== undefined && last !== before) {
      world.violate(
        `the lease of ${machine.name} was renewed, though its main loop had stood still for ${Math.round(lastsMs)} ms`,
      );
    }
    process.gate.resume();
  });
}

/**
 * Returns the nonce of the lease record, which changes with each renewal, or undefined if the machine's current process
 * does not hold the lease.
 */
function ownNonce({ store }: FaultWorld, machine: Machine): string | undefined {
  const key = providerKeys.lease(machine.replicaSetUuid);
  const value = store.list(key).entries[0]?.value;
  const lease = value === undefined ? undefined : leaseSchema.parse(JSON.parse(value));
  const isOwn = lease?.holder === machine.uuid && lease.incarnation === machine.incarnation;
  return isOwn && !lease.released ? lease.nonce : undefined;
}
