/**
 * Checks forced promotions. A promotion must not discard rows while an in-sync member is still reachable, and the
 * coordinator must report how many rows it discards. That number comes from the coordinator's last poll of the replica
 * set, so it may omit rows that were acknowledged after the poll.
 */
import {
  type Appointment,
  appointmentSchema,
  providerKeys,
} from '../../../runtime/src/contract/provider-records.ts';
import { sameInSyncEntry } from '../../../runtime/src/replication/core/in-sync-entries.ts';
import { endOf, logOf } from './cluster-logs.ts';
import type { Machine } from './cluster-machine.ts';
import type { ClusterChecker, SimulatedSet } from './cluster-set.ts';

/** Records the leader's acknowledged sequence number over time. */
class Progress {
  #lastMs = 0;
  #reached: { readonly atMs: number; readonly sequence: number }[] = [];

  /** The time at which a sequence number was last recorded. */
  get lastMs(): number {
    return this.#lastMs;
  }

  tell(atMs: number, sequence: number): void {
    this.#lastMs = atMs;
    if (sequence > this.at(atMs)) this.#reached.push({ atMs, sequence });
  }

  at(ms: number): number {
    return this.#reached.findLast(({ atMs }) => atMs <= ms)?.sequence ?? 0;
  }
}

/**
 * The greatest age of a coordinator's view of a replica set, in lease TTLs. The view lags because the coordinator polls
 * periodically, and each poll takes time.
 */
const LOOK_TTLS = 6;
const SLACK_MS = 1000;
/** A coordinator must have noticed an instance that has been running and connected for this long. */
const THERE_MS = 1500;

export class ForcedChecker implements ClusterChecker {
  readonly #set: SimulatedSet;
  readonly #isWatching: boolean;
  readonly #acknowledged = new Progress();
  /**
   * Like `#acknowledged`, but recorded only while the leader was running and could reach the state provider. This is
   * the progress that a coordinator can be expected to know, so it gives the fewest lost rows that may be reported.
   */
  #heard = new Progress();
  readonly #thereSince = new Map<Machine, number>();
  #before: Appointment | undefined;

  constructor(set: SimulatedSet) {
    this.#set = set;
    this.#isWatching = set.script.events.some(({ kind }) => kind === 'forced-promotion');
  }

  moment(writable: readonly Machine[]): void {
    if (!this.#isWatching) return;
    for (const machine of this.#set.machines) {
      const isThere = machine.isRunning && machine.hasCalmProvider;
      if (!isThere) this.#thereSince.delete(machine);
      else if (!this.#thereSince.has(machine)) this.#thereSince.set(machine, this.#nowMs);
    }
    const [leader] = writable;
    if (leader?.process === undefined) return;
    const { sequence } = leader.process.storage.term.acknowledged;
    this.#acknowledged.tell(this.#nowMs, sequence);
    if (this.#thereSince.has(leader)) this.#heard.tell(this.#nowMs, sequence);
  }

  stored(entries: ReadonlyMap<string, string>): void {
    const value = entries.get(providerKeys.leader(this.#set.replicaSetUuid));
    if (value === undefined || !this.#isWatching) return;
    const appointment = appointmentSchema.parse(JSON.parse(value));
    const before = this.#before;
    this.#before = appointment;
    if (before === undefined || before.term === appointment.term) return;
    if (appointment.reason === 'forced') this.#forced(before, appointment);
  }

  #forced({ inSync }: Appointment, { leader, term, forced }: Appointment): void {
    const { machines, violate, note, count } = this.#set;
    count('forced');
    const there = machines.find((machine) => {
      const isSeated = inSync.some((seat) => sameInSyncEntry(seat, machine.seat));
      return isSeated && this.#nowMs - (this.#thereSince.get(machine) ?? this.#nowMs) > THERE_MS;
    });
    if (there !== undefined) violate(`term ${term} was forced, and in-sync ${there.name} is there`);
    const heir = machines.find(({ uuid }) => uuid === leader);
    const end = heir === undefined ? 0 : endOf(logOf(heir.disk)).sequence;
    const lost = Math.max(0, this.#acknowledged.at(this.#nowMs) - end);
    const unseenMs = (LOOK_TTLS * this.#ttlMs) / 0.94 + SLACK_MS;
    const least = Math.max(0, this.#heard.at(this.#heard.lastMs - unseenMs) - end);
    const counted = forced?.rowsLost ?? 0;
    note(`${heir?.name ?? ''} was forced: ${lost} rows are lost, ${counted} were counted`);
    if (counted < least || counted > lost) {
      violate(`${counted} rows count as given up, of ${least} to ${lost} that are lost`);
    }
    // A later leader may reuse the sequence numbers of the lost rows, so tracking starts over.
    this.#heard = new Progress();
  }

  get #nowMs(): number {
    return this.#set.clock.monotonicMs();
  }

  get #ttlMs(): number {
    const [machine] = this.#set.machines;
    return 1000 * (machine?.world.topology.failover.fencing_ttl ?? 0);
  }
}
