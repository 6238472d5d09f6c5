export type {
  AuthBackend,
  BackendUser,
  BackendUserChanges,
  NewBackendUser,
} from './auth/auth-backend.ts';
export { type ClusterOptions, runCluster } from './instance/run-cluster.ts';
export type { WebUiPage } from './server/http/web-ui/application-pages.ts';
