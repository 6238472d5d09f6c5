/** An IPROTO server on the memory engine, with sharded spaces, for comparing runs with requests executed one by one. */
import { Grants } from '../../auth/core/grants.ts';
import type { BucketStatus } from '../../contract/sharding.ts';
import type { BusyKeys } from '../../crud/top/busy-keys.ts';
import { CrudKeys } from '../../crud/top/crud-keys.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { PeerConnection } from '../../net/connections/peer-connection.ts';
import {
  type AwaitedRow,
  inOwnWal,
  NO_WAIT,
  onInSyncMembers,
} from '../../net/core/iproto/awaited-row.ts';
import { RequestStorage, type RowAccess } from '../../replication/access/request-storage.ts';
import type { IprotoLimits } from '../../server/iproto/iproto-context.ts';
import { IprotoServer, type IprotoServerOptions } from '../../server/iproto/iproto-server.ts';
import type { SessionUser } from '../../server/iproto/iproto-users.ts';
import { servedBy } from '../../server/iproto/procedures.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import {
  spacesOfStream,
  streamSpace,
  streamTuple,
} from '../../storage/core/capture/stream-spaces.ts';
import type { Transaction } from '../../storage/core/engine.ts';
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { IndexOptions } from '../../storage/core/spaces/space-definition.ts';
import type { HeldReplies, IprotoStorage } from '../../storage/iproto-storage.ts';
import { NewestRows } from '../../storage/newest-rows.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { failureLog } from '../failure-log.ts';
import { transact } from '../reference-engine/random-steps.ts';
import { type MemoryConnection, MemoryListener } from '../simulated/memory-listener.ts';

export const FIRST_SPACE = 512;
export const BUCKETS = 4;

/** The primary keys are hashed, not hashed, and collated. Index 2 is unique, and index 3 is not. */
export const runSpaces = [
  { name: 'hashed', id: { type: 'string' }, code: { type: 'unsigned', isNullable: true } },
  { name: 'sorted', id: { type: 'number' }, code: { type: 'unsigned' }, isLocal: true },
  { name: 'collated', id: { type: 'string', collation: 'unicode_ci' }, code: { type: 'unsigned' } },
] as const;

export function createRunSpaces(transaction: Transaction): void {
  for (const space of runSpaces) {
    const { name, id, code } = space;
    const format = [
      { name: 'id', ...id },
      { name: 'bucket_id', type: 'unsigned' },
      { name: 'code', ...code },
      { name: 'group', type: 'unsigned' },
      { name: 'rest', type: 'any', isNullable: true },
    ] as const;
    transaction.createSpace(name, { format, ...('isLocal' in space && { ack: 'local' }) });
    const indexes: readonly IndexOptions[] = [
      { name: 'primary', parts: ['id'] },
      { name: 'bucket_id', parts: ['bucket_id'], unique: false },
      { name: 'code', parts: ['code'], ...(name === 'collated' && { type: 'hash' }) },
      { name: 'group', parts: ['group', 'bucket_id'], unique: false },
    ];
    for (const index of indexes) transaction.createIndex(name, index);
  }
}

interface RunWorldOptions {
  readonly hasRuns: boolean;
  readonly memoryBytes?: number | undefined;
  readonly limits?: Partial<IprotoLimits> | undefined;
  /** The limit of a change stream that captures the first space. Default: there is no such stream. */
  readonly streamBytes?: number | undefined;
}

export class RunWorld implements RowAccess {
  readonly isReadable = true;
  role: 'leader' | 'follower' | 'lease expired' = 'leader';
  isDiskFull = false;
  isClusterReadOnly = false;
  leaderLink: PeerConnection | undefined;
  sequence = 0;
  readonly user = {
    ...{ name: 'user', isPeer: false, mayCall: false, isAnonymous: false },
    grants: new Grants({ read: ['*'], write: ['*'] }),
  };
  /** What `BusyKeys` would have been told. */
  readonly sampledKeys: unknown[] = [];
  readonly server: IprotoServer;
  readonly connection: MemoryConnection;
  readonly #engine: MemoryEngine;
  readonly #newest = new NewestRows();
  #held: HeldReplies | undefined;
  #acknowledged = 0;

