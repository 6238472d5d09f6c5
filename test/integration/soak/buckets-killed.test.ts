/** Kills the leader of either side of a bucket transfer under writes, with real processes and a real etcd. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { SHORT_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { findEtcd, type RealEtcd, startEtcd } from '../../support/servers/etcd.ts';
import { ignoring, waitUntil } from '../../support/wait-until.ts';
import { EmployeeWriter } from '../../support/workloads/employee-writer.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';
const BUCKETS = 3000;
const PATIENCE_MS = 180_000;

describe('buckets that move when a leader is killed', { skip: absent }, () => {
  let etcd: RealEtcd;
  let cluster: LocalCluster;
  let writers: readonly EmployeeWriter[];

  before(async () => {
    etcd = await startEtcd(binary!);
    cluster = await LocalCluster.start({
      provider: { kind: 'etcd', endpoints: [etcd.endpoint], prefix: '/buckets/' },
      storages: [2, 2],
      fencingTtlSeconds: SHORT_LEASE_SECONDS,
      bucketCount: BUCKETS,
    });
    writers = [0, 1].map((set) => {
      const through = () => cluster.router;
      return new EmployeeWriter({
        cluster,
        prefix: `of-${set}`,
        through,
        set,
        salaryFrom: 1000 * (set + 1),
      });
    });
  });
  after(async () => {
    await cluster.stop();
    await etcd.stop();
  });

  /** Returns the replica set's bucket count, or undefined while it has no responsive leader. */
  async function bucketsOf(set: number): Promise<number | undefined> {
    for (const instance of cluster.storages[set] ?? []) {
      const status = await instance.status(2000).catch(ignoring(...NOT_SERVING));
      if (status?.replicaSet?.writable === true) return status.replicaSet.bucketCount;
    }
    return undefined;
  }

  const kills = [
    { of: 'source', from: 0, to: 1 },
    { of: 'destination', from: 1, to: 0 },
  ] as const;
  for (const { of, from, to } of kills) {
    it(`all reach the other replica set although the leader of the ${of} is lost`, async () => {
      await cluster.weigh(to, 1);
      await cluster.weigh(from, 0);
      const all = (await bucketsOf(from)) ?? 0;
      await waitUntil('some have moved', async () => {
        const left = await bucketsOf(from);
        return left !== undefined && left < all;
      });
      const left = await bucketsOf(from);
      const leader = await cluster.leaderOf(of === 'source' ? from : to);
      await leader.crash();
      leader.start();
      assert.ok((left ?? 0) > 0, 'it was killed before the last had moved');
      const isDone = async (): Promise<boolean> =>
        (await bucketsOf(from)) === 0 && (await bucketsOf(to)) === BUCKETS;
      await waitUntil(`replica set ${to + 1} has all buckets`, isDone, PATIENCE_MS);
    });
  }

  it('have every acknowledged row exactly once', async () => {
    for (const writer of writers) {
      await writer.acknowledges(20);
      await writer.stop();
      assert.deepEqual(writer.surprises, []);
      assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
    }
  });
});
