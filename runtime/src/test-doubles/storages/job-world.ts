/** Runs jobs and streams on two replica sets in one process, on a simulated clock. Each set is its rows and its leader. */

import type { Sections } from '../../contract/cluster-config.ts';
import type { BucketStatus } from '../../contract/sharding.ts';
import { completeWith } from '../../foundation/async/completion.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { bucketOfCallKey, callKeyOf } from '../../functions/core/call-key.ts';
import { encodeValue } from '../../functions/core/function-values.ts';
import {
  type MutationRequest,
  type Outcome,
  openOutcome,
  storageName,
} from '../../functions/core/messages.ts';
import {
  FunctionStorage,
  type FunctionStorageOptions,
} from '../../functions/storage/function-storage.ts';
import { STORAGE_ROLE } from '../../jobs/core/messages.ts';
import { nextCronTime } from '../../jobs/cron.ts';
import { Isolation } from '../../jobs/isolation.ts';
import { JobCalls } from '../../jobs/job-calls.ts';
import { JobCatalog } from '../../jobs/job-catalog.ts';
import { JobService } from '../../jobs/job-service.ts';
import type { WorkHost } from '../../jobs/work-host.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { AnyRole, RoleDefinition } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { BucketLocks } from '../../sharding/locks/bucket-locks.ts';
import { createSpaceIn, openSpace } from '../../sharding/spaces/space-access.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import { lockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import { TermHistory } from '../../storage/wal/core/term-history.ts';
import { StreamService } from '../../streams/stream-service.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { wireCopy } from '../simulated/wire-copy.ts';
import { EngineStorage } from './engine-storage.ts';
import { setUuidOf } from './written-archive.ts';

export const BUCKETS = 8;
export const SET_UUIDS = [setUuidOf('a'), setUuidOf('b')] as const;

type LeaderStorage = ReturnType<FunctionStorageOptions['storage']>;

/** A leader for one term. It knows nothing but the rows. */
class Leader {
  readonly functions: FunctionStorage;
  readonly jobs: JobService;
  readonly streams: StreamService;
  readonly context: RoleContext;
  readonly storage: LeaderStorage;
  /** Whether its process goes on after the term, as in a switchover. */
  hasSurvived = false;
  readonly #ended = new AbortController();
  readonly #stopped = new AbortController();

  constructor(world: JobWorld, set: JobSet) {
    const { role } = set;
    const { clock, random } = world;
    const { signal } = this.#ended;
    const definitions = new Map([[role.name, role]]);
    const space: RoleContext['space'] = (name) => openSpace(this.storage, name);
    const context = { logger: silentLogger, signal: this.#stopped.signal, space } as RoleContext;
    const roles = {
      definitions,
      appliedAsLeader: true,
      isEnabled: () => true,
      contextOf: () => context,
    };
    this.context = context;
    this.storage = this.#storageOf(set);
    const { buckets } = this.storage;
    const locks = new BucketLocks({ clock, table: () => buckets.locks });
    const host: WorkHost = {
      ...{ clock, random, logger: silentLogger, roles: () => roles, signal: () => context.signal },
      handlerLimits: () => undefined,
      isolation: new Isolation(clock),
      capabilities: { has: () => world.isUpgraded },
      sections: () => world.sections,
      storage: () => this.storage,
      locks: () => locks,
      group: () => 'default',
      replicaSetUuid: () => SET_UUIDS[world.sets[0] === set ? 0 : 1],
      acknowledged: () => set.history.end,
      terms: () => set.history.runs,
      lossyTerm: () => set.lossyTerm,
    };
    this.functions = new FunctionStorage({
      ...{ clock, storage: () => this.storage, roles: () => [role], jobs: () => this.jobs.storage },
      limits: { bytes: 1e8, idempotencyKeyTtlMs: 1000 },
    });
    const call = async (sent: BucketCall): Promise<unknown> => {
      if (signal.aborted && !this.hasSurvived) throw new ClusterError('NO_LEADER');
      return world.network(sent, () => world.receive(sent));
    };
    this.jobs = new JobService({
      ...{ host, nextCronTime, functions: this.functions },
      catalog: new JobCatalog(host, {
        groupOf: host.group,
        groupsOf: () => [host.group()],
        bucketCount: () => BUCKETS,
      }),
      calls: new JobCalls({ clock, call, callHere: () => undefined }),
    });
    this.streams = new StreamService(
      host,
      async () => undefined,
      async (name, lease) => {
        if (!this.hasSurvived || set.leader === this) throw new ClusterError('NO_LEADER');
        return set.leader.streams.trials.giveBack(name, lease);
      },
    );
  }

  async start(): Promise<void> {
    await this.jobs.storage.prepare();
    await this.streams.storage.prepare();
    await this.functions.prepare(true);
    const { signal } = this.#ended;
    const loops = [this.jobs.runner, this.jobs.survey, this.streams.consumers];
    for (const loop of loops.map((one) => one.run(signal))) {
      void loop.catch((error: unknown) => {
        if (!signal.aborted) throw error;
      });
    }
  }

  wake(): void {
    this.jobs.awaited.recheck();
    this.jobs.storage.changes.notify();
    this.streams.storage.changes.notify();
  }

  kill(): void {
    this.#ended.abort(new Error('the leader has died'));
    if (!this.hasSurvived) this.#stopped.abort(this.#ended.signal.reason);
  }

  #storageOf(set: JobSet): LeaderStorage {
    const { rows } = set;
    const { signal } = this.#ended;
    const write: BucketStorage['write'] = async (work) => {
      if (signal.aborted) throw new ClusterError('NO_LEADER');
      const before = rows.writes;
      const written = rows.write(work);
      set.flush();
      if (rows.writes > before) this.wake();
      return written;
    };
    return {
      get isWritable() {
        return !signal.aborted;
      },
      buckets: rows.buckets,
      makeReady: () => rows.makeReady(),
      read: (work) => rows.read(work),
      write,
      startRead: (work, options, done) => rows.startRead(work, options, done),
      startWrite: (work, _options, done) => completeWith(write(work), done),
    };
  }
}

