/** Lets several suites share a cluster. Each takes the cluster as the previous one has left it. */
import assert from 'node:assert/strict';
import { after, before } from 'node:test';
import { realProcesses } from './launched-cluster.ts';
import { LocalCluster, type LocalClusterOptions } from './local-cluster.ts';

export type SharedCluster = () => LocalCluster;

/** Starts a cluster with its own stateboard before the first test of the file or suite, and kills it after the last. */
export function shareCluster(
  options: Omit<LocalClusterOptions, 'provider'>,
  hosting = realProcesses,
): SharedCluster {
  let cluster: LocalCluster | undefined;
  before(async () => {
    cluster = await LocalCluster.startOn(hosting, { ...options, provider: 'stateboard' });
  });
  after(() => cluster?.stop());
  return () => cluster ?? assert.fail('The cluster has not started.');
}
