export type { Answer, RequestOptions } from './admin-request.ts';
export type { StartClusterOptions, TestReplicaSet } from './cluster/cluster-options.ts';
export { startCluster } from './cluster/start-cluster.ts';
export type { TestCluster } from './cluster/test-cluster.ts';
export type { TestInstance } from './cluster/test-instance.ts';
export { SeededRandom } from './seeded-random.ts';
export { SimulatedClock } from './simulated-clock.ts';
export {
  type StartedInstance,
  type StartInstanceOptions,
  startInstance,
} from './start-instance.ts';
export { type StartedRole, type StartRoleOptions, startRole } from './start-role.ts';
