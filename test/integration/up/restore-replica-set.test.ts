/**
 * Tests a storage replica set that loses both its volumes under load, while a third member joins empty. The test
 * restores the replica set with the command that a status condition suggests.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { describe, it } from 'node:test';
import type { ReplicaSet } from '@tonearm/operator/api';
import { backupOverviewSchema, bucketMapSchema } from '@tonearm/runtime/contract';
import { RunningCluster } from '../../lifecycle/running-cluster.ts';
import { bucketsOf, idsIn, LedgerWriter, readIds } from '../../support/ledger-writer.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { needsKubectl } from '../../support/tonearm-up.ts';
import { eventually, isOneOf } from '../../support/wait-until.ts';

const fixtures = path.join(import.meta.dirname, '../../local/fixtures/backup');
/** Each listing of the backups reads the whole archive. */
const POLL_MS = 500;
const OPTIONS = { application: fixtures, provider: 'stateboard', timeoutMs: 60_000 } as const;
const BUCKETS = 30;
const ALL = idsIn([1, BUCKETS]);
const LOST = 'shop-storage-2';
const PODS = [`${LOST}-0`, `${LOST}-1`];
const PAUSED = 'tonearm.dev/paused';
const QUOTA = {
  apiVersion: 'v1',
  kind: 'ResourceQuota',
  metadata: { name: 'no-pods' },
  spec: { hard: { pods: '0' } },
};
/** A write was sent to a leader, and a busy machine has delayed the reply beyond the writer's two seconds. */
const SLOW_REPLY =
  /\b(OUTCOME_UNKNOWN|PEER_UNREACHABLE|NO_LEADER) .*(no answer|not replicated to all required instances) in time/;

function manifestWith(backup?: object): object {
  const replicaSets = [
    { name: 'router', initialReplicas: 1, roles: ['failover-coordinator', 'crud-router'] },
    { name: 'storage', count: 2, initialReplicas: 2, roles: ['storage'], volume: { size: '1Gi' } },
  ];
  const failover = { fencing: { ttlSeconds: 10 } };
  const spec = { image: 'localhost/formats', bucketCount: BUCKETS, replicaSets, failover, backup };
  return {
    apiVersion: 'tonearm.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name: 'shop' },
    spec,
  };
}

describe('a storage replica set that loses both volumes under load', needsKubectl, () => {
  it('gets back every archived write, while the other one serves', async (t) => {
    await using up = new RunningCluster(OPTIONS);
    const directory = path.join(up.folder, 'backups');
    await up.serve(manifestWith({ destination: { directory }, archiveIntervalSeconds: 1 }));
    const client = await up.client();
    const get = (route: string): Promise<unknown> => up.admin('GET', route);
    const condition = async (type: string): Promise<string> => {
      const found = await up.condition(type);
      return `${found?.reason}: ${found?.message}`;
    };
    const archived = (): Promise<string> => {
      const now = new Date().toISOString();
      return up.wait(
        'the archive',
        async () => {
          const { recoverable } = backupOverviewSchema.parse(await get('/admin/backups'));
          return recoverable.find(({ to }) => to > now)?.to;
        },
        POLL_MS,
      );
    };
    const writer = new LedgerWriter(client, BUCKETS);
    t.after(() => writer.stop());
    writer.start();
    await writer.reaches(ALL);
    await up.tonearm('backup', 'create');
    await writer.reaches(ALL);
    const archivedUntil = await archived();
    const map = bucketMapSchema.parse(await get('/admin/rebalancer/map'));
    const [others, own] = [bucketsOf(map, 'shop-storage-1'), bucketsOf(map, LOST)];

    // The pause keeps the third member from joining until the other two are lost, and the quota keeps those away until
    // it has joined.
    await up.api.patch('clusters/shop', { metadata: { annotations: { [PAUSED]: 'true' } } });
    await up.awaitConditions({ UpToDate: 'False Paused' });
    for (const kind of ['replicasets', 'statefulsets'])
      await up.api.patch(`${kind}/${LOST}`, { spec: { replicas: 3 } });
    await up.wait('the third pod', async () => (await up.api.list('pods')).length === 6);
    await up.api.apply(QUOTA);
    await up.kubectl('delete', 'pvc', ...PODS.map((pod) => `data-${pod}`), '--wait=false');
    await up.kubectl('delete', 'pod', ...PODS, '--force', '--grace-period=0');
    await up.api.patch('clusters/shop', { metadata: { annotations: { [PAUSED]: null } } });
    await eventually('the quota is quoted, and the third member has joined', async () => {
      assert.match(await condition('Degraded'), /^PodRejected: .*exceeded quota: no-pods/);
      assert.match(await condition('SinglePointOfFailure'), /storage-2 has 0 of its 3 members/);
      const { status } = await up.get<ReplicaSet>(`trs/${LOST}`);
      assert.equal(status?.members?.[2]?.state, 'RolesConfigured');
    });
    await up.api.delete('resourcequotas/no-pods');
    const command = await up.wait(
      'the offer',
      async () =>
        /^InstanceLostData: .*Otherwise, kubectl (.*?) restores it/.exec(
          await condition('Degraded'),
        )?.[1],
    );
    await writer.reaches(others);
    await up.kubectl(...command.split(' '));
    const time = await up.wait(
      'the event',
      async () =>
        /was restored at \S+, with 15 buckets and its writes up to (\S+)\. No bucket is lost/.exec(
          JSON.stringify(await up.get('events')),
        )?.[1],
    );
    assert.ok(time >= archivedUntil);
    await writer.reaches(ALL);
    await up.wait('all instances', async () => (await condition('Degraded')).startsWith('Healthy'));
    await writer.stop();
    await eventually('the ReplicaSet is ready too', async () => {
      const { metadata, status } = await up.get<ReplicaSet>(`trs/${LOST}`);
      assert.equal(metadata.annotations?.['tonearm.dev/restore-from-backup'], undefined);
      assert.equal(status?.readyReplicas, 3);
    });

    const ids = await readIds(client);
    const found = new Set(ids);
    assert.equal(found.size, ids.length);
    const needed = writer.entries.filter(
      ({ bucket, acknowledgedMs }) => !own.includes(bucket) || acknowledgedMs < Date.parse(time),
    );
    assert.deepEqual(
      needed.filter(({ id }) => !found.has(id)),
      [],
    );
    // Writes to the surviving replica sets must not fail.
    const refused = writer.failures.filter(({ bucket }) => others.includes(bucket));
    assert.deepEqual(
      refused.filter(({ error }) => !isOneOf([SLOW_REPLY], error)),
      [],
    );
    await archived();
    await up.wait('WalArchived', async () =>
      (await condition('WalArchived')).startsWith('Archiving'),
    );
    // The restore has discarded what the replica set wrote after the restore point. A time shortly after that point
    // must therefore no longer be listed as recoverable.
    const { recoverable } = backupOverviewSchema.parse(await get('/admin/backups'));
    const later = new Date(Date.parse(time) + 500).toISOString();
    assert.deepEqual(
      recoverable.filter(({ from, to }) => from <= later && later <= to),
      [],
    );

    await t.test(
      'and the whole cluster is restored from the same archive',
      onlyInSoak,
      async () => {
        await up.stop();
        await using clone = new RunningCluster(OPTIONS);
        await clone.serve(manifestWith(), '--restore', directory);
        assert.deepEqual(await readIds(await clone.client()), ids);
      },
    );
  });
});
