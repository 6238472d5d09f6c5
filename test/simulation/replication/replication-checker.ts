/** Checks the invariants of a replica set throughout a run, and the state of its instances at the end. */
import { isDeepStrictEqual } from 'node:util';
import { sameInSyncEntry } from '../../../runtime/src/replication/core/leader-progress.ts';
import { type Row, RowCodec } from '../../../runtime/src/storage/core/rows.ts';
import { validBatches } from '../../../runtime/src/storage/wal/core/log-format.ts';
import type { SimulatedClock } from '../../../runtime/src/testing/simulated-clock.ts';
import { LocalRows } from './replication-acks.ts';
import type { SimulatedInstance } from './replication-instance.ts';
import type { LeadershipStore } from './replication-leadership.ts';
import { contentOf, LOCAL_ID, ROWS_ID } from './replication-rows.ts';

type StoredLog = readonly { term: number; firstSequence: number; payload: Uint8Array }[];

export interface ReplicationCheckerOptions {
  readonly clock: SimulatedClock;
  readonly store: LeadershipStore;
  readonly instances: () => readonly SimulatedInstance[];
}

export class ReplicationChecker {
  readonly violations: string[] = [];
  readonly acknowledged = new Set<number>();
  /** The writes that clients were told had definitely not been applied. */
  readonly refused = new Set<number>();
  readonly local = new LocalRows((text) => this.violations.push(text));
  /** The number of rows that the leader alone acknowledged, and that are missing at the end of the run. */
  lost = 0;
  readonly #options: ReplicationCheckerOptions;
  readonly #store: LeadershipStore;

  constructor(options: ReplicationCheckerOptions) {
    this.#options = options;
    this.#store = options.store;
  }

  /** The number of rows of the space `rows` that were truncated from WALs. */
  get cutRows(): number {
    return this.#cutIds(ROWS_ID).length;
  }

