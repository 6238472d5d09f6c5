import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  type Exchange,
  SimulatedNetwork,
} from '../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { SimulatedClock } from '../../runtime/src/testing/simulated-clock.ts';
import { SimulatedInstance } from './replication/replication-instance.ts';
import { LeadershipStore } from './replication/replication-leadership.ts';
import { addRow } from './replication/replication-rows.ts';
import { StreamWatch } from './replication/replication-stream.ts';

const [SET, A, B] = [0, 1, 2].map((last) => `00000000-0000-4000-8000-00000000000${last}`) as [
  string,
  string,
  string,
];

it('a follower that stops gracefully does not stall writes', async () => {
  const [clock, random] = [new SimulatedClock(), new SeededRandom(1)];
  const violate = (text: string): void => assert.fail(text);
  const store = new LeadershipStore(clock, random, () => undefined);
  const stream = new StreamWatch({ seed: 1, violate, diskOf: () => undefined });
  const onAnswer = (exchange: Exchange): void => stream.answered(exchange);
  const world = {
    clock,
    random,
    store,
    replicaSetUuid: SET,
    logMode: 'fsync' as const,
    limits: {},
    network: new SimulatedNetwork({ clock, random, onAnswer }),
    stream,
    required: undefined,
    bug: undefined,
    instances: [A, B],
    onWritable: () => undefined,
    onEnd: () => undefined,
    onLog: () => undefined,
    onViolation: violate,
  };
  const [leader, follower] = [new SimulatedInstance(A, world), new SimulatedInstance(B, world)];
  store.appoint({ term: 1, leader: A, inSync: [leader.seat, follower.seat], version: 1 });
  const started = Promise.all([leader.start(), follower.start()]);
  await clock.advance(3000);
  await started;
  let longestMs = 0;
  for (let id = 1; id <= 200; id++) {
    const sentMs = clock.monotonicMs();
    const row = { id, isSync: false };
    void leader.storage
      ?.write((transaction) => addRow(transaction, row))
      .then(() => {
        longestMs = Math.max(longestMs, clock.monotonicMs() - sentMs);
      });
    if (id === 100) void follower.replication?.stops().then(() => follower.kill());
    await clock.advance(5);
  }
  await clock.advance(1000);
  assert.deepEqual(store.record?.inSync, [leader.seat]);
  assert.ok(longestMs > 0 && longestMs < 150, `${longestMs} ms`);
});
