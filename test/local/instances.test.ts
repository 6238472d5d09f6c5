/** Tests how the instances of one cluster become ready, serve and stop. The last suite kills a replica set. */
import { readiness } from './steps/readiness.ts';
import { servingAndStopping } from './steps/serving-and-stopping.ts';
import { shareCluster } from './steps/shared-cluster.ts';

const cluster = shareCluster({ storages: [2, 1] });
readiness(cluster);
servingAndStopping(cluster);
