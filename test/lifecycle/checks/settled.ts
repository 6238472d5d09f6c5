/** Waits until the cluster reports that it is ready and up to date, and then checks that it really matches its spec. */
import assert from 'node:assert/strict';
import type { ReplicaSet } from '@tonearm/operator/internal/api';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { FAILING_OVER } from '../expected-errors.ts';
import { BUCKETS, imageOf, podsOf } from '../manifest.ts';
import type { OperatedCluster } from '../operated-cluster.ts';
import { FLAPPING_MS, SETTLE_MS, STATUS_LAG_MS, untilPasses } from '../patience.ts';
import type { Shape } from '../shape.ts';
import type { World } from '../world.ts';

interface Pod {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly containers: readonly { readonly image: string }[] };
  readonly status?: { readonly conditions?: readonly { type: string; status: string }[] };
}

export async function awaitSettled(world: World, shape = world.shape): Promise<void> {
  const { cluster } = world;
  if (shape.isStalled) return;
  const wanted = {
    Ready: 'True',
    ...(!shape.isEtcdDown && { UpToDate: 'True', Degraded: 'False' }),
  };
  const isSettled = async (): Promise<void> => {
    // Just after a kill, the operator's conditions can still report a healthy cluster. The pod's own status changes
    // sooner, so the pods are checked first.
    const unready = await findUnreadyPod(cluster);
    assert.ok(unready === undefined, `Pod ${unready} is not ready.`);
    // Each ReplicaSet is checked too. Scaling one does not change the Cluster's generation, so the Cluster's conditions
    // may be stale and still look current.
    for (const { metadata, spec, status } of await cluster.api.list<ReplicaSet>('replicasets')) {
      const isDone =
        status?.observedGeneration === metadata.generation &&
        status?.readyReplicas === spec.replicas &&
        status.replicas === spec.replicas;
      assert.ok(isDone, `ReplicaSet ${metadata.name} has the status ${JSON.stringify(status)}.`);
    }
    await cluster.requireConditions(wanted);
    assert.notEqual((await cluster.condition('Degraded'))?.reason, 'Rechecking');
  };
  // The timeout grows with the number of instances, because a rollout restarts them one at a time.
  const instances = shape.routers + shape.sets * shape.replicas + shape.replicated.length;
  const limitMs = Math.max((instances * SETTLE_MS) / 2, FLAPPING_MS);
  await untilPasses('the cluster to settle', isSettled, limitMs);
  await requireSpec(world, shape);
  await untilPasses('the bucket counts', () => requireBalance(world), STATUS_LAG_MS);
}

export async function findUnreadyPod(cluster: OperatedCluster): Promise<string | undefined> {
  return (await cluster.api.list<Pod>('pods')).find(
    ({ status }) => status?.conditions?.find(({ type }) => type === 'Ready')?.status !== 'True',
  )?.metadata.name;
}

async function requireSpec({ cluster, workload }: World, shape: Shape): Promise<void> {
  const pods = (await cluster.api.list<Pod>('pods')).filter(
    ({ metadata }) => metadata.name.includes('-storage-') && !metadata.deletionTimestamp,
  );
  const expected = Array.from({ length: shape.sets }, (_, index) => index + 1).flatMap((set) =>
    podsOf(shape, set).map((pod) => `${pod} ${imageOf(shape)}`),
  );
  const found = pods.map(({ metadata, spec }) => `${metadata.name} ${spec.containers[0]?.image}`);
  assert.deepEqual(found.toSorted(), expected, `The cluster has settled with ${found.join(', ')}.`);
  // The status may not show yet that the router was killed.
  const read = despite([UNREACHABLE, FAILING_OVER], () => workload.sections());
  const { setting } = await waitUntil('the config', read, STATUS_LAG_MS);
  const message = `The cluster has settled with the setting ${JSON.stringify(setting)}.`;
  assert.deepEqual(setting, { value: shape.setting }, message);
}

async function requireBalance({ cluster, shape, mayHaveUnevenCounts }: World): Promise<void> {
  const counts = (await cluster.api.list<ReplicaSet>('replicasets'))
    .filter(({ metadata }) => metadata.name.includes('-storage-'))
    .map(({ status }) => status?.bucketCount);
  if (mayHaveUnevenCounts)
    assert.equal(
      counts.reduce((a = 0, b = Number.NaN) => a + b, 0),
      BUCKETS,
    );
  else assert.deepEqual(counts, Array<number>(shape.sets).fill(BUCKETS / shape.sets));
}