  constructor({ hasRuns, memoryBytes, limits = {}, streamBytes }: RunWorldOptions) {
    const isClusterReadOnly = (): boolean => this.isClusterReadOnly;
    this.#engine = new MemoryEngine({ memoryBytes, isClusterReadOnly });
    transact(this.#engine, (transaction) => {
      createRunSpaces(transaction);
      createOwnSpaces(transaction, streamBytes);
    });
    for (let id = 1; id <= BUCKETS; id++) this.setBucket(id, 'active');
    const storage = new RequestStorage(this);
    if (!hasRuns) Object.assign(storage, { runs: undefined });
    let calls = 0;
    const busy: Pick<BusyKeys, 'isDue' | 'record'> = {
      isDue: () => ++calls % 3 === 0,
      record: (key, source) => this.sampledKeys.push([key, source]),
    };
    const crudKeys = new CrudKeys(busy as BusyKeys, () => this.#engine);
    const served = serve(storage, this.user, {
      limits,
      crudKeys,
      leaderLink: () => this.leaderLink,
    });
    this.server = served.server;
    this.connection = served.connection;
  }

  get isWritable(): boolean {
    return this.role === 'leader';
  }

  engine(): MemoryEngine {
    return this.#engine;
  }

  readable(): MemoryEngine {
    return this.role === 'follower' ? this.#engine : this.writable();
  }

  writable(): MemoryEngine {
    if (!this.isWritable) throw new ClusterError('NO_LEADER');
    return this.#engine;
  }

  requireDiskRoom(): void {
    if (this.isDiskFull) throw new ClusterError('DISK_FULL');
  }

  committed(rowCount: number, spaces: Iterable<number>): number {
    this.sequence += rowCount;
    this.#engine.rows.endTransaction();
    this.#newest.note(spaces, this.sequence, this.#engine.schemaVersion);
    return this.sequence;
  }

  unacknowledged(space: number): AwaitedRow {
    const sequence = this.#newest.of(space);
    if (sequence <= this.#acknowledged) return NO_WAIT;
    const isLocal = this.#engine.catalog.findId(space)?.isLocal === true;
    return isLocal ? inOwnWal(sequence) : onInSyncMembers(sequence);
  }

  hold(held: HeldReplies): () => void {
    this.#held = held;
    return () => undefined;
  }

  /** Logs all WAL rows, and acknowledges those up to `upTo`, which must be the end of a batch. */
  acknowledge(upTo = this.sequence): void {
    this.#acknowledged = Math.max(this.#acknowledged, upTo);
    this.#held?.settle(this.#acknowledged, this.sequence);
  }

  loseLease(): void {
    this.role = 'lease expired';
    this.#held?.fail(this.sequence, 'The leader has lost its lease.');
  }

  setBucket(id: number, status: BucketStatus): void {
    const { isClusterReadOnly } = this;
    this.isClusterReadOnly = false;
    transact(this.#engine, (all) => all.replace(BUCKET_SPACE, [id, status, 1, null, null]));
    this.isClusterReadOnly = isClusterReadOnly;
  }
}

/** Starts a server whose connections run as `user`, and connects to it. */
export function serve(
  storage: IprotoStorage,
  user: SessionUser,
  options: Partial<IprotoServerOptions> = {},
): { readonly server: IprotoServer; readonly connection: MemoryConnection } {
  const listener = new MemoryListener();
  const server = new IprotoServer({
    ...{ storage, listener, failures: failureLog(), logger: silentLogger },
    clock: new SimulatedClock(),
    procedureOf: servedBy(async () => undefined),
    users: {
      guest: user,
      confirm: () => undefined,
      authenticate: () => undefined,
      failed: () => undefined,
    },
    instance: { uuid: 'the-instance', replicaSetUuid: 'the-set', id: 1 },
    ...options,
  });
  // A listener in memory accepts connections as soon as it is asked to listen.
  void server.listen();
  return { server, connection: listener.connect() };
}

function createOwnSpaces(transaction: Transaction, streamBytes: number | undefined): void {
  const stream = {
    ...{ name: 'changes', spaces: [runSpaces[0].name], limitBytes: streamBytes ?? 0 },
    ...({ whenFull: 'reject', startsWithRows: false } as const),
  };
  const buckets = { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes };
  for (const { name, format, indexes } of [buckets, streamSpace, ...spacesOfStream(stream)]) {
    transaction.createSpace(name, { format });
    for (const index of indexes) transaction.createIndex(name, index);
  }
  if (streamBytes !== undefined) transaction.insert(streamSpace.name, streamTuple(stream));
}
