/** Tests budgets on a real engine, with a clock, a CPU time and a memory use that the functions themselves advance. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../contract/cluster-config.ts';
import { type Budget, MIB, starved } from '../foundation/guards/budget.ts';
import { silentLogger } from '../foundation/logger.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import { mutation } from '../roles/api/define-function.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import type { Transaction } from '../roles/api/transaction.ts';
import { checkFunctions } from '../roles/role-functions.ts';
import { changeBuckets } from '../sharding/buckets/bucket-storage.ts';
import { createSpace } from '../sharding/spaces/space-access.ts';
import { BUCKET_SPACE, bucketFormat, bucketIndexes } from '../storage/core/buckets/bucket-row.ts';
import { EngineStorage } from '../test-doubles/storages/engine-storage.ts';
import { defaultTimeMs, stallLimitMs } from './core/default-limits.ts';
import { encodeValue } from './core/function-values.ts';
import { type Outcome, openOutcome } from './core/messages.ts';
import { FunctionBudgets, type FunctionBudgetsOptions } from './function-budgets.ts';
import { FunctionStorage } from './storage/function-storage.ts';

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string', n: 'unsigned', text: 'string' },
  primaryKey: ['id', 'n'],
  shardingKey: ['id'],
});

function put(tx: Transaction, n: number, bytes = 1): void {
  tx(notes).insert({ id: 'ada', n, text: 'x'.repeat(bytes) });
}

interface Machine {
  nowMs: number;
  cpuMs: number;
  residentBytes: number;
}

function compute(machine: Machine, ms: number): void {
  machine.nowMs += ms;
  machine.cpuMs += ms;
}

async function start(
  run: (tx: Transaction, machine: Machine) => unknown,
  { own, ...options }: Partial<FunctionBudgetsOptions> & { readonly own?: Budget } = {},
) {
  const machine: Machine = { nowMs: 0, cpuMs: 0, residentBytes: 100 * MIB };
  const clock = {
    wallMs: () => machine.nowMs,
    monotonicMs: () => machine.nowMs,
    sleep: async () => undefined,
  };
  const seen = { runs: 0, warnings: 0 };
  const budgets = new FunctionBudgets({
    clock,
    logger: { ...silentLogger, warn: () => seen.warnings++ },
    usage: {
      heapLimitBytes: 2 ** 32,
      cpuMs: () => machine.cpuMs,
      residentBytes: () => machine.residentBytes,
    },
    ...options,
  });
  const work = mutation({
    by: () => 'ada',
    ...(own && { budget: own }),
    run(tx) {
      seen.runs++;
      return run(tx, machine) as null;
    },
  });
  const role: RoleDefinition = { name: 'desk', functions: { work } };
  const storage = new EngineStorage();
  const limits = { bytes: 1e8, keysUseFreeMemory: false, idempotencyKeyTtlMs: 1000 };
  const functions = new FunctionStorage({
    storage: () => storage,
    roles: () => [role],
    clock,
    limits,
    budgets,
  });
  await createSpace(storage, { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes });
  await changeBuckets(storage, [1], (_row, id) => ({
    id,
    status: 'active',
    generation: 1,
    peer: null,
    transfer: null,
  }));
  await createSpace(storage, notes);
  await functions.prepare();
  const call = async (id = 'first', isRepeat = false): Promise<unknown> => {
    const keyed = { input: encodeValue(null, 'input'), user: 'u', key: ['ada'], bucketId: 1 };
    const request = { ...keyed, id, isRepeat, isIdempotencyKey: false, waitMs: 1, deadline: 1e7 };
    const entry = functions.entryOf(role, 'mutation.work')!;
    const outcome = await entry({ logger: silentLogger } as RoleContext, request as never);
    return decode(openOutcome(outcome as Outcome));
  };
  const rows = (): Promise<number> => storage.read((reader) => reader.count('note'));
  return { call, rows, seen, machine, budgets };
}

function exceeded(limit: string, message = /^desk\.work was stopped/): object {
  return { code: 'BUDGET_EXCEEDED', details: { fn: 'desk.work', limit }, message };
}

describe('the budget of a function', () => {
  it('rolls back an endless loop before the lease is lost, and answers a repeat without a run', async () => {
    const { call, rows, seen, machine } = await start(
      (tx, own) => {
        for (let n = 0; ; n++) {
          put(tx, n);
          compute(own, 100);
        }
      },
      { stallMs: () => 3500 },
    );
    await assert.rejects(call(), exceeded('timeMs', /desk\.work .* time limit of 3500 ms/));
    await assert.rejects(call('first', true), exceeded('timeMs'));
    assert.deepEqual([await rows(), seen.runs, machine.nowMs], [0, 1, 3600]);
  });

  for (const [ending, end] of Object.entries({
    returns: (): null => null,
    'throws another error': () => assert.fail('another error'),
  }))
    it(`fails a function that catches the error and ${ending}`, async () => {
      const { call, rows } = await start(
        (tx) => {
          assert.throws(() => {
            for (const n of [1, 2, 3]) put(tx, n, 600);
          });
          assert.throws(() => tx(notes).get(['ada', 1]));
          return end();
        },
        { budget: { writtenBytes: 1000 } },
      );
      await assert.rejects(call(), exceeded('writtenBytes'));
      assert.equal(await rows(), 0);
    });

  it('rolls back a run that is stopped to save the lease, and runs its repeat after a pause', async () => {
    const { call, rows, seen, machine } = await start((tx, { nowMs }) => {
      put(tx, 1);
      if (nowMs < 3000) throw starved('desk.work');
    });
    for (const [nowMs, runs] of [
      [0, 1],
      [1900, 1],
      [2000, 2],
      [9900, 2],
    ] as const) {
      machine.nowMs = nowMs;
      await assert.rejects(call('first', true), { code: 'NOT_READY' });
      assert.deepEqual([await rows(), seen.runs], [0, runs]);
    }
    machine.nowMs = 10_000;
    await call('first', true);
    assert.equal(await rows(), 1);
  });

  it('counts the last write and the time after it', async () => {
    const large = await start((tx) => put(tx, 1, 2000), { own: { writtenBytes: 1000 } });
    await assert.rejects(large.call(), exceeded('writtenBytes'));
    const slow = await start((_tx, own) => compute(own, 20), { own: { timeMs: 10 } });
    await assert.rejects(slow.call(), exceeded('timeMs'));
  });

  it('neither fails nor reports a run while the process is frozen', async () => {
    const { call, rows, budgets } = await start(
      (tx, own) => {
        own.nowMs += 60_000;
        put(tx, 1);
      },
      { budget: { timeMs: 1000 } },
    );
    await call();
    assert.deepEqual([await rows(), budgets.issues()], [1, []]);
  });

  it('lets a function raise the limit of the application, and reports it for five minutes', async () => {
    const { call, seen, machine, budgets } = await start((_tx, own) => compute(own, 1500), {
      budget: { timeMs: 1000 },
      own: { timeMs: 5000 },
    });
    await call('first');
    await call('second');
    assert.equal(seen.warnings, 1);
    assert.match(budgets.issues()[0]?.message ?? '', /desk\.work blocked the instance for 1500 ms/);
    machine.nowMs += 300_000;
    assert.deepEqual(budgets.issues(), []);
  });

  it('limits a large transaction only by the memory that is left', async () => {
    const { call, rows, machine } = await start(
      (tx) => {
        for (let n = 0; n < 24; n++) put(tx, n, MIB);
      },
      { memoryLimitBytes: 512 * MIB },
    );
    machine.residentBytes = 440 * MIB;
    await assert.rejects(call('first'), exceeded('process', /memory limit of 512 MiB/));
    machine.residentBytes = 200 * MIB;
    await call('second');
    assert.equal(await rows(), 24);
  });

  it('does not blame a small call for an instance that is full', async () => {
    const { call, machine } = await start((_tx, own) => compute(own, 50), {
      memoryLimitBytes: 512 * MIB,
    });
    machine.residentBytes = 500 * MIB;
    assert.equal(await call(), null);
  });

  it('stops a run that keeps allocating', async () => {
    const { call } = await start(
      (tx, own) => {
        for (;;) {
          own.residentBytes += MIB;
          compute(own, 1);
          tx(notes).get(['ada', 1]);
        }
      },
      { own: { memoryBytes: 64 * MIB } },
    );
    await assert.rejects(call(), exceeded('memoryBytes'));
  });

  it('rolls back a mutation whose result does not fit in a receipt', async () => {
    const { call, rows } = await start((tx) => {
      put(tx, 1);
      return 'x'.repeat(17 * MIB);
    });
    await assert.rejects(call(), exceeded('resultBytes'));
    assert.equal(await rows(), 0);
  });

  it('stops a recursion before it overflows the stack inside the engine', async () => {
    const dive = (tx: Transaction, n: number): number => {
      put(tx, n);
      return dive(tx, n + 1) + 1;
    };
    let caught: unknown;
    const { call, rows } = await start((tx) => {
      try {
        dive(tx, 0);
      } catch (error) {
        caught = error;
      }
    });
    await assert.rejects(call(), exceeded('stack'));
    assert.ok(!(caught instanceof RangeError));
    assert.equal(await rows(), 0);
  });

  it('names a function whose recursion does not use the transaction', async () => {
    const dive = (): number => dive() + 1;
    await assert.rejects((await start(dive)).call(), exceeded('stack'));
  });

  it('does not run a call that has taken down another instance', async () => {
    const { call, seen } = await start(() => null, { victimOf: () => 'storage-1-0' });
    await assert.rejects(call(), exceeded('process', /not run, because storage-1-0 hung or died/));
    assert.equal(seen.runs, 0);
  });

  it('rejects a misspelled limit when the role is loaded', () => {
    const work = mutation({ by: () => 'a', run: () => null, budget: { time: 1 } as Budget });
    assert.throws(() => checkFunctions({ name: 'desk', functions: { work } }), /"budget" may only/);
  });
});

describe('the default time limit', () => {
  const uuid = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
  const limitOf = (failover: object, members: number, waitsMs?: number): number => {
    const servers = Array.from({ length: members }, (_, n) => [
      uuid(n),
      { replicaset_uuid: uuid(9), disabled: false },
    ]);
    const empty = topologySchema.parse({});
    const topology = {
      ...empty,
      servers: Object.fromEntries(servers) as never,
      failover: { ...empty.failover, ...failover },
    };
    return defaultTimeMs(stallLimitMs(topology, uuid(0)), waitsMs);
  };

  it('follows the failover settings if another instance can take over', () => {
    assert.equal(limitOf({ mode: 'stateful' }, 2, 60_000), 3500);
    assert.equal(limitOf({ mode: 'stateful', fencing_ttl: 0.2 }, 2), 2000);
    assert.equal(limitOf({ mode: 'eventual', failover_timeout: 5 }, 2), 5000);
  });

  it("follows the caller's deadline if none can", () => {
    assert.equal(limitOf({ mode: 'stateful' }, 1, 60_000), 54_000);
    assert.equal(limitOf({ mode: 'disabled' }, 2, 100), 9000);
    assert.equal(limitOf({ mode: 'raft' }, 2, Number.POSITIVE_INFINITY), 9000);
  });
});
