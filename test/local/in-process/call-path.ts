/** Tests the order and the cost of calls from a client, through a router that also leads half of the buckets. */
import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import { after, before, describe, it, mock } from 'node:test';
import { promiseHooks } from 'node:v8';
import { type Client, connect } from '@tonearm/runtime/client';
import { AppError, defineRole, defineSpace, mutation, query } from '@tonearm/runtime/role';
import { z } from 'zod';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { COOKIE, type OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { BUCKETS, startTwoReplicaSets } from './two-replica-sets.ts';

const tallies = defineSpace({
  name: 'tally',
  fields: { id: 'unsigned', value: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const input = z.object({ id: z.int(), tag: z.int() });
const named = { input, by: 'id' } as const;
const ONE_MORE = [['+', 'value', 1]] as const;
/** The tags of the calls that have started, in that order. */
const started: number[] = [];

const counting = defineRole({
  name: 'counting',
  spaces: [tallies],
  functions: {
    add: mutation({
      ...named,
      run(tx, { id, tag }) {
        started.push(tag);
        return tx(tallies).update(id, ONE_MORE).value;
      },
    }),
    addByFunction: mutation({
      input: input.extend({ step: z.int().default(1) }),
      by: ({ id }) => id,
      run(tx, { id, tag, step }) {
        started.push(tag);
        return tx(tallies).update(id, [['+', 'value', step]]).value;
      },
    }),
    refuse: mutation({
      ...named,
      run(tx, { id, tag }) {
        started.push(tag);
        tx(tallies).update(id, ONE_MORE);
        throw new AppError('REFUSED', { message: 'The tally stays as it is.' });
      },
    }),
    duplicate: mutation({
      ...named,
      run(tx, { id, tag }) {
        started.push(tag);
        tx(tallies).insert({ id, value: 0 });
      },
    }),
    read: query({
      ...named,
      run(tx, { id, tag }) {
        started.push(tag);
        return tx(tallies).getOrThrow(id).value;
      },
    }),
  },
});

type Input = z.infer<typeof input>;

/** One kind of call. It ends with the tally after it, unless it has an `error`. */
interface Step {
  readonly call: (input: Input) => Promise<unknown>;
  readonly adds?: 1;
  readonly error?: string;
  /** Whether no function runs for it. */
  readonly isUnseen?: true;
}

function stepsOf(client: Client): readonly Step[] {
  const [role, rows] = [client.role<typeof counting>(counting.name), client.space(tallies)];
  const valueOf = (row?: { readonly value: unknown } | null): unknown => row?.value;
  return [
    { adds: 1, call: (one) => role.add(one) },
    { adds: 1, call: (one) => role.add(one, { timeoutMs: 50_000 }) },
    { adds: 1, call: (one) => role.add(one, { idempotencyKey: `key ${one.tag}` }) },
    { adds: 1, call: (one) => role.addByFunction(one) },
    { adds: 1, call: (one) => role.addByFunction({ ...one, step: 1 }) },
    { adds: 1, isUnseen: true, call: ({ id }) => rows.update(id, ONE_MORE).then(valueOf) },
    { call: (one) => role.read(one) },
    { call: (one) => role.read(one, { timeoutMs: 40_000 }) },
    { isUnseen: true, call: ({ id }) => rows.get(id).then(valueOf) },
    { error: 'REFUSED', call: (one) => role.refuse(one) },
    { error: 'REFUSED', call: (one) => role.refuse(one, { idempotencyKey: `key ${one.tag}` }) },
    { error: 'DUPLICATE_KEY', call: (one) => role.duplicate(one) },
    { error: 'REQUEST_INVALID', isUnseen: true, call: (one) => role.add({ ...one, tag: 0.5 }) },
  ];
}

type Counts = Readonly<Record<'promises' | 'timers' | 'writes', number>>;

/** Counts what the whole process makes while `work` runs. A connection writes to its descriptor, or else to its socket. */
async function countDuring(work: () => Promise<void>): Promise<Counts> {
  const toDescriptors = mock.method(fs, 'writeSync');
  const toSockets = mock.method(Socket.prototype, 'write');
  syncBuiltinESMExports();
  let [promises, timers] = [0, 0];
  const hook = createHook({ init: (_id, type) => void (timers += Number(type === 'Timeout')) });
  hook.enable();
  const stopPromises = promiseHooks.onInit(() => (promises += 1)) as () => void;
  try {
    await work();
  } finally {
    stopPromises();
    hook.disable();
    mock.restoreAll();
    syncBuiltinESMExports();
  }
  const direct = toDescriptors.mock.calls.filter(({ arguments: [fd] }) => isSocket(fd));
  return { promises, timers, writes: direct.length + toSockets.mock.callCount() };
}

function isSocket(descriptor: number): boolean {
  return fs.statSync(`/dev/fd/${descriptor}`, { throwIfNoEntry: false })?.isSocket() === true;
}

/**
 * The most that the client, the router and the leader may make together for a thousand calls. Each call has one promise
 * in the client, and none in the router or the leader. One more of anything for each call exceeds
 * a ceiling, and the instances' background work does not.
 */
const PIPELINED = { together: 100, promises: 1999, timers: 300, writes: 300 };
const CEILINGS = [
  { name: 'read', where: 'another', ...PIPELINED },
  { name: 'add', where: 'another', ...PIPELINED },
  { name: 'add', where: 'own', ...PIPELINED },
  // Lone calls take so long that the promises of background work would hide theirs.
  { name: 'add', where: 'another', together: 1, timers: 999, writes: 4999 },
  { name: 'add', where: 'own', together: 1, timers: 999, writes: 2999 },
] as const;

describe('calls through a router that leads half of the buckets', () => {
  let instances: readonly OneInstance[] = [];
  let client: Client;
  /** Keys of the router's own buckets, and of the other instance's. */
  const keys = { own: [] as number[], another: [] as number[] };
  before(async () => {
    instances = await startTwoReplicaSets([counting], [counting.name]);
    const addresses = `127.0.0.1:${instances[0]!.port}`;
    client = await connect({ addresses, password: COOKIE, timeoutMs: 60_000 });
    for (let id = 0; keys.own.length < 3 || keys.another.length < 3; id++) {
      await client.space(tallies).insert({ id, value: 0 });
      const bucketId = bucketIdStrCrc32(id, BUCKETS);
      keys[bucketId <= BUCKETS / 2 ? 'own' : 'another'].push(id);
    }
  });
  after(async () => {
    await client.close();
    for (const instance of instances) await instance[Symbol.asyncDispose]();
  });

  it('start in order for each key and run once, in any mix of options, failures and crud', async () => {
    const random = new SeededRandom(83);
    const steps = stepsOf(client);
    const ids = [...keys.own, ...keys.another];
    const values = new Map(ids.map((id) => [id, 0]));
    let tag = 0;
    for (let round = 0; round < 12; round++) {
      const calls = Array.from({ length: 150 }, () => {
        const [id, step] = [random.pick(ids), random.pick(steps)];
        values.set(id, values.get(id)! + (step.adds ?? 0));
        const outcome = step
          .call({ id, tag: ++tag })
          .catch((error: unknown) => (error as { code: string }).code);
        return { id, tag, step, outcome, expected: step.error ?? values.get(id) };
      });
      assert.deepEqual(
        await Promise.all(calls.map(({ outcome }) => outcome)),
        calls.map(({ expected }) => expected),
      );
      const tags = started.splice(0);
      for (const id of ids) {
        const own = calls
          .filter((one) => one.id === id && !one.step.isUnseen)
          .map((one) => one.tag);
        assert.deepEqual(
          tags.filter((one) => own.includes(one)),
          own,
        );
      }
    }
  });

  for (const { name, where, together, ...ceilings } of CEILINGS)
    it(`stay within their ceilings: ${name} on ${where} instance, ${together} at a time`, async (t) => {
      const call = client.role<typeof counting>(counting.name)[name];
      const one = { id: keys[where][0]!, tag: 0 };
      const thousand = async (): Promise<void> => {
        for (let made = 0; made < 1000; made += together) {
          for (let more = together; more > 1; more--) void call(one);
          await call(one);
        }
      };
      const isWithin = (counts: Counts): boolean =>
        Object.entries(ceilings).every(([kind, most]) => counts[kind as keyof Counts] <= most);
      // A busy machine adds background work to a round, and nothing takes any away.
      let counts = await countDuring(thousand);
      for (let round = 0; round < 4 && !isWithin(counts); round++)
        counts = await countDuring(thousand);
      t.diagnostic(JSON.stringify(counts));
      assert.ok(
        isWithin(counts),
        `A thousand calls made ${JSON.stringify(counts)}, and may make ${JSON.stringify(ceilings)}. ` +
          'Look for a new promise, timer or write on the path of a call.',
      );
    });
});
