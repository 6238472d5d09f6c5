import assert from 'node:assert/strict';
import { once } from 'node:events';
import { it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { JobWorker } from './job-worker.ts';

it('a worker reports no failure of a handler that it has aborted for want of a leader', async () => {
  const clock = new SimulatedClock();
  const stop = new AbortController();
  const asked = new Set<string>();
  const worker = new JobWorker({
    ...{ clock, signal: stop.signal, concurrency: 1, onError: () => stop.abort() },
    async handler(_input, { signal }) {
      await once(signal, 'abort');
      signal.throwIfAborted();
    },
    async ask({ kind }) {
      asked.add(kind);
      if (kind !== 'take') throw new ClusterError('NO_LEADER');
      return [{ id: '1-1-a', attempt: 1, enqueuedAt: 0, leaseMs: 100, input: null }];
    },
  });
  await Promise.all([worker.run(), clock.advance(1000)]);
  assert.deepEqual([...asked], ['take', 'touch']);
});
