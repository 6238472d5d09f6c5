/** Lets the suites in this folder share a cluster. Each takes the cluster as the previous one has left it. */
import assert from 'node:assert/strict';
import { after, before } from 'node:test';
import { LocalCluster, type LocalClusterOptions } from '../../support/local-cluster.ts';

export type SharedCluster = () => LocalCluster;

/** Starts a cluster with its own stateboard before the file's first test, and kills it after the last. */
export function shareCluster(options: Omit<LocalClusterOptions, 'provider'>): SharedCluster {
  let cluster: LocalCluster | undefined;
  before(async () => {
    cluster = await LocalCluster.start({ ...options, provider: 'stateboard' });
  });
  after(() => cluster?.stop());
  return () => cluster ?? assert.fail('The cluster has not started.');
}
