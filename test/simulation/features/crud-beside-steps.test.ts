/** Tests that crud keeps its fast path in a vshard group with steps, and that its requests wait in order for locked buckets. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import { defineRole, defineSpace, mutation, query, type Transaction } from '@tonearm/runtime/role';
import { z } from 'zod';
import { WaitingRequest } from '../../../runtime/src/crud/storage/waiting-request.ts';
import { BucketService } from '../../../runtime/src/sharding/buckets/bucket-service.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { discardIntent, storeIntent } from '../../../runtime/src/sharding/locks/intents.ts';
import { holdFor } from '../../../runtime/src/test-doubles/storages/locked-engine.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import type { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const BUCKETS = 8;
/** Nobody answers for this home, so only the test ends its locks. */
const NOWHERE = 999;
const WITH_OPTIONS = { timeoutMs: 5000 };

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string', value: 'integer' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});

function set(tx: Transaction, id: string, value: number): number | null {
  const before = tx(notes).get(id)?.value ?? null;
  tx(notes).replace({ id, value });
  return before;
}

const note = z.object({ id: z.string(), value: z.int() });
const swap = mutation({ input: note, by: 'id', run: (tx, { id, value }) => set(tx, id, value) });
const store = defineRole({
  name: 'store',
  dependencies: ['crud-storage'],
  spaces: [notes],
  steps: { swap },
  rpc: {
    async addLater(context, id: string) {
      await sleep(50);
      await context.crud.update('note', [id], [['+', 'value', 1]]);
    },
    callAddLater: (context, id: string) => context.vshard.callrw(1, 'store.addLater', [id]),
  },
  functions: {
    swap,
    swapBoth: mutation({
      input: note.extend({ other: z.string() }),
      by: 'id',
      run(tx, { id, value, other }) {
        tx.call(swap, { id: other, value });
        return set(tx, id, value);
      },
    }),
    read: query({
      input: z.string(),
      by: (id) => id,
      run: (tx, id) => tx(notes).get(id)?.value ?? null,
    }),
  },
});

/** Returns a key in this bucket. The first half of the buckets are on replica set `a`. */
function keyIn(bucketId: number, name: string): string {
  for (let number = 0; ; number++)
    if (bucketIdStrCrc32([`${name}${number}`], BUCKETS) === bucketId) return `${name}${number}`;
}

const [ANN, NEIGHBOUR, STRANGER] = [keyIn(1, 'ann'), keyIn(1, 'neighbour'), keyIn(2, 'stranger')];

type Stored = number | null;
const valueOf = (row: { value: number } | null | undefined): Stored => row?.value ?? null;
const codeOf = (error: unknown): unknown => (error as { code?: unknown }).code;

interface Operation {
  readonly send: (client: Client, id: string, value: number, other: string) => Promise<unknown>;
  /** Returns the result and the new value of the row. */
  readonly model: (stored: Stored, value: number) => readonly [result: unknown, stored: Stored];
}

const reads: Operation['model'] = (stored) => [stored, stored];
const swaps: Operation['model'] = (stored, value) => [stored, value];
const updates: Operation['model'] = (stored, value) =>
  stored === null ? [null, null] : [stored + value, stored + value];
const roleOf = (client: Client) => client.role<typeof store>('store');

const operations = {
  get: { send: (client, id) => client.space(notes).get(id).then(valueOf), model: reads },
  getWithOptions: {
    send: (client, id) => client.space(notes).get(id, WITH_OPTIONS).then(valueOf),
    model: reads,
  },
  select: {
    send: async (client, id) => valueOf((await client.space(notes).select([['=', 'id', id]]))[0]),
    model: reads,
  },
  insert: {
    send: (client, id, value) => client.space(notes).insert({ id, value }).then(valueOf, codeOf),
    model: (stored, value) => (stored === null ? [value, value] : ['DUPLICATE_KEY', stored]),
  },
  replace: {
    send: async (client, id, value) =>
      (await client.call('crud.replace_object', ['note', { id, value }])) !== null,
    model: (_stored, value) => [true, value],
  },
  update: {
    send: (client, id, value) =>
      client
        .space(notes)
        .update(id, [['+', 'value', value]])
        .then(valueOf),
    model: updates,
  },
  updateWithOptions: {
    send: (client, id, value) =>
      client
        .space(notes)
        .update(id, [['+', 'value', value]], WITH_OPTIONS)
        .then(valueOf),
    model: updates,
  },
  delete: {
    send: (client, id) => client.space(notes).delete(id).then(valueOf),
    model: (stored) => [stored, null],
  },
  query: { send: (client, id) => roleOf(client).read(id), model: reads },
  mutation: { send: (client, id, value) => roleOf(client).swap({ id, value }), model: swaps },
  mutationWithStep: {
    send: (client, id, value, other) => roleOf(client).swapBoth({ id, value, other }),
    model: swaps,
  },
} satisfies Record<string, Operation>;

