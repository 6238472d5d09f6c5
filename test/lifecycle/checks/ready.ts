/** Checks that the condition `Ready` is True exactly when a client's writes succeed. */
import assert from 'node:assert/strict';
import { eventually, messageOf, STATUS_LAG_MS } from '../patience.ts';
import { describeCondition, SHORT_TIMEOUT_MS } from '../running-cluster.ts';
import { CLIENT_TIMEOUT_MS } from '../workload.ts';
import type { World } from '../world.ts';

/**
 * The number of writes to random keys per check. With three replica sets, the chance that some replica set gets none of
 * them is about 2 in 10,000.
 */
const PROBES = 24;

export async function checkReady({ cluster, workload, shape, tell }: World): Promise<void> {
  if (!shape.isStalled) {
    const [error] = await workload.writeMany(PROBES, CLIENT_TIMEOUT_MS);
    assert.ok(error === undefined, `Ready was True, but a write failed: ${messageOf(error)}`);
    return;
  }
  const agree = async (): Promise<void> => {
    const [error] = await workload.writeMany(PROBES, SHORT_TIMEOUT_MS);
    const ready = await cluster.condition('Ready');
    const seen = error === undefined ? 'Writes succeed' : `A write failed (${messageOf(error)})`;
    const isAgreed = (ready?.status === 'True') === (error === undefined);
    assert.ok(isAgreed, `${seen}, but ${describeCondition(ready)}`);
    tell(`${seen}, and Ready has the reason ${ready?.reason}.`);
  };
  await eventually('Ready to agree with the client', agree, 2 * STATUS_LAG_MS);
}
