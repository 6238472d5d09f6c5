/**
 * Uploads one replica set's data for a backup, from this instance: first a snapshot, and later the WAL from that
 * snapshot to the backup's end position.
 */

import { type Position } from '../contract/instance-status.ts';
import { bucketStatuses } from '../contract/sharding.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { serve } from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { DisputedCopies } from '../repair/compare/core/messages.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { giveWay } from '../replication/store/give-way.ts';
import { isOwnSpace } from '../storage/core/spaces/own-spaces.ts';
import type { Disk } from '../storage/disk.ts';
import type { SnapshotInfo } from '../storage/snapshot/snapshot-files.ts';
import { readSnapshot } from '../storage/snapshot/snapshot-reader.ts';
import type { Batch } from '../storage/wal/core/log-format.ts';
import { Archive } from './archive.ts';
import { NOT_A_SOURCE } from './core/disputed-rows.ts';
import { backupFailed, messageOf } from './core/failure.ts';
import type { BucketRuns } from './core/layout.ts';
import { keys, type Part } from './core/layout.ts';
import type { Stores } from './object-store.ts';
import type { CopyRequest, CopyState, Cut } from './peer-methods.ts';
import { backupMethods } from './peer-methods.ts';
import { bucketRunsOf, bucketSpaceOf, hasData, OBJECT_BYTES, uploadWal } from './upload-wal.ts';

export interface SetCopierOptions {
  readonly name: string;
  readonly clusterUuid: string;
  readonly storage: StorageService;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly tasks: TaskRegistry;
  readonly stores: Stores;
  readonly whyNotInSync: () => string | undefined;
  readonly disputed: () => DisputedCopies | undefined;
}

interface Copy {
  readonly state: CopyState;
  request: CopyRequest;
  askedMs: number;
  error?: string;
}

/**
 * An instance abandons its upload if the backup's coordinator has not polled it for this long. Otherwise the upload
 * would keep its snapshot on disk forever. A live coordinator polls several times a second.
 */
const ABANDONED_MS = 60_000;
const POLL_MS = 20;
const CATCH_UP_MS = 30_000;
const CUT_MS = 4000;
/**
 * The pause after each uploaded object, which gives way to writes. It ends after `quietMs` without writes, or after
 * `maxMs`. Under constant writes, the upload thus sends at most five objects of 4 MiB a second.
 */
const PAUSE = { quietMs: 4, maxMs: 200 };

export class SetCopier {
  readonly #options: SetCopierOptions;
  readonly #copies = new Map<string, Copy>();

  constructor(options: SetCopierOptions) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(backupMethods.copy, async (request) => this.#poll(request)),
      serve(backupMethods.copyEncrypted, async (request) => this.#poll(request)),
      serve(backupMethods.cut, () => this.#cut()),
    ]);
  }

