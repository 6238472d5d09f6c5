/** Rolls out a broken image, and rolls it back, while writes flow through the Service. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { kstatusOf } from '../../../../operator/src/testing/kstatus.ts';
import type { OperatedCluster } from '../../../support/clusters/operated-cluster.ts';
import type { EmployeeWriter } from '../../../support/workloads/employee-writer.ts';

/** The image in the example's manifest. */
export const IMAGE = 'localhost/tonearm/employees:dev';
export const BROKEN_IMAGE = 'localhost/tonearm/missing:1';

export async function imagesOf(up: OperatedCluster): Promise<readonly (string | undefined)[]> {
  return (await up.pods()).map(({ spec }) => spec.containers[0]?.image).toSorted();
}

export function itRollsBack(up: OperatedCluster): void {
  let writer: EmployeeWriter;
  before(async () => {
    writer = up.startWriter('rolling', 1000);
    await up.reaches('Healthy', 'Degraded');
    await writer.acknowledges(20);
  });
  after(() => writer.stop());

  it('returns the failed pod to the last working image with autoRollback, and keeps the spec', async () => {
    const uids = new Set((await up.pods()).map(({ metadata }) => metadata.uid));
    await up.editSpec({ image: BROKEN_IMAGE, rollout: { autoRollback: true } });
    const { spec, status } = await up.wait('the rollback is complete', async () => {
      const cluster = await up.resource();
      const { rollout, readyInstances } = cluster.status ?? {};
      const isBack = rollout?.rolledBack !== undefined && rollout.outdatedInstances === 0;
      return isBack && readyInstances === 4 && kstatusOf(cluster) === 'Failed' && cluster;
    });
    assert.equal(spec.image, BROKEN_IMAGE);
    assert.equal(status?.rollout?.rolledBack?.replicaSet, 'employees-storage-1');
    assert.match(await up.reaches('RolledBack'), /Pod employees-storage-1-\d .*ErrImagePull/);
    assert.deepEqual(await imagesOf(up), [IMAGE, IMAGE, IMAGE, IMAGE]);
    assert.equal((await up.pods()).filter(({ metadata }) => !uids.has(metadata.uid)).length, 1);
    await up.editSpec({ image: IMAGE, rollout: null });
    await up.reaches('Realised');
  });

  it('has failed no write and lost none', async (t) => {
    await writer.acknowledges(20);
    t.diagnostic(`${writer.acknowledged.length} writes, longest gap ${writer.longestGapMs} ms`);
    await writer.stop();
    assert.deepEqual([...writer.answers], [[201, writer.acknowledged.length]]);
    assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
  });
}
