/** How a follower comes to the rows of its leader. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ClusterError } from '../core/errors.ts';
import type { PullAnswer } from '../core/replication/messages.ts';
import { silentLogger } from '../foundation/logger.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { ReplicationService } from './replication-service.ts';
import type { StorageService } from './storage-service.ts';

it('rows that are too many for a link come over HTTP', async () => {
  const position = { term: 1, sequence: 5 };
  const rows: PullAnswer = {
    ...{ kind: 'rows', term: 1, acknowledged: position, inSync: [], batches: [] },
  };
  const clock = new SimulatedClock();
  const ended = new AbortController();
  const received: unknown[] = [];
  const storage = {
    pullRequest: async () => ({ position }),
    receive: async (_request: unknown, answer: unknown) => {
      received.push(answer);
      ended.abort();
      return true;
    },
  } as unknown as StorageService;
  const service = new ReplicationService({
    ...{ storage, clock, logger: silentLogger },
    leadership: {
      current: () => ({ kind: 'follower', term: 1, leader: 'l' }),
      onChange: () => () => undefined,
      proposeInSync: async () => 'unknown',
    },
    addressOf: () => 'leader',
    peers: { call: () => Promise.reject(new ClusterError('ANSWER_NOT_SENT')) },
    http: { call: async () => rows },
  });
  const running = service.run(ended.signal);
  await clock.advance(100);
  ended.abort();
  await running;
  assert.deepEqual(received, [rows]);
});
