import assert from 'node:assert/strict';
import type { ReplicaSet } from '@tonearm/operator/internal/api';
import { awaitSettled } from '../checks/settled.ts';
import { SCALING } from '../expected-errors.ts';
import { local } from '../local-world.ts';
import { BUCKETS, manifestOf, storageName } from '../manifest.ts';
import { holdsFor, untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';

const QUOTA = 'one-more-pod';

/**
 * Adds a replica set of two members while a quota admits only one more pod. That single copy must get no bucket until
 * the quota is deleted.
 */
export const withhold: Step = {
  name: 'withhold',
  causes: () => SCALING,
  weight: 0,
  weightIfFull: 14,
  choices: (shape) => onlyIf(isCalm(shape) && shape.sets === 2),
  next: () => ({ sets: 3 }),
  async run(world) {
    const { cluster, workload, shape, destination } = local(world);
    const setOf = (set: number): Promise<ReplicaSet> =>
      cluster.get(`replicasets/${storageName(set)}`);
    const pods = (await cluster.api.list('pods')).length + 1;
    await cluster.api.request('POST', 'resourcequotas', {
      apiVersion: 'v1',
      kind: 'ResourceQuota',
      metadata: { name: QUOTA },
      spec: { hard: { pods: String(pods) } },
    });
    await world.withFault([], async () => {
      await cluster.api.apply(manifestOf(shape, destination.path, 2));
      const quote = await untilPasses('a condition to quote the quota', async () => {
        const { conditions = [] } = (await cluster.resource()).status ?? {};
        const found = conditions.find(({ message }) => message.includes(`quota: ${QUOTA}`));
        assert.ok(found?.reason === 'PodRejected', JSON.stringify(conditions));
        return found.message;
      });
      world.tell(quote);
      await untilPasses('the admitted pod to lead', async () => {
        const { status } = await setOf(3);
        assert.ok(status?.leader !== undefined, JSON.stringify(status));
      });
      await holdsFor(async () => {
        await workload.requireWrites();
        const counts = (await Promise.all([1, 2, 3].map(setOf))).map(
          ({ status }) => status?.bucketCount ?? 0,
        );
        const [first = 0, second = 0, third] = counts;
        assert.deepEqual([first + second, third], [BUCKETS, 0], 'A single copy has got buckets.');
      });
      await cluster.api.delete(`resourcequotas/${QUOTA}`);
      await awaitSettled(world, { ...shape, replicated: [...shape.replicated, 3] });
    });
    // The other steps expect the third replica set to have one member.
    await cluster.api.apply(world.manifest);
    await cluster.api.patch(`replicasets/${storageName(3)}`, { spec: { replicas: 1 } });
  },
};
