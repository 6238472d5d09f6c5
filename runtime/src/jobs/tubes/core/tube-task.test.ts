import assert from 'node:assert/strict';
import { it } from 'node:test';
import { DURATION_MS_MAX, INPUT_BYTES_MAX, newJobSchema } from '../../core/messages.ts';
import { FIFO_DRIVER, readPutOptions, readTubes } from './tube-config.ts';
import { lowestNumberOf, newTask, readTaskId, taskOf } from './tube-task.ts';

const DATA = Uint8Array.of(1);

function put(ofTube: object, ofPut: unknown, data = DATA) {
  const tube = readTubes({ mail: ofTube }).get('mail')!;
  return newJobSchema.parse(newTask(tube, data, readPutOptions(ofPut), 'key'));
}

it('a task takes its options from the put, then from the tube, and its ttr from the ttl', () => {
  const tube = { ttl: 43, pri: 17 };
  assert.partialDeepStrictEqual(put(tube, []), { ttlMs: 43_000, leaseMs: 43_000, priority: 17 });
  assert.partialDeepStrictEqual(put(tube, { ttr: 0.1, priority: 0, delay: 2 }), {
    ...{ ttlMs: 43_000, leaseMs: 100, priority: 0, delayMs: 2000 },
  });
});

it('the driver fifo ignores times and priorities, but keeps the release limit', () => {
  const task = put({ driver: FIFO_DRIVER, ttl: 1, release_limit: 5 }, { delay: 1, pri: 3 });
  assert.partialDeepStrictEqual(task, {
    ...{ ttlMs: null, leaseMs: DURATION_MS_MAX, priority: 0, delayMs: 0 },
    ...{ failuresMax: 5, whenExhausted: 'delete' },
  });
});

it('a task that is too large, and a tube that takes the name of a dead letter queue, are rejected', () => {
  assert.throws(() => put({}, null, new Uint8Array(INPUT_BYTES_MAX + 1)), { field: 'data' });
  const tubes = { a: { release_limit_policy: 'DLQ' }, a_dlq: {} };
  assert.throws(() => readTubes(tubes), /a_dlq could not be created/);
});

it('a task ID names its bucket and number, and is not reused a second later', () => {
  const now = Date.UTC(2030, 0);
  const number = lowestNumberOf('tube:mail', now);
  assert.ok(lowestNumberOf('tube:mail', now + 1000) > number);
  for (const bucketId of [1, 30_000]) {
    const [id] = taskOf({ bucketId, number, state: 'ready', input: DATA }, 30_000);
    assert.deepEqual(readTaskId(id, 30_000), { bucketId, number });
  }
});
