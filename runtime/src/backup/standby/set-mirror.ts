/**
 * Applies the archived WAL of one of the source's replica sets on the leader of a standby's replica set.
 *
 * The leader writes the source's rows into its own WAL, in its own term. So followers, snapshots and failover work as in
 * any cluster. Nothing else writes there, which keeps the ids of spaces equal to the source's.
 */
import { topologyOf } from '../../config/core/read-sections.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import { type FollowedSet, standbyOf } from '../../contract/recovery/site.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import type { TaskRegistry } from '../../foundation/async/task-registry.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { type PeerRequest, type PeerResult, serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import { type Row, RowCodec } from '../../storage/core/rows.ts';
import { type Batch, lastSequence } from '../../storage/wal/core/log-format.ts';
import { bucketChangesOf, fromRuns } from '../core/bucket-changes.ts';
import { backupDamaged, messageOf } from '../core/failure.ts';
import { chunkHeaderSchema, chunksOf } from '../core/layout.ts';
import { backupSettingsOf } from '../core/saved-config.ts';
import { continues } from '../core/wal-chain.ts';
import type { Stores } from '../object-store.ts';
import { standbyMethods } from '../peer-methods.ts';
import { bucketRunsOf, bucketSpaceOf } from '../upload-wal.ts';
import {
  clearingRows,
  isBlank,
  ownPeerRows,
  type Progress,
  progressRows,
  readProgress,
  requireKnownRows,
  STANDBY_SPACE,
} from './core/mirror-rows.ts';
import { openSource } from './open-source.ts';

export interface SetMirrorOptions {
  readonly storage: StorageService;
  readonly clock: Clock;
  readonly stores: Stores;
  readonly tasks: TaskRegistry;
  readonly config: () => ClusterConfig;
}

type StateRequest = PeerRequest<typeof standbyMethods.state>;
type ApplyRequest = PeerRequest<typeof standbyMethods.apply>;

/** The size of the rows that are applied without a pause. It takes a few milliseconds. */
const BATCH_BYTES = 128 * 1024;
/** A call returns after this long with what it has applied, so that a large backlog does not make it time out. */
const CALL_MS = 3000;

export class SetMirror {
  readonly #options: SetMirrorOptions;
  readonly #work = new Exclusive();
  readonly #codec = new RowCodec();
  /** The chunk that was read last. A bucket transfer makes the standby apply one chunk in many steps. */
  #chunk: { readonly key: string; readonly frames: readonly Batch[] } | undefined;