  get #instances(): readonly SimulatedInstance[] {
    return this.#options.instances();
  }

  /** The instances that are not permanently lost. */
  get #left(): readonly SimulatedInstance[] {
    return this.#instances.filter(({ isDestroyed }) => !isDestroyed);
  }

  oneLeader(): void {
    const writable = this.#instances.filter(({ storage }) => storage?.isWritable === true);
    if (writable.length > 1) this.violations.push('two leaders are writable');
  }

  /** Checks that every in-sync member has all acknowledged rows, because any of them could be appointed at any time. */
  async watchInSync(untilMs: number): Promise<void> {
    const { clock } = this.#options;
    while (clock.monotonicMs() < untilMs) {
      await clock.sleep(100);
      for (const seat of this.#store.record?.inSync ?? []) {
        const instance = this.#instances.find((other) => sameInSyncEntry(other.seat, seat));
        const acknowledged = [...this.acknowledged];
        await instance?.storage?.read(contentOf, { consistency: 'local' }).then(
          ([ids]) => this.#checkContent(`in-sync ${seat.uuid}`, new Set(ids), acknowledged),
          // The error is ignored, because an instance that has no data yet, or has exited, cannot be read.
          () => undefined,
        );
      }
    }
  }

  newLeader(instance: SimulatedInstance): void {
    const { storage } = instance;
    const acknowledged = [...this.acknowledged];
    if (storage === undefined) return;
    const term = storage.term.promisedTerm;
    storage.read(contentOf, { consistency: 'local' }).then(
      ([ids, , local]) => {
        this.#checkContent(`the new leader ${instance.uuid}`, new Set(ids), acknowledged);
        this.local.leads(term, local);
      },
      (error: unknown) => this.violations.push(`a new leader cannot be read: ${String(error)}`),
    );
  }

  #checkContent(who: string, ids: ReadonlySet<number>, acknowledged: readonly number[]): void {
    const missing = acknowledged.filter((id) => !ids.has(id));
    if (missing.length > 0) {
      this.violations.push(`${who} misses acknowledged rows: ${briefly(missing)}`);
    }
    const wrong = [...this.refused].filter((id) => ids.has(id));
    if (wrong.length > 0) this.violations.push(`${who} has refused rows: ${briefly(wrong)}`);
  }

  async end(): Promise<void> {
    const left = this.#left;
    const contents = await Promise.all(
      left.map(async ({ storage }) => storage?.read(contentOf, { consistency: 'local' })),
    );
    if (!this.#instances.some(({ storage }) => storage?.isWritable === true)) {
      this.violations.push('no instance is writable after the faults have ended');
    }
    const [first] = contents;
    const [ids, count, local] = first ?? [[], 0, []];
    this.#checkContent('the end', new Set(ids), [...this.acknowledged]);
    this.lost = this.local.end(local, new Set(this.#cutIds(LOCAL_ID)));
    this.#checkLostCounts();
    if (count !== ids.length) this.violations.push('only part of a transaction was applied');
    if (contents.some((content) => !isDeepStrictEqual(content, first))) {
      this.violations.push('the three instances hold different rows after the faults have ended');
    }
    const logs = left.map((instance) => batchesIn(instance, 'log'));
    if (logs.some((log) => logs.some((other) => haveDifferentBatches(log, other)))) {
      this.violations.push('the three instances have different WALs after the faults have ended');
    }
    const ends = left.map(({ storage }) => storage?.position);
    if (ends.some((end) => !isDeepStrictEqual(end, ends[0]))) {
      this.violations.push('the three WALs end with different rows after the faults have ended');
    }
    await this.#checkRecovery(first);
    if (this.#store.record?.inSync.length !== left.length) {
      this.violations.push('some instances are out of sync after the faults have ended');
    }
    const cut = this.#cutIds(ROWS_ID).filter(
      (id) => this.acknowledged.has(id) && !ids.includes(id),
    );
    if (cut.length > 0) this.violations.push(`acknowledged rows were cut: ${briefly(cut)}`);
  }

  /** Checks that each instance recovers the same rows from its snapshot and WAL after a restart. */
  async #checkRecovery(expected: unknown): Promise<void> {
    for (const instance of this.#left) {
      if (instance.storage === undefined) continue;
      instance.kill();
      await instance.start();
      const content = await instance.storage.read(contentOf, { consistency: 'local' });
      if (!isDeepStrictEqual(content, expected)) {
        this.violations.push(`${instance.uuid} has other rows after a restart`);
      }
    }
  }

  /** Checks that each instance's count of lost rows matches the content of `lost/`. */
  #checkLostCounts(): void {
    for (const { uuid, storage, disk } of this.#left) {
      const rows = rowsIn({ disk }, 'lost').filter(({ kind }) => kind !== 'begin-term').length;
      const told = storage?.figures().lostRows ?? rows;
      if (told !== rows) this.violations.push(`${uuid} counts ${told} lost rows, not ${rows}`);
    }
  }

  /** Returns the IDs of the client rows of this space that were saved in `lost/`. */
  #cutIds(space: number): readonly number[] {
    return this.#instances
      .flatMap((instance) => rowsIn(instance, 'lost'))
      .flatMap((row) =>
        row.kind === 'replace' && row.space === space ? [Number(row.tuple.at(-1))] : [],
      );
  }
}

function briefly(ids: readonly number[]): string {
  return `${ids.slice(0, 5).join(', ')} (${ids.length} in all)`;
}

/**
 * Returns whether two WALs differ. The comparison starts at the first position that both still have, because each
 * instance trims its WAL separately and a new member's WAL may be empty.
 */
function haveDifferentBatches(log: StoredLog, other: StoredLog): boolean {
  const begins = Math.max(...[log, other].map(([first]) => first?.firstSequence ?? Infinity));
  const [a, b] = [log, other].map((each) => each.filter((one) => one.firstSequence >= begins));
  return !isDeepStrictEqual(a, b);
}

function rowsIn(instance: Pick<SimulatedInstance, 'disk'>, folder: string): readonly Row[] {
  const codec = new RowCodec();
  return batchesIn(instance, folder).flatMap(({ payload }) => codec.decode(payload));
}

function batchesIn({ disk }: Pick<SimulatedInstance, 'disk'>, folder: string): StoredLog {
  return disk
    .names(folder)
    .flatMap((name) => validBatches(disk.peek(`${folder}/${name}`) ?? new Uint8Array()))
    .map(({ term, firstSequence, payload }) => ({ term, firstSequence, payload }));
}
