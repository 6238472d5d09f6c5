/**
 * Crosses every kind of write with every state of a cluster, and expects the outcomes that `docs/reference/writes.md` lists.
 *
 * One cluster goes through the states in turn. They concern one bucket of the replica set `a`. Calls enter
 * through `b`, which also has the other keys of steps and jobs. Each write is made with a short timeout, to see how it ends
 * while the state lasts, and with a long one, to see whether it waits. Its row must then agree with what it has reported.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import { clusterConfigSchema, topologySchema } from '@tonearm/runtime/internal/contract';
import {
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  type Transaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { Crud } from '../../../cli/src/transfer/crud.ts';
import { Intents } from '../../../runtime/src/functions/steps/intents.ts';
import { ChunkStream } from '../../../runtime/src/sharding/buckets/chunk-stream.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { writableBytes } from '../../../runtime/src/storage/core/memory/allocation/memory-budget.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { readPage } from '../../support/manual/pages.ts';
import { eventually } from '../../support/wait-until.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const BUCKETS = 20;
const BUCKET = BUCKETS - 1;
const MEMORY_BYTES = 256 * 2 ** 20;
const SHORT_MS = 2000;
const LONG_MS = 60_000;
/** Jobs are enqueued before a state begins, and become due after this time. */
const JOB_DELAY_MS = 15_000;
const OLD = 'old';
const NEW = 'new text';
/** No stored row has this size, so it finds no gap in full memory. */
const LARGE = 'large'.repeat(2000);
/** Every mutation returns this, so that its receipt needs more than the gaps that small rows leave. */
const RESULT = 'r'.repeat(3000);

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string', text: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});

/** Stores a text, or deletes the row if the text is null. */
const change = z.object({ id: z.string(), text: z.string().nullable() });
type Change = z.infer<typeof change>;

function apply(tx: Transaction, { id, text }: Change): string {
  if (text === null) tx(notes).delete(id);
  else tx(notes).replace({ id, text });
  return RESULT;
}

const withOther = change.extend({ other: z.string() });
const byId = { input: z.string(), by: (id: string) => id };
const write = mutation({ input: change, by: 'id', run: apply });
const read = query({ ...byId, run: (tx, id) => tx(notes).get(id)?.text ?? null });
const writeLater = mutationJob({ name: 'write-later', input: change, by: 'id', run: apply });
const store = defineRole({
  name: 'store',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: [notes],
  jobs: [writeLater],
  steps: { write, read },
  functions: {
    write,
    read,
    writeInStep: mutation({
      input: withOther,
      by: 'other',
      // The receipt must not fit the gaps that those of the other mutations leave.
      run: (tx, { id, text }) => tx.call(write, { id, text }).repeat(2),
    }),
    writeAfterStep: mutation({
      input: withOther,
      by: 'id',
      run(tx, input) {
        tx.call(read, input.other);
        return apply(tx, input);
      },
    }),
    enqueue: mutation({
      input: withOther,
      by: 'other',
      run: (tx, { id, text }) => tx.enqueue(writeLater, { id, text }, { delayMs: JOB_DELAY_MS }),
    }),
    erase: mutation({ ...byId, run: (tx) => tx.erase([notes]) }),
  },
});

let cluster: SimulatedCluster;
let client: Client;
let keys = 0;

const role = () => client.role<typeof store>('store');

function newKey(isWanted: (bucketId: number) => boolean): string {
  for (;;) {
    const key = `k${keys++}`;
    if (isWanted(bucketIdStrCrc32([key], BUCKETS))) return key;
  }
}

const keyOnA = (): string => newKey((bucketId) => bucketId === BUCKET);
const keyOnB = (): string => newKey((bucketId) => bucketId <= BUCKETS / 2);

type Direction = 'grows' | 'deletes';
type Send = (given: Change, timeoutMs: number) => Promise<unknown>;