type Name = keyof typeof operations;
const NAMES = Object.keys(operations) as Name[];
const OF_CRUD = NAMES.slice(0, NAMES.indexOf('query'));

describeSimulated('crud in a vshard group with steps', () => {
  let cluster: SimulatedCluster;
  /** The router and the leaders of `a` and `b`. A leader runs some of its client's calls without the network. */
  let entries: SimulatedInstance[];
  let clients: Client[];
  const send = (name: Name, id: string, value = 0, client = clients[0]!): Promise<unknown> =>
    operations[name].send(client, id, value, keyIn(BUCKETS, 'other'));

  const storageOf = (bucketId: number) =>
    entries[bucketId <= BUCKETS / 2 ? 1 : 2]!.inside!.replicaSet!;

  /** The lock is taken before this returns. */
  async function lock(bucketId: number): Promise<() => Promise<unknown>> {
    const { storage } = storageOf(bucketId);
    const hold = { ...holdFor(bucketId), homeBucket: NOWHERE, time: Date.now() };
    await storage.write((rows) => storeIntent(rows, { ...hold, writes: new Uint8Array() }));
    return () => storage.write((rows) => discardIntent(rows, bucketId));
  }

  async function reserve(bucketId: number): Promise<() => unknown> {
    return storageOf(bucketId).buckets.locks.reserve(bucketId, holdFor(bucketId))!;
  }

  before(async () => {
    cluster = await startCluster(
      { appName: 'notes', roles: [store] },
      {
        replicaSets: [
          { name: 'router', roles: ['failover-coordinator', 'crud-router'] },
          { name: 'a', roles: ['store'], instances: 2 },
          { name: 'b', roles: ['store'] },
        ],
        bucketCount: BUCKETS,
      },
    );
    entries = await Promise.all(['router', 'a', 'b'].map((name) => cluster.leader(name)));
    clients = await Promise.all(
      entries.map(({ port }) =>
        connect({ addresses: `127.0.0.1:${port}`, password: cluster.password, timeoutMs: 60_000 }),
      ),
    );
    // A router learns the ids of a space and its indexes from each leader after its first calls.
    for (const client of clients)
      for (const bucketId of [1, BUCKETS, 1, BUCKETS])
        for (const name of NAMES) await send(name, keyIn(bucketId, 'first'), 1, client);
  });
  beforeEach(() => Promise.all([ANN, NEIGHBOUR, STRANGER].map((id) => send('replace', id, 1))));
  after(async () => {
    for (const client of clients) await client.close();
    await cluster.stop();
  });

  it('calls no function of a storage while the bucket is free', async (t) => {
    const unlock = await lock(2);
    const calls = t.mock.method(BucketService.prototype, 'start');
    await Promise.all(OF_CRUD.map((name) => send(name, ANN)));
    const ofCrud = calls.mock.calls.filter(({ arguments: [call] }) => call.role === 'crud-storage');
    await unlock();
    assert.equal(ofCrud.length, 0);
  });

  for (const [taken, take] of [
    ['locked', lock],
    ['reserved', reserve],
  ] as const) {
    it(`makes only the writes to a ${taken} bucket wait, and the reads of their keys`, async () => {
      const free = await take(1);
      assert.equal(await send('get', ANN), 1);
      const ended: unknown[] = [];
      // The replaces are many, so that they would form a run.
      const replaces = Array.from({ length: 40 }, (): Name => 'replace');
      const names: Name[] = [...replaces, 'get', 'insert', 'update', 'select', 'delete', 'query'];
      const waiting = names.map((name) => send(name, ANN, 5).finally(() => ended.push(name)));
      const others = [send('get', NEIGHBOUR), send('get', STRANGER), send('update', STRANGER, 2)];
      assert.deepEqual(await Promise.all(others), [1, 1, 3]);
      await sleep(100);
      assert.deepEqual(ended, []);
      await free();
      const results = (await Promise.all(waiting)).slice(replaces.length);
      assert.deepEqual(results, [5, 'DUPLICATE_KEY', 10, 10, 10, null]);
    });
  }

  it('keeps a read behind a mutation of its key that waits for its step, on a router and on a leader', async () => {
    for (const [at, client] of clients.entries()) {
      const unlock = await lock(BUCKETS);
      const names: Name[] = ['mutationWithStep', 'get', 'getWithOptions', 'select'];
      const calls = Promise.all(names.map((name) => send(name, ANN, at + 2, client)));
      await sleep(100);
      await unlock();
      assert.deepEqual(await calls, [at + 1, at + 2, at + 2, at + 2]);
    }
  });

  it('lets the write of a running callrw go ahead of the line', async (t) => {
    const waited = t.mock.method(WaitingRequest.prototype, 'run');
    const running = clients[2]!.call('store.callAddLater', [ANN]);
    await sleep(25);
    const unlock = await lock(1);
    const later = send('mutation', ANN, 9);
    await sleep(100);
    await unlock();
    await running;
    assert.deepEqual([await later, waited.mock.callCount()], [2, 1]);
  });

  it('rejects a request that cannot get its turn in time, and never runs it', async () => {
    const unlock = await lock(1);
    const patient = send('updateWithOptions', ANN, 100);
    const [client, hasty] = [clients[0]!, { timeoutMs: 1000 }];
    const late = await Promise.all([
      client
        .space(notes)
        .update(ANN, [['+', 'value', 5]], hasty)
        .catch(codeOf),
      client.space(notes).get(ANN, hasty).catch(codeOf),
      send('replace', ANN, 7),
    ]);
    assert.deepEqual(late, ['OVERLOADED', 'OVERLOADED', false]);
    await unlock();
    assert.equal(await patient, 101);
    assert.equal(await send('get', ANN), 101);
  });

  it('keeps the order of pipelined calls for each key, while buckets are locked at random', async (t) => {
    const waited = t.mock.method(WaitingRequest.prototype, 'run');
    const random = world().time.random('pipelines');
    const anyBucket = (): number => 1 + random.integer(BUCKETS);
    const done = new AbortController();
    const lockAtRandom = async (): Promise<void> => {
      while (!done.signal.aborted) {
        const bucketId = anyBucket();
        const { buckets } = storageOf(bucketId);
        const unlock = await (buckets.locks.isFree(bucketId) ? lock(bucketId) : undefined);
        await sleep(1 + random.integer(20));
        await unlock?.();
      }
    };
    const pipeline = async (client: Client, id: string): Promise<void> => {
      let stored: Stored = null;
      const calls: Promise<unknown>[] = [];
      const expected: unknown[] = [];
      for (let value = 1; value <= 150; value++) {
        const name = random.pick(random.chance(0.5) ? OF_CRUD : NAMES);
        const { send, model }: Operation = operations[name];
        const call = send(client, id, value, keyIn(anyBucket(), 'other'));
        calls.push(call.catch(String).then((result) => [name, result]));
        const [result, next] = model(stored, value);
        expected.push([name, result]);
        stored = next;
        // The calls come in bursts, and some are sent just when an earlier one has been answered.
        if (random.chance(0.2)) await calls.at(-1 - random.integer(3));
        else if (random.chance(0.2)) await sleep(random.integer(10));
      }
      assert.deepEqual(await Promise.all(calls), expected, id);
      assert.equal(await send('get', id), stored);
    };
    const locking = lockAtRandom();
    const pipelines = clients.flatMap((client, at) =>
      [1, BUCKETS].map((bucketId) => pipeline(client, keyIn(bucketId, `of-${at}-`))),
    );
    await Promise.allSettled(pipelines);
    done.abort();
    await Promise.all([locking, ...pipelines]);
    assert.ok(waited.mock.callCount() > 20, `${waited.mock.callCount()} requests have waited.`);
  });
});