  constructor(options: SetMirrorOptions) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(standbyMethods.state, (request) => this.#state(request)),
      serve(standbyMethods.apply, (request) => this.#work.run(() => this.#apply(request))),
    ]);
  }

  /** The time before which this leader has every write of its source's set, or undefined if it follows none. */
  get untilMs(): number | undefined {
    const { storage } = this.#options;
    const followed = storage.isWritable ? this.#followed() : undefined;
    if (followed === undefined || !storage.copies.store.isUsable) return undefined;
    const stored = this.#look(readProgress);
    if (stored?.of === followed.of) return stored.untilMs;
    return followed.set.since_ms;
  }

  /** Empties a replica set that the source no longer has, so that it can be removed, or can follow another. */
  async clearIfUnused(): Promise<void> {
    const { storage, config } = this.#options;
    await this.#work.run(async () => {
      const standby = standbyOf(config().sections);
      const name = this.#ownName;
      if (standby === undefined || standby.without_volume.includes(name)) return;
      if (!storage.isWritable || standby.sets.some((set) => set.name === name)) return;
      const rows = this.#look((reader) => this.#clearing(reader));
      if (rows.length > 0) await storage.transactions.replay(() => [this.#codec.encode(rows)]);
    });
  }

  get #ownName(): string {
    const { config, storage } = this.#options;
    return topologyOf(config()).replicasets[storage.replicaSetUuid]?.alias ?? '';
  }

  #followed(): { readonly of: string; readonly set: FollowedSet } | undefined {
    const standby = standbyOf(this.#options.config().sections);
    const name = this.#ownName;
    if (standby === undefined || standby.without_volume.includes(name)) return undefined;
    const set = standby.sets.find((one) => one.name === name);
    return set && { of: `${standby.id} ${set.uuid}`, set };
  }

  #look<T>(work: (reader: Reader) => T): T {
    const view = this.#options.storage.copies.store.usableEngine().begin();
    try {
      return work(view);
    } finally {
      view.rollback();
    }
  }

  /** Returns how far the source's set has been applied. `isNew` means that nothing has been stored about it yet. */
  #progress(reader: Reader, of: string): Progress & { isNew: boolean; mustClear: boolean } {
    const followed = this.#followed();
    if (followed?.of !== of) {
      const message = `Replica set ${this.#ownName} has another config than the instance that leads the standby.`;
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    const stored = readProgress(reader);
    if (stored?.of === of) return { ...stored, isNew: false, mustClear: false };
    const { start: position, since_ms: untilMs, has_data: hasData } = followed.set;
    if (hasData && isBlank(reader))
      throw backupDamaged(`Replica set ${this.#ownName} has lost its copy of the source's data.`);
    return { of, position, untilMs, isNew: true, mustClear: !hasData };
  }

  #clearing(reader: Reader): Row[] {
    if (this.#options.storage.buckets.cover.count === 0) return clearingRows(reader);
    throw backupDamaged(
      `Replica set ${this.#ownName} has buckets that the source's does not have.`,
    );
  }

  #state({ of, known }: StateRequest): Promise<PeerResult<typeof standbyMethods.state>> {
    const { storage } = this.#options;
    const { store } = storage.copies;
    const read = (reader: Reader): PeerResult<typeof standbyMethods.state> => {
      const own = { end: store.applied, hasData: !isBlank(reader) };
      if (of === null) return { ...own, progress: null, runs: null };
      const { position, untilMs, isNew, mustClear } = this.#progress(reader, of);
      const progress = { position, untilMs, isNew };
      if (known === position.sequence) return { ...own, progress, runs: null };
      return { ...own, progress, runs: mustClear ? [] : bucketRunsOf(store) };
    };
    return storage.read(read, { consistency: 'acknowledged' });
  }

  async #apply(request: ApplyRequest): Promise<PeerResult<typeof standbyMethods.apply>> {
    const { clock, storage } = this.#options;
    const { of, until, untilMs } = request;
    const deadlineMs = clock.monotonicMs() + CALL_MS;
    const read = (): Promise<Progress & { readonly isNew: boolean }> =>
      storage.read((reader) => this.#progress(reader, of), { consistency: 'acknowledged' });
    let progress = await read();
    while (progress.position.sequence < until && clock.monotonicMs() < deadlineMs) {
      const batches = await storage.builds.readyForReplay(
        await this.#nextBatches(request, progress),
      );
      if (batches.length > 0) await this.#write(request, progress, batches);
      progress = await read();
    }
    const isThere = progress.position.sequence >= until;
    if (isThere && (progress.isNew || progress.untilMs < untilMs))
      await this.#write(request, progress, []);
    return { sequence: progress.position.sequence };
  }

  async #nextBatches({ chunks, until }: ApplyRequest, { position }: Progress): Promise<Batch[]> {
    const chunk = chunksOf(chunks).find((one) => continues(one, position));
    const frames = chunk === undefined ? [] : await this.#framesOf(chunk.key);
    const batches: Batch[] = [];
    let bytes = 0;
    for (const batch of frames.filter((one) => lastSequence(one) > position.sequence)) {
      if (lastSequence(batch) > until || bytes >= BATCH_BYTES) break;
      batches.push(batch);
      bytes += batch.payload.length;
    }
    if (batches[0]?.firstSequence === position.sequence + 1) return batches;
    throw backupDamaged(
      `The archive does not continue the WAL of ${this.#ownName} after row ${position.sequence}.`,
    );
  }

  async #framesOf(key: string): Promise<readonly Batch[]> {
    if (this.#chunk?.key === key) return this.#chunk.frames;
    const { stores, config, tasks } = this.#options;
    const location = backupSettingsOf(config().sections)?.location;
    if (location === undefined) throw new ClusterError('CONFIG_MISSING');
    const archive = await openSource(stores, location, config().sections, tasks.signal);
    const { frames } = await archive.read(key, chunkHeaderSchema);
    try {
      for (const { payload } of frames) requireKnownRows(payload);
    } catch (error) {
      throw backupDamaged(`${archive.nameOf(key)} needs a later release: ${messageOf(error)}.`);
    }
    this.#chunk = { key, frames };
    return frames;
  }

  /** Applies the batches, which follow `from`, together with the new position. It awaits nothing before it writes. */
  async #write(request: ApplyRequest, from: Progress, batches: readonly Batch[]): Promise<void> {
    const now = this.#look((reader) => this.#progress(reader, request.of));
    if (now.position.sequence !== from.position.sequence) return;
    const cleared = now.mustClear ? this.#look((reader) => this.#clearing(reader)) : [];
    const last = batches.at(-1);
    const position = last ? { term: last.term, sequence: lastSequence(last) } : now.position;
    const untilMs = Math.max(now.untilMs, position.sequence >= request.until ? request.untilMs : 0);
    const encode = (rows: readonly Row[]): Uint8Array => this.#codec.encode(rows);
    const renamed = (): Row[] => this.#ownPeers(batches, now.isNew);
    await this.#options.storage.transactions.replay(function* ({ catalog }: MemoryEngine) {
      yield encode(cleared);
      for (const { payload } of batches) yield payload;
      yield encode(renamed());
      const hasSpace = catalog.find(STANDBY_SPACE) !== undefined;
      yield encode(progressRows({ of: now.of, position, untilMs }, hasSpace));
    });
  }

  /** Covers the buckets that the batches have changed. The first write also covers those of the first copy's open transfers. */
  #ownPeers(batches: readonly Batch[], isFirst: boolean): Row[] {
    const { storage, config } = this.#options;
    const { buckets } = storage;
    const space = bucketSpaceOf(storage.copies.store);
    const ids = new Set(isFirst ? [...buckets.idsOf('sending'), ...buckets.hiddenIds()] : []);
    for (const [, , runs] of bucketChangesOf(batches, space))
      for (const [id] of fromRuns(runs)) ids.add(id);
    if (space === null || ids.size === 0) return [];
    const own = Object.entries(topologyOf(config()).replicasets);
    const pairs = (standbyOf(config().sections)?.sets ?? []).flatMap(({ uuid, name }) =>
      own.filter(([, { alias }]) => alias === name).map(([ownUuid]) => [uuid, ownUuid] as const),
    );
    const rows = [...ids].flatMap((id) => buckets.row(id) ?? []);
    return ownPeerRows(rows, space, new Map(pairs));
  }
}
