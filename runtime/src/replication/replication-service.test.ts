/** Tests how a follower pulls rows from its leader. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { PeerError, type Peers } from '../net/peers.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import type { PullAnswer } from './core/messages.ts';
import { ReplicationService } from './replication-service.ts';
import type { StorageService } from './storage-service.ts';

const position = { term: 1, sequence: 5 };

/** Runs a follower for `forMs`, or until it receives rows from its leader, and returns what it received. */
async function follow(forMs: number, peers: Peers, http: Peers = peers): Promise<unknown[]> {
  const clock = new SimulatedClock();
  const ended = new AbortController();
  const received: unknown[] = [];
  const storage = {
    copies: { cancelJoin: () => undefined },
    position: { term: 0, sequence: 0 },
    intake: {
      pullRequest: async () => ({ position }),
      receive: async (_request: unknown, answer: unknown) => {
        received.push(answer);
        ended.abort();
        return true;
      },
    },
  } as unknown as StorageService;
  const service = new ReplicationService({
    storage,
    clock,
    logger: silentLogger,
    leadership: {
      current: () => ({ kind: 'follower', term: 1, leader: 'l' }),
      onChange: () => () => undefined,
      proposeInSync: async () => 'unknown',
    },
    addressOf: () => 'leader',
    peers,
    http,
  });
  const running = service.run(ended.signal);
  await clock.advance(forMs);
  ended.abort();
  await running;
  return received;
}

it('pulls over HTTP when the rows are too large for a peer connection', async () => {
  const rows: PullAnswer = {
    kind: 'rows',
    term: 1,
    acknowledged: position,
    inSync: [],
    batches: [],
  };
  const link = { call: () => Promise.reject(new ClusterError('ANSWER_NOT_SENT')) };
  assert.deepEqual(await follow(100, link, { call: async () => rows }), [rows]);
});

for (const [kind, what, times] of [
  ['unknown', 'whose response was lost is retried soon', 4],
  ['not-sent', 'that accepts no connection is retried rarely', 1],
] as const) {
  it(`a leader ${what}`, async (context) => {
    const call = context.mock.fn(() => Promise.reject(new PeerError(kind, 'no rows')));
    await follow(200, { call });
    assert.equal(call.mock.callCount(), times);
  });
}