interface Kind {
  /** The first is used unless the state asks for another. */
  readonly directions: readonly Direction[];
  /** All of these must have the same outcome. */
  readonly ways: readonly Send[];
  readonly isJob?: true;
}

const BOTH = ['grows', 'deletes'] as const;

const KINDS: Readonly<Record<string, Kind>> = {
  crud: {
    directions: BOTH,
    ways: [
      ({ id, text }, timeoutMs) =>
        text === null
          ? client.space(notes).delete(id, { timeoutMs })
          : client.space(notes).replace({ id, text }, { timeoutMs }),
    ],
  },
  Mutation: { directions: BOTH, ways: [(given, timeoutMs) => role().write(given, { timeoutMs })] },
  'Mutation with a step': {
    directions: BOTH,
    ways: [
      (given, timeoutMs) => role().writeInStep({ ...given, other: keyOnB() }, { timeoutMs }),
      (given, timeoutMs) => role().writeAfterStep({ ...given, other: keyOnB() }, { timeoutMs }),
      // Both keys are on the replica set.
      (given, timeoutMs) =>
        role().writeInStep({ ...given, other: newKey((id) => id === BUCKET + 1) }, { timeoutMs }),
    ],
  },
  'Mutation job': {
    directions: BOTH,
    ways: [(given) => role().enqueue({ ...given, other: keyOnB() })],
    isJob: true,
  },
  'tx.erase': {
    directions: ['deletes'],
    ways: [({ id }, timeoutMs) => role().erase(id, { timeoutMs })],
  },
  Import: { directions: ['grows'], ways: [importRow] },
};

/** Sends a batch as `tonearm import` does, which itself needs real files. */
async function importRow({ id, text }: Change, timeoutMs: number): Promise<void> {
  const authorization = `Basic ${Buffer.from(`admin:${cluster.password}`).toString('base64')}`;
  const crud = new Crud({ url: cluster.url, authorization }, 'default');
  const options = { noreturn: true, timeout: timeoutMs / 1000 };
  const { errors } = await crud.call('replace_many', [notes.name, [[null, id, text]]], options);
  if (errors[0] !== undefined) throw Object.assign(new Error(errors[0].err), errors[0]);
}

type Leave = () => unknown;

interface State {
  readonly direction?: Direction;
  /** Gets the keys that will be written, and resolves with a function that ends the state. */
  enter(ids: readonly string[]): Promise<Leave>;
}

async function storageOfA() {
  return (await cluster.leader('a')).inside?.replicaSet?.storage ?? assert.fail();
}

/** Accounts for memory that nothing uses, because writing that many rows would take seconds. */
async function fillMemory(): Promise<Leave> {
  const { budget } = (await storageOfA()).copies.store.engine.memory;
  const bytes = (writableBytes(MEMORY_BYTES) + MEMORY_BYTES) / 2 - budget.usedBytes;
  budget.add(bytes);
  return () => budget.add(-bytes);
}

const writeAnyRow = (): Promise<unknown> =>
  role().write({ id: keyOnA(), text: OLD }, { timeoutMs: LONG_MS });

