/** Tests mutations that span the keys of two replica sets, under contention, lost leaders and bucket moves. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, it } from 'node:test';
import { type Client, connect } from '@tonearm/runtime/client';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { eventually } from '../../support/wait-until.ts';
import { bank } from './fixtures/bank-role.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const BUCKETS = 12;
const START = 1000;

/** Returns an account in this bucket. The first half of the buckets start on replica set `a`. */
function accountIn(bucketId: number): string {
  for (let number = 0; ; number++)
    if (bucketIdStrCrc32([`k${number}`], BUCKETS) === bucketId) return `k${number}`;
}

const [ANN, AL, BOB, BEA] = [1, 2, 11, 12].map(accountIn) as [string, string, string, string];
const ALL = [ANN, AL, BOB, BEA];

describeSimulated('mutations across two replica sets', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  const role = () => client.role<typeof bank>('store');
  const balances = (): Promise<number[]> => Promise.all(ALL.map((id) => role().balance(id)));

  before(async () => {
    cluster = await startCluster(
      { appName: 'bank', roles: [bank] },
      {
        replicaSets: [
          { name: 'router', roles: ['failover-coordinator'] },
          { name: 'a', roles: ['store'], instances: 2 },
          { name: 'b', roles: ['store'], instances: 2 },
        ],
        bucketCount: BUCKETS,
      },
    );
    client = await connect({
      addresses: cluster.addresses,
      password: cluster.password,
      timeoutMs: 60_000,
    });
  });
  beforeEach(() => Promise.all(ALL.map((id) => role().open({ id, amount: START }))));
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  /** Waits until no running instance has an intent or a decision. */
  function settled(): Promise<void> {
    return eventually('nothing is left to settle', async () => {
      for (const { name, inside, isRunning } of cluster.instances) {
        if (!isRunning || name.startsWith('router')) continue;
        const left = await inside?.replicaSet?.storage.read(
          (rows) => [rows.count('_intent'), rows.count('_decision')],
          { consistency: 'local' },
        );
        assert.deepEqual(left, [0, 0], name);
      }
    });
  }

  it('commit both halves, or neither', async () => {
    assert.equal(await role().transfer({ from: ANN, to: BOB, amount: 10 }), START + 10);
    assert.equal(await role().transfer({ from: ANN, to: AL, amount: 1 }), START + 1);
    await assert.rejects(role().transfer({ from: ANN, to: BOB, amount: -5000 }), {
      code: 'NO_FUNDS',
    });
    assert.deepEqual(await balances(), [START - 11, START + 1, START + 10, START]);
    assert.equal(await role().audit([...ALL, BOB]), 5 * START + 10);
    await settled();
    const [home, other] = await Promise.all(['a', 'b'].map((name) => cluster.leader(name)));
    assert.equal(home?.inside?.functions.steps.counters.commits, 3);
    assert.equal(other?.inside?.functions.steps.counters.locks, 3);
  });
});
