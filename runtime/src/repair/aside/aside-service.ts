/**
 * Looks after `aside/`. It records why each copy was set aside, compares it with the copy that replaces it, and deletes
 * it on request, or when room is short and `core/plan-aside.ts` allows that.
 */
import type { AsideFolder } from '../../contract/admin/aside.ts';
import { CAPACITY_WARNING_SHARE, shareOf } from '../../contract/capacity/capacity.ts';
import type { Position } from '../../contract/instance-status.ts';
import { adviseOnAside } from '../../contract/recovery/self-repair.ts';
import type { Events } from '../../events/events.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { ReplicaStore } from '../../replication/store/replica-store.ts';
import { volumeUsage } from '../../replication/store/volume-use.ts';
import { asidePath, REJOIN_NAME } from '../../storage/aside.ts';
import type { Disk } from '../../storage/disk.ts';
import { roomForSnapshots } from '../../storage/snapshot/require-room.ts';
import {
  deleteFolder,
  finishDeleting,
  keepDisputedRejoin,
  readFolders,
  recordFile,
} from './aside-files.ts';
import { compareFolder } from './compare-folder.ts';
import type { Folder } from './core/aside-record.ts';
import {
  causeOfFragment,
  chooseToPrune,
  type FindLacking,
  isUnchecked,
  type Unchecked,
  whyNotRedundant,
  worthOf,
} from './core/plan-aside.ts';
import { readLastRow } from './read-copy.ts';

export interface AsideServiceOptions {
  readonly alias: () => string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly events: Pick<Events, 'record'>;
  readonly storage: StorageService;
  readonly mayPrune: () => boolean;
  /** Whether the members of the replica set are known to differ. */
  readonly isDisputed: () => boolean;
  /** Whether the present copy is damaged, or is being rebuilt. */
  readonly isUnderRepair: () => boolean;
  /** Returns the position of another member that leads, unless there is doubt about its rows. */
  readonly askLeader: () => Promise<Position | undefined>;
}

const POLL_MS = 5000;
/** The WAL goes on growing while a snapshot is written. */
const SNAPSHOT_MARGIN = 1.25;

export class AsideService {
  readonly #options: AsideServiceOptions;
  readonly #store: ReplicaStore;
  readonly #wakeUp: WakeUp;
  readonly #turns = new Exclusive();
  #folders: readonly Folder[] = [];

  constructor(options: AsideServiceOptions) {
    this.#options = options;
    this.#store = options.storage.copies.store;
    this.#wakeUp = new WakeUp(options.clock);
    this.#store.beforeRejoin = () => keepDisputedRejoin(options.disk);
    this.#store.onRejoined = (end) => this.#rejoined(end).catch(this.#warn);
    options.storage.copies.beforeSnapshot = (bytes) =>
      this.makeRoom(() => roomForSnapshots(options.disk) < SNAPSHOT_MARGIN * bytes);
  }

  /** The folders as they were last seen. */
  get folders(): readonly Folder[] {
    return this.#folders;
  }