/** The first state has the cluster's first erasure, and the last takes the bucket away. */
const STATES: Readonly<Record<string, State>> = {
  'A follower is down': {
    async enter() {
      const leader = await cluster.leader('a');
      const follower = cluster.replicaSet('a').find((one) => one !== leader) ?? assert.fail();
      await follower.kill();
      await writeAnyRow();
      return () => follower.start();
    },
  },
  'Memory is full, and rows grow': { direction: 'grows', enter: fillMemory },
  'Memory is full, and rows are deleted': { direction: 'deletes', enter: fillMemory },
  'The disk is full': {
    async enter() {
      const { volume } = await cluster.leader('a');
      volume.fill(24 * 2 ** 20);
      await eventually('the leader has noticed', () =>
        assert.rejects(writeAnyRow(), { code: 'DISK_FULL' }),
      );
      return () => volume.heal();
    },
  },
  'The cluster is read-only': {
    async enter() {
      await cluster.patchConfig({ 'tonearm.read-only': {} });
      return () => cluster.patchConfig({ 'tonearm.read-only': null });
    },
  },
  'The bucket is locked': {
    async enter() {
      const unsettled = mock.method(Intents.prototype, 'apply', async () => false);
      await role().writeInStep({ id: keyOnA(), text: OLD, other: keyOnB() });
      return () => unsettled.mock.restore();
    },
  },
  'The key was erased': {
    async enter(ids) {
      await Promise.all(ids.map((id) => role().erase(id)));
      return () => undefined;
    },
  },
  'The bucket is moving': {
    async enter() {
      const released = Promise.withResolvers<undefined>();
      const held = mock.method(
        ChunkStream.prototype,
        'send',
        async function (this: ChunkStream, ...chunk: Parameters<ChunkStream['send']>) {
          if ((await storageOfA()).buckets.row(BUCKET)?.status === 'sending')
            await released.promise;
          return send.apply(this, chunk);
        },
      );
      await drainA();
      const { buckets } = await storageOfA();
      await eventually('the bucket is being sent', async () =>
        assert.equal(buckets.row(BUCKET)?.status, 'sending'),
      );
      return () => {
        held.mock.restore();
        released.resolve(undefined);
      };
    },
  },
};

// eslint-disable-next-line @typescript-eslint/unbound-method -- The mock calls it on its own object.
const { send } = ChunkStream.prototype;

async function drainA(): Promise<void> {
  const { sections } = clusterConfigSchema.parse(
    bodyOf(await cluster.request('GET', '/admin/cluster-config?secrets=shown')),
  );
  const topology = topologySchema.parse(sections['topology']);
  Object.values(topology.replicasets).find(({ alias }) => alias === 'a')!.weight = 0;
  await cluster.patchConfig({ topology });
}

const COMMITS = 'Commits';

/** One write to a key of its own. */
class Probe {
  readonly change: Change;
  /** `COMMITS` or the code of the error, once the write has ended. */
  ending: string | undefined;
  readonly #send: Send;

  constructor(way: Send, text: string | null) {
    this.#send = way;
    this.change = { id: keyOnA(), text };
  }

  async send(timeoutMs: number): Promise<void> {
    this.ending = await this.#send(this.change, timeoutMs).then(
      () => COMMITS,
      (error: unknown) => (error as { code?: string }).code ?? String(error),
    );
  }

  async isApplied(): Promise<boolean> {
    const row = await client.space(notes).get(this.change.id);
    return (row?.text ?? null) === this.change.text;
  }
}

interface Trial {
  readonly kind: string;
  readonly short: Probe;
  /** A job has no timeout, so it needs only one probe. */
  readonly long: Probe | undefined;
}

function trialsOf({ direction: wanted }: State): readonly Trial[] {
  return Object.entries(KINDS).flatMap(([kind, { directions, ways, isJob }]) => {
    const direction = directions.find((one) => one === (wanted ?? one));
    if (direction === undefined) return [];
    const longer = wanted === undefined ? NEW : LARGE;
    const text = direction === 'grows' ? longer : null;
    return ways.map((way) => ({
      kind,
      short: new Probe(way, text),
      long: isJob ? undefined : new Probe(way, text),
    }));
  });
}

