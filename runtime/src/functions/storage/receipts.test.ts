import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
} from '../../storage/core/buckets/bucket-row.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { KEY_RECEIPTS } from '../core/receipt-row.ts';
import { Receipts } from './receipts.ts';

const HOUR_MS = 3_600_000;

function hoursOfKey(leadHours: number, routerHours = 0, isConfirmed = true): number {
  const clock = new SimulatedClock();
  const tie = leadHours === 0 ? undefined : { lagMs: 0, leadMs: leadHours * HOUR_MS };
  const timeFor: ClockTrust['timeFor'] = () => (isConfirmed ? clock.wallMs() : undefined);
  const trust = { tie, timeFor } as ClockTrust;
  const deadline = clock.wallMs() + routerHours * HOUR_MS;
  const receipts = new Receipts({ bytes: 1024, idempotencyKeyTtlMs: 24 * HOUR_MS }, clock, trust);
  const { expires } = receipts.slotOf('pay', {
    ...{ input: encode(1), user: 'u', key: ['ada'], bucketId: 7, waitMs: 5 },
    ...{ id: 'i', isIdempotencyKey: true, isRepeat: false, deadline },
  });
  return (expires - clock.wallMs()) / HOUR_MS;
}

describe('an idempotency key that is stored during a tie between clocks', () => {
  it('is dated by the latest clock, but lasts at most twice as long', () => {
    assert.deepEqual(
      [0, 3, 365 * 24].map((hours) => hoursOfKey(hours)),
      [24, 27, 48],
    );
  });
});

describe('an idempotency key that a leader stores before peers have confirmed its clock', () => {
  it("lasts for its lifetime by the router's clock too", () => {
    assert.equal(hoursOfKey(0, 365 * 24, false), 366 * 24);
    assert.equal(hoursOfKey(0, -365 * 24, false), 24);
    assert.equal(hoursOfKey(0, 1, true), 24);
  });
});

/** Stores a key that lasts 20 more hours, and returns how long the record of a job's end lasts that was meant to last one. */
async function hoursOfEnd(time: 'right' | 'unconfirmed' | 'tied', uptimeMs = 0): Promise<number> {
  const clock = new SimulatedClock();
  const tie = time === 'tied' ? { lagMs: 0, leadMs: 2 * HOUR_MS } : undefined;
  const trust = { tie, timeFor: () => (time === 'unconfirmed' ? undefined : clock.wallMs()) };
  const limits = { bytes: 1e6, idempotencyKeyTtlMs: 24 * HOUR_MS };
  const receipts = new Receipts(limits, clock, trust as unknown as ClockTrust);
  await clock.advance(uptimeMs);
  const now = clock.wallMs();
  const storage = new EngineStorage();
  await createSpace(storage, { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes });
  return storage.write((rows) => {
    for (const id of [1, 2]) rows.replace(BUCKET_SPACE, [id, 'active', 1, null, null]);
    Receipts.create(rows);
    const none = new Uint8Array();
    rows.insert(KEY_RECEIPTS, [1, none, now + 20 * HOUR_MS, true, none, null]);
    receipts.recordJobEnd(rows, { bucketId: 2, jobId: 'j', expires: now + HOUR_MS }, []);
    return (Number(rows.max(KEY_RECEIPTS, [2])?.[2]) - now) / HOUR_MS;
  });
}

describe('a lasting receipt', () => {
  it('lasts as long as the stored ones while the clock of a starting leader may be behind', async () => {
    assert.deepEqual(
      [await hoursOfEnd('right'), await hoursOfEnd('unconfirmed'), await hoursOfEnd('tied')],
      [1, 20, 20],
    );
  });

  it('is dated by the latest clock in a tie that goes on', async () => {
    assert.equal(await hoursOfEnd('tied', 60_000), 3);
  });
});
