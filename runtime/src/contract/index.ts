export * from './activity.ts';
export * from './admin-functions.ts';
export * from './backup.ts';
export * from './capabilities.ts';
export * from './cluster-config.ts';
export * from './config-files.ts';
export * from './console.ts';
export * from './database-users.ts';
export * from './error-body.ts';
export * from './events.ts';
export * from './failover-overview.ts';
export * from './identity.ts';
export * from './instance-status.ts';
export * from './jobs.ts';
export * from './json.ts';
export * from './memory-limit.ts';
export * from './migrations.ts';
export { promotionsSchema } from './operations/failover.ts';
export { type AdminRequest, adminRequest } from './operations/request.ts';
export {
  adminOperations,
  type OperationArguments,
  type OperationName,
  type OperationOutput,
} from './operations/table.ts';
export * from './operator-status.ts';
export * from './provider-records.ts';
export * from './read-only.ts';
export * from './rebalancer-overview.ts';
export * from './reload.ts';
export * from './repair.ts';
export * from './replica-set-restore.ts';
export * from './role-aliases.ts';
export * from './sharding.ts';
export * from './site.ts';
export * from './spaces.ts';
export * from './tls.ts';
export * from './tls-files.ts';
export * from './two-phase.ts';
export * from './users.ts';
export * from './web-ui.ts';
export { decodeText, loadYaml, loadYamlDocuments, YamlError } from './yaml.ts';
