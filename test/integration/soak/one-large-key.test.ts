/** Tests balancing by size and by load with real processes. The first cluster has a million rows. */
import path from 'node:path';
import { describe } from 'node:test';
import { oneLargeKey } from '../../simulation/features/steps/one-large-key.ts';
import { shareCluster } from '../../support/clusters/shared-cluster.ts';

const application = path.join(
  import.meta.dirname,
  '../../simulation/features/fixtures/meter-application.ts',
);
const COMMON = { bucketCount: 30_000, members: 2, customers: 1000, pauseMs: 20, effort: 0 };

for (const options of [
  { measure: 'memory', rows: 668, noteBytes: 20 },
  { measure: 'disk', rows: 100, noteBytes: 300 },
  { measure: 'load', rows: 2, noteBytes: 20, effort: 500_000 },
] as const) {
  describe(`one key with a third of the ${options.measure}`, () => {
    const cluster = shareCluster({
      storages: [2, 2],
      bucketCount: COMMON.bucketCount,
      application,
    });
    oneLargeKey(cluster, { ...COMMON, ...options });
  });
}
