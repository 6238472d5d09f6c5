export type {
  AuthBackend,
  BackendUser,
  BackendUserChanges,
  NewBackendUser,
} from './auth/auth-backend.ts';
export { type ClusterOptions, runCluster } from './instance/run-cluster.ts';