/** Returns the outcomes of each kind of write. */
async function play(state: State): Promise<ReadonlyMap<string, readonly string[]>> {
  const trials = trialsOf(state);
  const jobs = trials.flatMap(({ short, long }) => (long === undefined ? short : []));
  const calls = trials.filter(({ long }) => long !== undefined);
  const ids = trials.flatMap(({ short, long }) =>
    [short, long].flatMap((one) => one?.change.id ?? []),
  );
  await Promise.all(ids.map((id) => role().write({ id, text: OLD })));
  const dueMs = Date.now() + JOB_DELAY_MS;
  await Promise.all(jobs.map((job) => job.send(LONG_MS)));
  const leave = await state.enter(ids);
  assert.ok(Date.now() < dueMs, 'The state must begin before the jobs are due.');

  await Promise.all(calls.map(({ short }) => short.send(SHORT_MS)));
  await sleep(Math.max(0, dueMs - Date.now()));
  const waiting = Promise.all(calls.map(async ({ long }) => long?.send(LONG_MS)));
  await sleep(SHORT_MS);
  const isDone = await Promise.all(jobs.map((job) => job.isApplied()));
  const early = new Map(calls.map(({ long }) => [long, long?.ending]));
  await leave();
  await waiting;
  await cluster.waitUntilHealthy();
  await eventually('writes work again', () => assert.doesNotReject(writeAnyRow()));

  const outcomes = new Map<string, string[]>();
  for (const { kind, short, long } of trials) {
    for (const probe of [short, long ?? short]) {
      await eventually(`the row of ${kind} agrees with ${probe.ending}`, async () =>
        assert.equal(await probe.isApplied(), probe.ending === COMMITS),
      );
    }
    const outcome =
      long === undefined
        ? outcomeOfJob(isDone[jobs.indexOf(short)] === true)
        : outcomeOfCall(short.ending, early.get(long), long.ending);
    outcomes.set(kind, [...(outcomes.get(kind) ?? []), outcome]);
  }
  return outcomes;
}

function outcomeOfJob(isDoneMeanwhile: boolean): string {
  return isDoneMeanwhile ? COMMITS : 'Waits';
}

function outcomeOfCall(short?: string, longMeanwhile?: string, long?: string): string {
  if (longMeanwhile === undefined && long === COMMITS) return `Waits, or ${short}`;
  return short === longMeanwhile ? String(short) : `${short}, or ${long} with more time`;
}

/** Returns the cells of the manual's table, without links and code marks. */
function readTable(): readonly (readonly string[])[] {
  const lines = readPage('docs/reference/writes.md').text.match(/^\| .*/gm) ?? [];
  const plain = lines.map((line) => line.replaceAll(/\]\(.*?\)|[[`]/g, ''));
  return plain.map((line) => line.slice(2, -2).split(' | '));
}

describeSimulated('a write', () => {
  const [[, ...kinds] = [], ...rows] = readTable();

  before(async () => {
    const application = { roles: [store], options: { memtx_memory: MEMORY_BYTES } };
    cluster = await startCluster(application, {
      replicaSets: [
        { name: 'b', roles: ['store', 'failover-coordinator'] },
        { name: 'a', roles: ['store'], instances: 2 },
      ],
      bucketCount: BUCKETS,
    });
    const addresses = `localhost:${cluster.main.port}`;
    client = await connect({ addresses, password: cluster.password, timeoutMs: LONG_MS });
    assert.ok((await storageOfA()).buckets.isWritable(BUCKET), 'The bucket is on a.');
  });
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  it('has a cell in the manual for every kind and state', () => {
    assert.deepEqual(kinds, Object.keys(KINDS));
    assert.deepEqual(
      rows.map(([state]) => state),
      Object.keys(STATES),
    );
  });

  for (const [state = '', ...cells] of rows) {
    describe(state, () => {
      let outcomes: Awaited<ReturnType<typeof play>>;
      before(async () => {
        outcomes = await play(STATES[state] ?? assert.fail(`There is no state "${state}".`));
      });
      for (const [at, kind] of kinds.entries()) {
        it(`${kind}: ${cells[at]}`, () => {
          const ways = KINDS[kind]?.ways ?? [];
          assert.deepEqual(
            outcomes.get(kind) ?? ways.map(() => '–'),
            ways.map(() => cells[at]),
          );
        });
      }
    });
  }
});