  get bytes(): number {
    return this.#folders.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Call it after the recovery, whether or not that has succeeded. */
  async open(): Promise<void> {
    await finishDeleting(this.#options.disk).catch(this.#warn);
    await this.#read().catch(this.#warn);
  }

  /** Returns what an alarm about disk space adds. The folders are then read again, as a person may have changed them. */
  advise(): string {
    this.#wakeUp.wake();
    return adviseOnAside(this.#options.alias(), this.bytes);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { storage, isUnderRepair } = this.#options;
    for (;;) {
      const hasCopies = this.#folders.some(({ record }) => record !== undefined);
      await this.#wakeUp.sleep(hasCopies ? POLL_MS : Number.POSITIVE_INFINITY, signal);
      if (signal.aborted) return;
      await this.#inTurn(() => this.#read()).catch(this.#warn);
      if (!isUnderRepair() && (storage.isWritable || storage.term.isInSync)) await this.compare();
      await this.makeRoom(() => this.#isShort);
    }
  }

  /** Compares new folders with the present data, which must have caught up. A failure is retried later. */
  async compare(): Promise<void> {
    const { disk } = this.#options;
    const store = this.#store;
    const compareAll = async (): Promise<void> => {
      for (const folder of this.#folders.filter(isUnchecked).filter(this.#isComparable)) {
        const record = await compareFolder(folder, { disk, store, findLacking: this.#findLacking });
        await recordFile(folder.name).write(disk, record);
        await this.#read();
      }
    };
    await this.#inTurn(compareAll).catch(this.#warn);
  }

  /** Deletes the folders that may be pruned, oldest first, for as long as room is short. It never throws. */
  async makeRoom(isShort: () => boolean | Promise<boolean>): Promise<void> {
    const hasCandidate = this.#folders.some(({ record }) => record?.lacked !== undefined);
    if (!hasCandidate || !this.#options.mayPrune()) return;
    const pruneAll = async (): Promise<void> => {
      let hasPruned = true;
      while (hasPruned && (await isShort())) hasPruned = await this.#pruneOne();
    };
    await this.#inTurn(pruneAll).catch(this.#warn);
  }

  list(): Promise<AsideFolder[]> {
    return this.#inTurn(async () => {
      const listed: AsideFolder[] = [];
      for (const folder of await this.#read()) listed.push(await this.#describe(folder));
      return listed;
    });
  }

  delete(name: string, force: boolean): Promise<AsideFolder> {
    return this.withFolder(name, async (described, folder) => {
      if (!force && !described.isRedundant) {
        const why = whyNotRedundant(folder, described);
        const message = `${folder.name} was not deleted, because ${why}. To delete it anyway, run "tonearm repair delete-aside ${this.#options.alias()} ${folder.name} --force".`;
        throw new ClusterError('STATE_FORBIDS', { field: 'folder', message });
      }
      await this.#delete(folder, 'on request');
      return described;
    });
  }

  /**
   * Runs `work` while nothing else changes `aside/`. A user's name for a folder is only ever compared with those that
   * exist, so it cannot lead anywhere else.
   */
  withFolder<T>(
    name: string,
    work: (described: AsideFolder, folder: Folder) => Promise<T>,
  ): Promise<T> {
    return this.#inTurn(async () => {
      const folders = await this.#read();
      const folder = folders.find((one) => one.name === name.replace(/^aside\/|\/$/g, ''));
      if (folder !== undefined) return work(await this.#describe(folder), folder);
      const names = folders.map((one) => one.name).join(', ');
      const message = `${this.#options.alias()} has no folder ${JSON.stringify(name)} in aside/. ${names === '' ? 'It has none at all.' : `Choose from ${names}.`}`;
      throw new ClusterError('REQUEST_INVALID', { field: 'folder', message });
    });
  }

  /** A process that is about to end may have committed its next start to one of the folders. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => {
      if (!this.#store.hasFailed) return work();
      const message = `${this.#options.alias()} is restarting. Try again when it responds.`;
      throw new ClusterError('STATE_FORBIDS', { message });
    });
  }

  async #read(): Promise<readonly Folder[]> {
    this.#folders = await readFolders(this.#options.disk);
    return this.#folders;
  }

  async #describe(folder: Folder): Promise<AsideFolder> {
    const { name, bytes, record } = folder;
    const fragment = causeOfFragment(name);
    const read = (): Promise<Position | undefined> =>
      readLastRow(this.#options.disk, asidePath(name)).catch(() => undefined);
    const lastRow = fragment === undefined ? (record?.end ?? (await read())) : undefined;
    const origin =
      record === undefined
        ? { cause: fragment ?? 'unknown', reason: null, setAsideAt: null }
        : { ...record, setAsideAt: new Date(record.atMs).toISOString() };
    const { cause, reason, setAsideAt } = origin;
    const worth = worthOf(folder, this.#isSound ? this.#findLacking : undefined);
    return { name, bytes, cause, reason, setAsideAt, lastRow: lastRow ?? null, ...worth };
  }

  async #pruneOne(): Promise<boolean> {
    const { askLeader, isDisputed, storage } = this.#options;
    const leaderEnd = this.#isSound ? undefined : await askLeader();
    const folder = chooseToPrune({
      folders: await this.#read(),
      findLacking: this.#isSound ? this.#findLacking : undefined,
      leaderEnd,
      isInDoubt: isDisputed() || this.#store.unsavedRows(storage.replicaSetUuid).length > 0,
    });
    if (folder !== undefined) await this.#delete(folder, 'to make room');
    return folder !== undefined;
  }

  async #delete({ name, bytes }: Folder, why: string): Promise<void> {
    const { disk, events, alias } = this.#options;
    await deleteFolder(disk, name);
    const message = `${alias()} has deleted its folder ${name} in aside/ ${why}`;
    events.record({ kind: 'repair.aside-deleted', message, details: { folder: name, bytes } });
    await this.#read();
  }

  async #rejoined(end: Position): Promise<void> {
    const { disk, clock, isDisputed } = this.#options;
    await recordFile(REJOIN_NAME).write(disk, {
      ...{ v: 1, end, atMs: clock.wallMs(), isLoadable: true, isGivenUp: true },
      cause: isDisputed() ? 'copies-differ' : 'rejoin',
      reason: "It was too far behind, and loaded its leader's snapshot.",
    });
    this.#wakeUp.wake();
  }

  get #isSound(): boolean {
    const { storage, isUnderRepair } = this.#options;
    const isDamaged = storage.copies.issues().some(({ code }) => code === 'damaged-file');
    return this.#store.isUsable && this.#store.end.sequence > 0 && !isDamaged && !isUnderRepair();
  }

  get #isShort(): boolean {
    const { disk, storage } = this.#options;
    const usage = volumeUsage(this.#store, disk.space());
    if (usage !== undefined && shareOf(usage) >= CAPACITY_WARNING_SHARE) return true;
    return (
      storage.copies.hasJoinFailed ||
      roomForSnapshots(disk) < SNAPSHOT_MARGIN * storage.copies.snapshotReserveBytes
    );
  }

  /** The last rows of a term that is still running may yet arrive. */
  readonly #isComparable = ({ record: { end } }: Unchecked): boolean => {
    const store = this.#store;
    const isSettled = store.end.term > end.term || store.end.sequence >= end.sequence;
    return store.isUsable && (isSettled || this.#options.storage.isWritable);
  };

  readonly #findLacking: FindLacking = (rows) =>
    this.#store.lacking(rows, this.#options.storage.replicaSetUuid);

  readonly #warn = (error: unknown): void => {
    if (!this.#store.hasFailed) this.#options.logger.warn({ error }, 'aside/ could not be updated');
  };
}