class JobSet {
  rows: EngineStorage;
  leader: Leader;
  role: RoleDefinition;
  /** One batch for each transaction, with the time of its commit. */
  readonly wal: (Batch & { readonly atMs: number })[] = [];
  history = new TermHistory();
  lossyTerm = 0;
  readonly #world: JobWorld;
  #term = 1;

  constructor(world: JobWorld, role: AnyRole, memoryBytes: number | undefined) {
    this.#world = world;
    this.role = role;
    this.rows = new EngineStorage(memoryBytes, undefined, () => world.clock.wallMs());
    this.leader = new Leader(world, this);
  }

  write<T>(work: (rows: MemoryTransaction) => T): Promise<T> {
    return this.leader.storage.write(work);
  }

  /** Kills the leader, and starts one on a copy that was built from the WAL, optionally with other code. */
  async failOver(role: AnyRole = this.role as AnyRole): Promise<void> {
    this.leader.kill();
    this.role = role;
    this.flush();
    this.rows = new EngineStorage(undefined, undefined, () => this.#world.clock.wallMs());
    for (const { payload } of this.wal) this.rows.replay(payload);
    this.beginTerm();
    this.leader = new Leader(this.#world, this);
    await this.leader.start();
  }

  /** Like `failOver`, but the former leader keeps its roles, and can still call the new one. */
  switchOver(): Promise<void> {
    this.leader.hasSurvived = true;
    return this.failOver();
  }

  /** Like `failOver`, but the new leader has only the first `batches` of the WAL, as after a forced promotion. */
  async failOverWithLoss(batches: number): Promise<void> {
    this.flush();
    this.wal.length = batches;
    this.history = new TermHistory();
    for (const { term, firstSequence, rowCount } of this.wal)
      this.history.extend(term, firstSequence + rowCount - 1);
    this.lossyTerm = this.#term + 1;
    await this.failOver();
  }

  beginTerm(): void {
    this.#term += 1;
    this.rows.engine.rows.row({ kind: 'begin-term', leader: '' });
    this.flush();
  }

  /** Appends the pending rows to the WAL. */
  flush(): void {
    const { payload, rowCount } = this.rows.engine.rows.take();
    if (rowCount === 0) return;
    const { sequence } = this.history.end;
    const atMs = this.#world.clock.wallMs();
    this.wal.push({ term: this.#term, firstSequence: sequence + 1, rowCount, payload, atMs });
    this.history.extend(this.#term, sequence + rowCount);
  }
}

export class JobWorld implements Disposable {
  readonly clock = new SimulatedClock({ isAlone: true });
  readonly random: SeededRandom;
  readonly sets: readonly [JobSet, JobSet];
  sections: Sections = {};
  /** Whether every instance has every capability. */
  isUpgraded = true;
  /** Carries a call between leaders. A test replaces it to lose, delay or repeat calls. */
  network = (_call: BucketCall, deliver: () => Promise<unknown>): Promise<unknown> => deliver();

  constructor(
    role: AnyRole,
    { seed = 1, memoryBytes }: { seed?: number; memoryBytes?: number } = {},
  ) {
    this.random = new SeededRandom(seed);
    this.sets = [new JobSet(this, role, memoryBytes), new JobSet(this, role, memoryBytes)];
  }

  /** The first set gets the odd buckets, and the second the even ones. */
  async start(): Promise<this> {
    for (const [at, set] of this.sets.entries()) {
      await set.write((rows) => {
        createSpaceIn(rows, { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes });
        for (let id = at + 1; id <= BUCKETS; id += 2) setStatus(rows, id, 'active');
        for (const space of set.role.spaces ?? []) createSpaceIn(rows, space);
      });
      await set.leader.start();
    }
    return this;
  }

  ownerOf(bucketId: number): JobSet {
    return this.sets[this.sets[0].rows.buckets.isReadable(bucketId) ? 0 : 1];
  }

  async mutate(name: string, input: unknown): Promise<unknown> {
    return decode(openOutcome(await this.outcomeOf(name, input)));
  }

  /** `more` replaces fields of the router's request. */
  async outcomeOf(name: string, input: unknown, more?: Partial<MutationRequest>): Promise<Outcome> {
    const { role } = this.sets[0];
    const key = callKeyOf(role.functions?.[name]?.by?.(input), name);
    const bucketId = bucketOfCallKey(key, BUCKETS);
    const request = {
      ...{
        key,
        bucketId,
        input: encodeValue(input, 'input'),
        user: 'test',
        id: this.random.uuid(),
      },
      ...{ isIdempotencyKey: false, isRepeat: false, deadline: this.clock.wallMs(), waitMs: 1000 },
      ...more,
    };
    const fn = storageName('mutation', name);
    return (await this.receive({ bucketId, role: role.name, fn, args: [request] })) as Outcome;
  }

  /** Runs a call on the current leader of its bucket. */
  async receive(call: Pick<BucketCall, 'bucketId' | 'role' | 'fn' | 'args'>): Promise<unknown> {
    const { leader, role: own, rows } = this.ownerOf(call.bucketId);
    if (!rows.buckets.isWritable(call.bucketId)) throw new ClusterError('BUCKET_MOVING');
    if (rows.buckets.locks.has(call.bucketId)) throw lockRefusal(call.bucketId);
    const role = call.role === STORAGE_ROLE ? { name: STORAGE_ROLE } : own;
    const entry = leader.functions.entryOf(role, call.fn) ?? leader.jobs.entryOf(role, call.fn);
    return wireCopy(await entry?.(leader.context, ...(wireCopy(call.args) as never[])));
  }

  /** Moves a bucket to the other set with the engine's own operations. It is read-only until `during` has resolved. */
  async move(id: number, during: () => Promise<unknown> = async () => undefined): Promise<void> {
    const from = this.ownerOf(id);
    const to = this.sets[from === this.sets[0] ? 1 : 0];
    const generation = (from.rows.buckets.row(id)?.generation ?? 0) + 1;
    await from.write((rows) => setStatus(rows, id, 'sending', generation));
    await during();
    const all = { bytes: Number.POSITIVE_INFINITY, rows: Number.POSITIVE_INFINITY };
    const { parts } = await from.rows.read(({ moving }) => moving.take([id], undefined, all));
    try {
      await to.write((rows) => {
        setStatus(rows, id, 'receiving', generation);
        rows.moving.receive(parts);
        setStatus(rows, id, 'received', generation);
      });
    } catch (error) {
      await from.write((rows) => setStatus(rows, id, 'active', generation));
      throw error;
    }
    await from.write((rows) => {
      rows.moving.collect(id, Number.POSITIVE_INFINITY);
      setStatus(rows, id, 'gone', generation);
    });
    await to.write((rows) => setStatus(rows, id, 'active', generation));
  }

  /** Applies a change of the config. */
  wake(): void {
    for (const { leader } of this.sets) leader.wake();
  }

  async select(space: string): Promise<(readonly unknown[])[]> {
    const parts = this.sets.map(({ rows }) => rows.read((reader) => reader.select(space, [])));
    return (await Promise.all(parts)).flat();
  }

  [Symbol.dispose](): void {
    for (const { leader } of this.sets) leader.kill();
  }
}

function setStatus(
  rows: MemoryTransaction,
  id: number,
  status: BucketStatus,
  generation = 1,
): void {
  rows.replace(BUCKET_SPACE, [id, status, generation, null, null]);
}
