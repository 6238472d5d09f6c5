/** Hands a cluster from one site to another and back through a real S3 server, and then recovers from losing the site. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Archive, NodeStores, overviewOf } from '@tonearm/runtime/data';
import { SeededRandom } from '@tonearm/runtime/testing';
import { requireMatch } from '../../lifecycle/checks/rows.ts';
import { rangesOf } from '../../lifecycle/destination.ts';
import { manifestOf, storageName } from '../../lifecycle/manifest.ts';
import { eventually } from '../../lifecycle/patience.ts';
import { RunningCluster } from '../../lifecycle/running-cluster.ts';
import { FIRST_SHAPE } from '../../lifecycle/shape.ts';
import { PRECISION_MS } from '../../lifecycle/steps/restore.ts';
import {
  awaitConditions,
  requireReadOnly,
  requireTakenOver,
  withSpec,
} from '../../lifecycle/steps/site.ts';
import { CLIENT_TIMEOUT_MS, Workload } from '../../lifecycle/workload.ts';
import type { Incarnation } from '../../lifecycle/world.ts';
import { hasS3, NO_METADATA, S3_BUCKET, S3_KEYS, startS3 } from '../../support/s3.ts';

const SETS = 3;
const RESTORE = ['--restore', `s3://${S3_BUCKET}`];

it('a cluster switches sites and back without loss, and survives the loss of a site', {
  skip: !hasS3() && 'no SeaweedFS',
}, async (t) => {
  const s3 = await startS3();
  const sites: Incarnation[] = [];
  t.after(async () => {
    for (const { cluster, workload } of sites) {
      await workload.stopLoad().catch(() => undefined);
      await cluster.stop();
      cluster.up.remove();
    }
    await s3[Symbol.asyncDispose]();
  });
  Object.assign(process.env, S3_KEYS, { AWS_ENDPOINT_URL: s3.endpoint });
  const bucket = { bucket: S3_BUCKET, endpoint: s3.endpoint };
  const destination = { s3: { ...bucket, credentialsSecretName: 's3' } };
  const manifest = (sets: number, changes: object = {}): object => {
    const base = manifestOf({ ...FIRST_SHAPE, sets }, '') as { spec: { env: readonly object[] } };
    const env = [
      ...base.spec.env,
      ...Object.entries(NO_METADATA).map(([name, value]) => ({ name, value })),
    ];
    return withSpec(base, { env, backup: { destination, archiveIntervalSeconds: 1 }, ...changes });
  };
  const start = async (sets: number, ...flags: readonly string[]): Promise<Incarnation> => {
    const cluster = new RunningCluster();
    const site = { cluster, workload: new Workload(cluster, new SeededRandom(sites.length)) };
    sites.push(site);
    assert.ok(
      await cluster.start(manifest(sets, { backup: undefined }), ...flags),
      cluster.up.output,
    );
    const data = Object.fromEntries(
      Object.entries(S3_KEYS).map(([key, value]) => [key, btoa(value)]),
    );
    await cluster.kubernetes('POST', 'secrets', {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 's3' },
      data,
    });
    await cluster.apply(manifest(sets));
    await awaitConditions(cluster, { WalArchived: 'True' });
    return site;
  };
  const handOver = async (from: Incarnation, seal: string): Promise<Incarnation> => {
    assert.deepEqual(await from.workload.writeMany(100, CLIENT_TIMEOUT_MS), []);
    from.workload.startLoad();
    await from.cluster.apply(manifest(SETS));
    await eventually('the last replica set to get buckets', async () => {
      const { status } = await from.cluster.get<{ status?: { bucketCount?: number } }>(
        `replicasets/${storageName(SETS)}`,
      );
      assert.ok((status?.bucketCount ?? 0) > 0);
    });
    await from.cluster.apply(manifest(SETS, { seal }));
    await awaitConditions(from.cluster, { Sealed: 'True' });
    await from.workload.stopLoad();
    await requireReadOnly(from);
    const to = await start(SETS, ...RESTORE, '--restore-seal', seal);
    await requireTakenOver(from, to);
    await from.cluster.stop();
    return to;
  };

  const { cluster, workload } = await handOver(
    await handOver(await start(SETS - 1), 'to-b'),
    'to-a',
  );

  assert.deepEqual(await workload.writeMany(100, CLIENT_TIMEOUT_MS), []);
  const writtenMs = Date.now();
  workload.startLoad();
  const credentials = {
    access_key_id: S3_KEYS.AWS_ACCESS_KEY_ID,
    secret_access_key: S3_KEYS.AWS_SECRET_ACCESS_KEY,
  };
  const archive = await Archive.open(new NodeStores(), {
    destination: { kind: 's3', ...bucket },
    credentials,
  });
  const reportedMs = await eventually('the archive to reach the writes', async () => {
    const toMs = rangesOf(await overviewOf(archive), cluster.uuid).at(-1)?.toMs ?? 0;
    assert.ok(toMs > writtenMs + PRECISION_MS);
    return toMs;
  });
  for (let set = 1; set <= SETS; set++)
    process.kill(-cluster.pidOf(`${storageName(set)}-0`), 'SIGKILL');
  await Promise.all([workload.stopLoad(), cluster.stop()]);
  const promoted = await start(SETS, ...RESTORE);
  const cut = { acknowledgedByMs: reportedMs - PRECISION_MS, sentByMs: Date.now() };
  requireMatch('The promoted cluster', workload.ledger, await promoted.workload.read(), cut);
  assert.deepEqual(await promoted.workload.writeMany(24, CLIENT_TIMEOUT_MS), []);
});