  /**
   * Returns the WAL position at which this replica set's backup can end. It runs on the leader. The position includes
   * every acknowledged write, and every in-sync member has reached it.
   */
  async #cut(): Promise<Cut> {
    const { storage } = this.#options;
    const { store } = storage.copies;
    await storage.read(() => undefined, { consistency: 'acknowledged' });
    const { buckets } = store.usableEngine();
    const bucketRows = bucketStatuses.reduce((sum, status) => sum + buckets.countOf(status), 0);
    const end = await store.drained();
    await this.#until('the followers', CUT_MS, () => storage.copies.inSyncEnd >= end.sequence);
    if (!storage.isWritable || !store.history.has(end)) throw new ClusterError('NO_LEADER');
    const disputed = this.#options.disputed();
    const isEncrypting = this.#options.stores.keys?.wanted !== undefined;
    return {
      end,
      hasData: hasData(store),
      isEncrypting,
      bucketRows,
      ...(disputed && { disputed }),
    };
  }

  #poll(request: CopyRequest): CopyState {
    const copy = this.#copies.get(request.attempt) ?? this.#start(request);
    if (copy.error !== undefined) throw backupFailed(copy.error);
    copy.request = request;
    copy.askedMs = this.#options.clock.monotonicMs();
    return copy.state;
  }

  #start(request: CopyRequest): Copy {
    const { clock, tasks, storage, whyNotInSync, disputed } = this.#options;
    if (!request.mayStart) throw backupFailed('The instance has restarted.');
    storage.copies.store.usableEngine();
    const behind = whyNotInSync();
    if (behind !== undefined) throw backupFailed(behind);
    if (disputed()?.sources.includes(storage.seat.uuid) === false) throw backupFailed(NOT_A_SOURCE);
    const state: CopyState = { state: 'copying', copiedBytes: 0, totalBytes: 0 };
    const copy: Copy = { state, request, askedMs: clock.monotonicMs() };
    this.#copies.set(request.attempt, copy);
    tasks.run('backup copy', async (closing) => {
      const abandoned = new AbortController();
      const copying = this.#copy(copy, AbortSignal.any([closing, abandoned.signal])).catch(
        (error: unknown) => {
          copy.error = messageOf(error);
        },
      );
      while (!closing.aborted && clock.monotonicMs() - copy.askedMs < ABANDONED_MS) {
        await clock.sleep(1000, closing).catch(() => undefined);
      }
      abandoned.abort(new Error('the backup was abandoned'));
      await copying;
      this.#copies.delete(request.attempt);
    });
    return copy;
  }

  async #copy(copy: Copy, signal: AbortSignal): Promise<void> {
    const { storage, stores, clusterUuid, name, clock } = this.#options;
    const { store } = storage.copies;
    const { id, attempt, location, keyId } = copy.request;
    const archive = await Archive.open(stores, location, signal);
    archive.encryptWith(keyId);
    const prefix = `${keys.data(clusterUuid, id)}${storage.replicaSetUuid}-${attempt.slice(0, 8)}/`;
    const snapshot = await storage.copies.snapshotForBackup(signal);
    if (snapshot === undefined) throw backupFailed('The schema or the leader has changed.');
    // Pinning the snapshot also keeps the WAL after it, which is uploaded later.
    using held = new DisposableStack();
    held.use(store.snapshots.pin(snapshot.name));
    copy.state.totalBytes = snapshot.bytes;
    const pause = (): Promise<void> => giveWay({ store, clock, signal }, PAUSE);
    const uploaded = await this.#uploadSnapshot({ archive, prefix, snapshot }, copy.state, pause);
    const { floor, runs, bucketSpace } = this.#readBuckets();
    const buckets = `${prefix}buckets`;
    let bytes = uploaded.bytes + (await archive.write(buckets, { runs }));
    copy.state.state = 'copied';
    while (copy.request.end === undefined) await clock.sleep(POLL_MS, signal);
    const { end } = copy.request;
    await this.#until('the WAL', CATCH_UP_MS, () => store.end.sequence >= end.sequence);
    if (floor.sequence > end.sequence || ![floor, end].every((at) => store.history.has(at))) {
      throw backupFailed('The leader has changed, and rows were taken back.');
    }
    const wal: string[] = [];
    const range = { from: snapshot.start, previous: null, until: end, untilMs: clock.wallMs() };
    for await (const chunk of uploadWal({ archive, store, prefix, ...range })) {
      wal.push(chunk.key);
      bytes += chunk.bytes;
      if (chunk.to.sequence < end.sequence) await pause();
    }
    const part: Part = {
      uuid: storage.replicaSetUuid,
      instance: name,
      snapshot: uploaded.keys,
      snapshotStart: snapshot.start,
      snapshotEnd: snapshot.end.sequence,
      floor: floor.sequence,
      rows: Math.max(0, uploaded.rows - this.#systemRows()),
      ...{ buckets, bucketSpace, wal, end, bytes },
    };
    Object.assign(copy.state, { state: 'complete', part });
  }

  /**
   * Counts the snapshot rows that are not application data: the row that defines each space, and the rows of the
   * runtime's own spaces.
   */
  #systemRows(): number {
    const spaces = this.#options.storage.copies.store.engine.catalog.inOrder();
    return spaces.reduce((sum, { name, size }) => sum + 1 + (isOwnSpace(name) ? size : 0), 0);
  }

  #readBuckets(): { floor: Position; runs: BucketRuns; bucketSpace: number | null } {
    const { store } = this.#options.storage.copies;
    return { floor: store.applied, runs: bucketRunsOf(store), bucketSpace: bucketSpaceOf(store) };
  }

  async #uploadSnapshot(
    { archive, prefix, snapshot }: { archive: Archive; prefix: string; snapshot: SnapshotInfo },
    state: CopyState,
    pause: () => Promise<void>,
  ): Promise<{ keys: string[]; bytes: number; rows: number }> {
    const uploaded = { keys: [] as string[], bytes: 0 };
    let frames: Batch[] = [];
    let size = 0;
    const flush = async (): Promise<void> => {
      const key = `${prefix}${String(uploaded.keys.length).padStart(6, '0')}.snap`;
      uploaded.bytes += await archive.write(key, {}, frames);
      uploaded.keys.push(key);
      state.copiedBytes += size;
      frames = [];
      size = 0;
    };
    const reading = await readSnapshot(this.#options.disk, snapshot.path, {
      onBlock(payload, rowCount) {
        frames.push({ term: 0, firstSequence: 0, rowCount, payload: payload.slice() });
        size += payload.length;
      },
      afterBlock: () => (size >= OBJECT_BYTES ? flush().then(pause) : undefined),
    });
    if (reading.kind === 'faulty') {
      this.#options.storage.copies.fileChecker?.suspect(snapshot.path);
      throw backupFailed(`The snapshot ${snapshot.name} is damaged: ${reading.fault.reason}.`);
    }
    if (frames.length > 0) await flush();
    state.copiedBytes = snapshot.bytes;
    return { ...uploaded, rows: reading.snapshot.rowCount };
  }

  async #until(what: string, limitMs: number, holds: () => boolean): Promise<void> {
    const { clock, tasks } = this.#options;
    const deadlineMs = clock.monotonicMs() + limitMs;
    while (!holds()) {
      if (clock.monotonicMs() > deadlineMs) throw backupFailed(`Timed out waiting for ${what}.`);
      await clock.sleep(POLL_MS, tasks.signal);
    }
  }
}
