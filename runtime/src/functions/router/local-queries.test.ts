import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { query } from '../../roles/api/define-function.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import { oneLeaderRouter } from '../../test-doubles/storages/one-leader-router.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { FunctionRouter, type FunctionRouterOptions } from './function-router.ts';

const definition = query({ input: z.string(), by: (id) => id, run: () => null });
const ROUTED = Uint8Array.of(1);

/** Calls a query with a timeout of one second, whose local attempt fails with `error` after `afterMs`. */
async function failLocally(
  error: ClusterError,
  afterMs: number,
): Promise<{ outcome: unknown; routedMs: number[] }> {
  const clock = new SimulatedClock();
  const routedMs: number[] = [];
  const call = async ({ timeoutMs }: BucketCall): Promise<unknown> => {
    routedMs.push(timeoutMs);
    return ROUTED;
  };
  const router = new FunctionRouter({
    roles: () => ({ definitions: new Map() }),
    clock,
    random: new SeededRandom(1),
    router: oneLeaderRouter(clock, call, {
      startHere: (_call, done) => {
        void clock.sleep(afterMs).then(() => done.reject(error));
        return true;
      },
    }),
  } as unknown as FunctionRouterOptions);
  const options = { timeoutMs: 1000, group: 'default' };
  const outcome = router
    .call({ role: 'r', name: 'q', input: 'ada', user: 'u', options }, definition)
    .catch((thrown: unknown) => thrown);
  await clock.advance(afterMs + 10);
  return { outcome: await outcome, routedMs };
}

describe('a query that fails locally', () => {
  it('is routed with the remaining time if the bucket or the leadership has moved', async () => {
    for (const code of ['WRONG_BUCKET', 'NOT_LEADER', 'NO_LEADER'] as const) {
      const ended = await failLocally(new ClusterError(code), 300);
      assert.deepEqual(ended, { outcome: ROUTED, routedMs: [695] });
    }
  });

  it('is not repeated after its own error, or after its timeout', async () => {
    const [own, late] = [
      new ClusterError('ROLE_FAILED', { effect: 'none' }),
      new ClusterError('NO_LEADER'),
    ];
    assert.deepEqual(await failLocally(own, 300), { outcome: own, routedMs: [] });
    assert.deepEqual(await failLocally(late, 1000), { outcome: late, routedMs: [] });
  });
});
