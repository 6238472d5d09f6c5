/**
 * The config code that the Kubernetes operator shares with instances. With it, the operator computes the same configs
 * as they do, and coordinates a two-phase commit in the same way.
 */

export { buildConfig, parseYamlSection, versionOf } from '../config/core/apply-patch.ts';
export { hashJson, sameJson } from '../config/core/canonical-json.ts';
export { parseYamlValue } from '../config/core/config-files.ts';
export {
  hashDatabasePassword,
  type StoredDatabaseUser,
  storedDatabaseUserSchema,
  withGrace,
  withPasswordHash,
} from '../config/core/database-users.ts';
export { planChange } from '../config/core/plan-change.ts';
export { isSameStore } from '../config/core/provider-change.ts';
export {
  stateProviderOf,
  topologyOf,
  toSection,
  vshardGroupsOf,
} from '../config/core/read-sections.ts';
export { bootstrapGroup, releaseAssignment } from '../config/core/topology/assign-buckets.ts';
export {
  addReplicaSet,
  editInstance,
  editReplicaSet,
  expelInstance,
  joinInstance,
  type TopologyEdit,
} from '../config/core/topology/edit-topology.ts';
export { effectiveMode } from '../config/core/topology/effective-mode.ts';
export { disableCommand } from '../config/core/topology/names.ts';
export { refusalOfIssues, validateConfig } from '../config/core/topology/validate-config.ts';
export { extraTimeMs } from '../config/core/two-phase/extra-time.ts';
export {
  finishRequestOf,
  isFinished,
  startTwoPhase,
  stepTwoPhase,
  type TwoPhaseEffect,
  type TwoPhaseEvent,
  type TwoPhaseState,
} from '../config/core/two-phase/two-phase.ts';
