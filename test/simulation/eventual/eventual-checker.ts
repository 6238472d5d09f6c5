/** Checks the invariants of a replica set that may lack a state provider, using its disks and the responses to clients. */

import { RowCodec } from '../../../runtime/src/storage/core/rows.ts';
import { validBatches } from '../../../runtime/src/storage/wal/core/log-format.ts';
import { endOf, firstDifference, idsIn, logOf } from '../cluster/cluster-logs.ts';
import type { Machine } from '../cluster/cluster-machine.ts';
import type { RunRecord } from '../run-record.ts';

/**
 * The ID of the test's only space, which is the ID that the first user space always gets. The checker also reads rows
 * that were truncated from a WAL. It cannot look the ID up there, because they may not include the space's creation.
 */
const ONLY_SPACE = 512;

export class EventualChecker {
  readonly #machines: readonly Machine[];
  readonly #record: RunRecord;
  readonly #acknowledged = new Set<number>();
  readonly #leaders = new Map<number, string>();

  constructor(machines: readonly Machine[], record: RunRecord) {
    this.#machines = machines;
    this.#record = record;
  }

  answered(id: number): void {
    this.#acknowledged.add(id);
  }

  /** Checks that an instance that has just become writable is the only leader of its term, and compares the WALs. */
  writable(machine: Machine, isWritable: boolean): void {
    const { violate, note, count } = this.#record;
    if (!isWritable || !machine.isRunning) return;
    const current = machine.process?.failover.current();
    if (current?.kind !== 'leader') return;
    const { term } = current;
    note(`${machine.name} leads term ${term}`);
    count('leaderships');
    if (this.#machines.filter((one) => one.isWritable).length > 1) count('two lead');
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== machine.uuid) violate(`term ${term} has two leaders`);
    this.#leaders.set(term, machine.uuid);
    this.#compareLogs();
  }

  whatIsMissing(replicaSetUuid: string, first: string): string | undefined {
    const machines = this.#machines;
    const writable = machines.filter(({ isWritable }) => isWritable);
    if (writable.length !== 1) return `${writable.length} are writable`;
    if (writable[0]?.uuid !== first) return `${writable[0]?.name} leads`;
    const stranger = machines.find(
      ({ process }) => process?.failover.leaderOf(replicaSetUuid)?.uuid !== first,
    );
    if (stranger !== undefined) return `${stranger.name} takes another one for the leader`;
    const current = writable[0].process?.failover.current();
    // If an instance's WAL ends in another term than the leader's, the replica set has not converged. That instance is
    // about to truncate its WAL, or to make the leader start a higher term.
    const terms = machines.map(({ disk }) => endOf(logOf(disk)).term);
    if (terms.some((term) => term !== current?.term))
      return `logs end in terms ${terms.join(', ')}`;
    const count = current?.kind === 'leader' ? current.inSync.length : 0;
    return count === machines.length ? undefined : `${count} are in sync`;
  }

  nothingIsMissing(why = 'without a fault'): void {
    const missing = this.#missing();
    if (missing.length === 0) return;
    this.#record.violate(`${why} rows ${missing.slice(0, 5).join(', ')} were lost`);
  }

  /** Checks that every acknowledged row that is missing from the data has been saved in `lost/`. */
  everythingIsAccountedFor(): void {
    const { violate, count } = this.#record;
    this.#compareLogs();
    const lost = this.#machines.flatMap((machine) => this.#lostOf(machine));
    const missing = this.#missing();
    count('rows lost', missing.length);
    const gone = missing.filter((id) => !lost.includes(id));
    if (gone.length > 0) violate(`rows ${gone.slice(0, 5).join(', ')} are in no log and not lost`);
  }

  #missing(): readonly number[] {
    const leader = this.#machines.find(({ isWritable }) => isWritable);
    const ids = leader === undefined ? new Set<number>() : idsIn(logOf(leader.disk));
    return [...this.#acknowledged].filter((id) => !ids.has(id));
  }

  #lostOf({ disk }: Machine): readonly number[] {
    const codec = new RowCodec();
    const batches = disk
      .names('lost')
      .flatMap((name) => validBatches(disk.peek(`lost/${name}`) ?? new Uint8Array()));
    return batches
      .flatMap(({ payload }) => codec.decode(payload))
      .flatMap((row) =>
        row.kind === 'replace' && row.space === ONLY_SPACE ? [Number(row.tuple[0])] : [],
      );
  }

  #compareLogs(): void {
    const logs = this.#machines.map(({ disk }) => logOf(disk));
    for (const [index, log] of logs.entries()) {
      for (const other of logs.slice(index + 1)) {
        const sequence = firstDifference(log, other);
        if (sequence === undefined) continue;
        this.#record.violate(`two logs differ in row ${sequence} of one term`);
        return;
      }
    }
    this.#record.count('ends compared', endOf(logs[0] ?? []).sequence > 0 ? 1 : 0);
  }
}
