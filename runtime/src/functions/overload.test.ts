/** Tests what callers see when a storage sheds their calls. */

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import type { OwnRetries } from '../client/calls.ts';
import { connect } from '../client/connect.ts';
import { RoleFunctions } from '../client/role-functions.ts';
import type { Completion } from '../foundation/async/completion.ts';
import { ClusterError, type ErrorCode } from '../foundation/errors.ts';
import { mutation, query } from '../roles/api/define-function.ts';
import { defineRole } from '../roles/api/define-role.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import { oneLeaderRouter } from '../test-doubles/storages/one-leader-router.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { startRole } from '../testing/start-role.ts';
import { FunctionRouter } from './router/function-router.ts';

const cell = new Int32Array(new SharedArrayBuffer(4));
const ran: number[] = [];
const shed: number[] = [];

const marks = defineSpace({
  name: 'mark',
  fields: { id: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const tallies = defineSpace({
  name: 'tally',
  fields: { id: 'unsigned', value: 'unsigned' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const byId = { input: z.int(), by: (id: number) => id };
const ranByCallrw: number[] = [];
let own: RoleContext;

const slow = defineRole({
  name: 'app.slow',
  dependencies: ['crud-router', 'crud-storage'],
  spaces: [marks, tallies],
  rpc: {
    block(_context, id: number) {
      ranByCallrw.push(id);
      Atomics.wait(cell, 0, 0, 20);
    },
  },
  functions: {
    add: mutation({
      ...byId,
      run(tx, id) {
        Atomics.wait(cell, 0, 0, 1);
        return tx(tallies).update(id, [['+', 'value', 1]]);
      },
    }),
    read: query({ ...byId, run: (tx, id) => tx(tallies).get(id) }),
    work: mutation({
      input: z.int(),
      by: (id) => id,
      run(_tx, id) {
        ran.push(id);
        Atomics.wait(cell, 0, 0, 20);
      },
    }),
  },
  init(context) {
    own = context;
    const flood = async (): Promise<object> => {
      const outcomes = await Promise.allSettled(
        ids(100).map((id) => context.call(slow).work(id, { timeoutMs: 200 })),
      );
      shed.push(
        ...ids(100).filter(
          (id) => (outcomes[id] as { reason?: ClusterError }).reason?.code === 'OVERLOADED',
        ),
      );
      const last = outcomes.at(-1);
      if (last?.status === 'rejected') throw last.reason;
      return {};
    };
    context.http.register(async (app) => void app.post('/flood', flood));
  },
});

const ids = (count: number): number[] => Array.from({ length: count }, (_, id) => id);

describe('an overloaded storage', () => {
  const start = () => startRole(slow);
  let role: Awaited<ReturnType<typeof start>>;
  before(async () => {
    role = await start();
  });
  after(() => role.stop());

  it('starts the functions and crud operations that a connection sends for one key in order', async () => {
    const { addresses, password } = role;
    await using client = await connect({ addresses, password, timeoutMs: 60_000 });
    const [functions, rows] = [client.role<typeof slow>(slow.name), client.space(tallies)];
    // The router loads the spaces in the first round, and uses the fast path only after that.
    for (const round of ids(3)) {
      const keys = ids(15).map((id) => 100 * round + id);
      const created = Promise.all(keys.map((id) => rows.insert({ id, value: 0 })));
      if (round === 2) await created;
      const steps = keys.map((id) =>
        Promise.all([
          functions.add(id),
          rows.get(id),
          functions.read(id),
          rows.update(id, [['+', 'value', 1]]),
          functions.add(id),
          rows.select([['=', 'id', id]]).then(([row]) => row),
          rows.update(id, [['+', 'value', 1]]),
          functions.read(id),
        ]),
      );
      for (const seen of await Promise.all(steps))
        assert.deepEqual(
          seen.map((row) => row?.value),
          [1, 1, 1, 2, 3, 3, 4, 4],
        );
      await created;
    }
  });

  it("responds to a role's route with 503 and Retry-After, and counts the rejections", async () => {
    const response = await fetch(`${role.url}/flood`, { method: 'POST' });
    const { code } = (await response.json()) as { code: string };

    assert.deepEqual([response.status, code], [503, 'OVERLOADED']);
    assert.match(response.headers.get('retry-after') ?? '', /^[1-9]\d*$/);
    assert.ok(shed.length >= 90 && shed.every((id) => !ran.includes(id)), `${ran.join()} ran`);
    const metrics = await (await fetch(`${role.url}/metrics`)).text();
    assert.match(metrics, /^tonearm_call_queue_rejected_total\{.*reason="deadline".*\} [1-9]/m);
  });

  it('sheds a flood of callrw without running it, and serves crud meanwhile', async () => {
    const flood = Promise.allSettled(
      ids(200).map((id) => own.vshard.callrw(1, 'app.slow.block', [id], { timeoutMs: 2000 })),
    );
    const rows = own.crud.space(marks);
    await Promise.all(ids(20).map((id) => rows.insert({ id }, { timeoutMs: 60_000 })));
    const outcomes = await flood;
    const rejected = ids(200).filter(
      (id) => (outcomes[id] as { reason?: ClusterError }).reason?.code === 'OVERLOADED',
    );

    assert.ok(rejected.length > 0 && rejected.every((id) => !ranByCallrw.includes(id)));
    assert.equal(await rows.count(), 20);
  });
});

describe('a mutation that is shed', () => {
  const clock = { wallMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined };
  const random = new SeededRandom(1);
  const errorOf = (code: ErrorCode = 'INTERNAL'): ClusterError =>
    new ClusterError(code, code === 'OVERLOADED' ? { details: { executed: false } } : {});

  function throughRouter(next: () => ClusterError): Promise<unknown> {
    const topology = { replicasets: { set: { roles: [slow.name], vshard_group: 'default' } } };
    const roles = { definitions: new Map([[slow.name, slow]]), enabled: () => [slow.name] };
    const router = oneLeaderRouter(clock, () => Promise.reject(next()));
    const options = {
      router,
      roles: () => roles,
      topology: () => topology,
      clock,
      random,
    };
    const call = { role: slow.name, name: 'work', input: 1, user: 'ada', options: undefined };
    return new FunctionRouter(options as never).call(call);
  }

  function throughClient(next: () => ClusterError): Promise<unknown> {
    const start = (call: OwnRetries, _options: object, done: Completion<never>): void => {
      for (;;) {
        const verdict = call.judge({ kind: 'refused', error: next() });
        if (verdict.kind === 'failed') return done.reject(verdict.error);
      }
    };
    return new RoleFunctions({ calls: { start }, clock, random } as never).call(
      'app.slow.work',
      1,
      {},
    );
  }

  for (const [caller, call] of Object.entries({ router: throughRouter, client: throughClient })) {
    it(`is not retried by the ${caller}, and proves nothing about an earlier attempt`, async () => {
      const cases: ErrorCode[][] = [['OVERLOADED'], ['OUTCOME_UNKNOWN', 'OVERLOADED']];
      for (const codes of cases) {
        const left: ErrorCode[] = [...codes, 'INTERNAL'];
        await assert.rejects(
          call(() => errorOf(left.shift())),
          { code: codes[0] },
        );
        assert.deepEqual(left, ['INTERNAL']);
      }
    });
  }
});
