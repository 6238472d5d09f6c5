/** Tests how a leader change affects clients, on one cluster of real processes with a real etcd. */
import { after, before, describe } from 'node:test';
import { findEtcd, startEtcd } from '../support/etcd.ts';
import { LocalCluster } from '../support/local-cluster.ts';
import { describeCrudWrites } from './router-writes/crud-writes.ts';
import { describeHttpWrites } from './router-writes/http-writes.ts';
import { describeStatusWatchers } from './router-writes/status-watchers.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

describe('a storage whose leader changes', { skip: absent }, () => {
  const running = new AsyncDisposableStack();
  let cluster: LocalCluster;

  before(async () => {
    const etcd = running.adopt(await startEtcd(binary!), (started) => started.stop());
    const starting = LocalCluster.start({
      provider: { kind: 'etcd', endpoints: [etcd.endpoint], prefix: '/writes/' },
      storages: [2],
      fencingTtlSeconds: 2,
    });
    cluster = running.use(await starting);
  });
  after(() => running.disposeAsync());

  describeStatusWatchers(() => cluster);
  describeHttpWrites(() => cluster);
  describeCrudWrites(() => cluster);
});
