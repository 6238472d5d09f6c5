/** Changes the image of two routers and two storages, while writes flow through the Service. */
import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import {
  BROKEN_IMAGE,
  IMAGE,
  imagesOf,
  itRollsBack,
} from '../../integration/up/steps/image-rollout.ts';
import { exampleWithOneStorage } from '../../support/clusters/operated-cluster.ts';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

describeSimulated('a rolling update', () => {
  const up = operatedCluster();
  before(() => up.launch(exampleWithOneStorage().replace('Replicas: 1', 'Replicas: 2')));

  it('stops at one pod when the image is broken, and recovers when the spec is reverted', async () => {
    await up.editSpec({ image: BROKEN_IMAGE });
    assert.match(await up.reaches('RolloutFailed'), /Pod employees-storage-1-\d .*ErrImagePull/);
    assert.deepEqual(await imagesOf(up), [IMAGE, IMAGE, IMAGE, BROKEN_IMAGE]);
    await up.editSpec({ image: IMAGE });
    await up.reaches('Realised');
    assert.deepEqual(await imagesOf(up), [IMAGE, IMAGE, IMAGE, IMAGE]);
  });

  // Its writer starts before the first test of the suite.
  itRollsBack(up);
});
