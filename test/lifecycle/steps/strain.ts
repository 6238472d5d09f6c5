/** Steps in which the application or its callers misbehave. The cluster must contain them without a failover. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { isOneOf } from '../../support/wait-until.ts';
import { OVERLOADED, TIMED_OUT } from '../expected-errors.ts';
import type { Storage } from '../fixtures/accounts.ts';
import { CLIENT_TIMEOUT_MS, messageOf, untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';

const FAULTS = ['loop', 'writes', 'allocation', 'recursion'] as const;
/** These accounts are spread over all replica sets. */
const VICTIMS = [1, 2, 3, 4, 5, 6];
/** A storage can run 50 slow mutations a second, so this is about three times the capacity of two replica sets. */
const FLOOD = { waves: 16, calls: 100, everyMs: 250, timeoutMs: 2000 };

/**
 * `bad-function:loop` calls a mutation that changes an account, enqueues a job and then never ends. The ledger has no
 * entry for these calls, so the checks fail if anything of them remains.
 */
export const badFunction: Step = {
  name: 'bad-function',
  weight: 5,
  choices: (shape) => onlyIf(isCalm(shape), FAULTS),
  async run(world, argument) {
    const fault = FAULTS.find((one) => one === argument)!;
    const functions = (await world.cluster.client()).role<Storage>('storage');
    const named = /storage\.misbehave was stopped/;
    await withoutFailover(world, async () => {
      for (const id of VICTIMS) {
        const call = functions.misbehave({ id, fault }, { timeoutMs: CLIENT_TIMEOUT_MS });
        await assert.rejects(call, { code: 'BUDGET_EXCEEDED', message: named });
      }
      const issues = (await world.cluster.statuses()).flatMap((status) => status.issues);
      assert.match(JSON.stringify(issues), named);
    });
    world.count('bad functions');
  },
};

/** Sends more slow mutations than the storages can run. The ledger notes the rejected ones as never run. */
export const overload: Step = {
  name: 'overload',
  causes: () => TIMED_OUT,
  weight: 4,
  choices: (shape) => onlyIf(isCalm(shape)),
  async run(world) {
    const { workload } = world;
    await withoutFailover(world, async () => {
      const waves = Array.from({ length: FLOOD.waves }, async (_, wave) => {
        await sleep(wave * FLOOD.everyMs);
        return workload.mutateSlowly(FLOOD.calls, FLOOD.timeoutMs);
      });
      const errors = (await Promise.all(waves)).flat();
      const shed = errors.filter((error) => isOneOf([OVERLOADED], error));
      const sent = FLOOD.waves * FLOOD.calls;
      world.tell(
        `Of ${sent} calls, ${sent - errors.length} succeeded and ${shed.length} were shed.`,
      );
      assert.ok(errors.length < sent, `No call succeeded: ${messageOf(errors[0])}`);
      assert.ok(
        shed.some(({ message }) => message.includes('storage.addSlowly')),
        `No rejection names the function: ${messageOf(errors[0])}`,
      );
    });
    world.count('overloads');
  },
};

/** Runs `work`, waits until all writes succeed, and checks that no pod has restarted and no leader's term has changed. */
async function withoutFailover(world: World, work: () => Promise<void>): Promise<void> {
  const { cluster, workload } = world;
  const observe = async (): Promise<unknown> => ({
    processes: await cluster.processes(),
    terms: new Map(
      (await cluster.statuses()).map(({ uuid, replicaSet }) => [uuid, replicaSet?.term]),
    ),
  });
  const before = await observe();
  await world.withFault([], async () => {
    await work();
    await untilPasses('writes to succeed', () => workload.requireWrites());
  });
  assert.deepEqual(await observe(), before);
}
