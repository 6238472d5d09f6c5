import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { StorageCalls } from './storage-calls.ts';

it('only a read has a request timeout in addition to the timeout of the call', async () => {
  const asked: BucketCall[] = [];
  const router = { call: async (call: BucketCall) => void asked.push(call) };
  const calls = new StorageCalls(router as unknown as RouterService);
  const options = { requestTimeoutMs: 200 };
  for (const mode of ['read', 'write'] as const)
    await calls.ofBucket(1, { fn: 'get', mode, request: null, timeoutMs: 5000, options });
  assert.ok(asked.every(({ isRead }) => isRead));
  assert.deepEqual(
    asked.map(({ timeoutMs, requestTimeoutMs }) => [timeoutMs, requestTimeoutMs]),
    [
      [5000, 200],
      [5000, undefined],
    ],
  );
});
