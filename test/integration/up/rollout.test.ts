/** Changes the image and the credentials of two routers and two storages, while writes flow through the Service. */
import { after, before, describe } from 'node:test';
import { exampleWithOneStorage, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { itChangesCredentials } from './steps/credentials.ts';
import { itRollsBack } from './steps/image-rollout.ts';

describe('a cluster under load', () => {
  const up = new OperatedCluster();
  before(() => up.launch(exampleWithOneStorage().replace('Replicas: 1', 'Replicas: 2')));
  after(() => up.remove());

  describe('a rolling update', () => itRollsBack(up));
  describe('credentials of a running cluster', () => itChangesCredentials(up));
});
