export * from './admin/activity.ts';
export * from './admin/admin-functions.ts';
export * from './admin/config-files.ts';
export * from './admin/console.ts';
export * from './admin/error-body.ts';
export * from './admin/events.ts';
export * from './admin/failover-overview.ts';
export * from './admin/jobs.ts';
export * from './admin/migrations.ts';
export * from './admin/operator-status.ts';
export * from './admin/rebalancer-overview.ts';
export * from './admin/reload.ts';
export * from './admin/repair.ts';
export * from './admin/spaces.ts';
export * from './admin/web-ui.ts';
export * from './capabilities.ts';
export * from './capacity/memory-limit.ts';
export * from './cluster-config.ts';
export * from './identity.ts';
export * from './instance-status.ts';
export * from './json.ts';
export { promotionsSchema } from './operations/failover.ts';
export { type AdminRequest, adminRequest } from './operations/request.ts';
export {
  adminOperations,
  type OperationArguments,
  type OperationName,
  type OperationOutput,
} from './operations/table.ts';
export { decodeText, loadYaml, loadYamlDocuments, YamlError } from './parsing/yaml.ts';
export * from './provider-records.ts';
export * from './recovery/backup.ts';
export * from './recovery/read-only.ts';
export * from './recovery/replica-set-restore.ts';
export * from './recovery/site.ts';
export * from './role-aliases.ts';
export * from './security/database-users.ts';
export * from './security/tls.ts';
export * from './security/tls-files.ts';
export * from './security/users.ts';
export * from './sharding.ts';
export * from './two-phase.ts';
