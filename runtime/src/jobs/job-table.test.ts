import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { createSpace } from '../sharding/spaces/space-access.ts';
import { BUCKET_SPACE, bucketFormat, bucketIndexes } from '../storage/core/buckets/bucket-row.ts';
import { EngineStorage } from '../test-doubles/storages/engine-storage.ts';
import { jobSpace } from './core/job-row.ts';
import type { NewJob } from './core/messages.ts';
import { JobTable } from './job-table.ts';

const [SENT, KEPT] = [1, 2];

/** Stores 1,000 timers for the time 100 in a bucket that is being sent, and one for the time 200 in another bucket. */
async function timersInTransit(): Promise<EngineStorage> {
  const storage = new EngineStorage();
  await createSpace(storage, { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes });
  await createSpace(storage, jobSpace);
  await storage.write((rows) => {
    const table = new JobTable(rows, storage.buckets, 0);
    const add = (bucketId: number, delayMs: number): unknown =>
      table.add(timer(delayMs), { bucketId, user: 'admin', tag: 'a', turn: 0 });
    for (const id of [SENT, KEPT]) rows.replace(BUCKET_SPACE, [id, 'active', 1, null, null]);
    for (let count = 0; count < 1000; count++) add(SENT, 100);
    add(KEPT, 200);
    rows.replace(BUCKET_SPACE, [SENT, 'sending', 2, null, null]);
  });
  return storage;
}

function timer(delayMs: number): NewJob {
  return {
    ...{ name: 'remind', key: ['ada'], input: new Uint8Array([0xc0]), delayMs, at: null },
    ...{ order: null, priority: 0, ttlMs: null, leaseMs: 1000, target: null },
    ...{ failuresMax: 1, whenExhausted: 'bury' },
  };
}

describe('the timers of a bucket that is being sent', () => {
  it('are not scanned while they are not due', async () => {
    const storage = await timersInTransit();
    const before = storage.engine.operations.select;
    await storage.write((rows) => {
      const table = new JobTable(rows, storage.buckets, 50);
      assert.deepEqual([table.wake(), table.nextWakeAt], [[], 100]);
    });
    assert.equal(storage.engine.operations.select - before, 2);
  });

  it('neither fire nor hide the timers of other buckets once they are due', async () => {
    const storage = await timersInTransit();
    await storage.write((rows) => {
      const early = new JobTable(rows, storage.buckets, 150);
      assert.deepEqual([early.wake(), early.nextWakeAt], [[], 200]);
      const late = new JobTable(rows, storage.buckets, 200);
      assert.deepEqual(
        late.wake().map(({ bucketId }) => bucketId),
        [KEPT],
      );
    });
  });
});
