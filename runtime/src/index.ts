export { type ClusterOptions, runCluster } from './instance/run-cluster.ts';
