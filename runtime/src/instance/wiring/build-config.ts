/** Wires the cluster config: who may reject a change, and who hears of one. */

import { ConfigAdmin } from '../../admin/config/config-admin.ts';
import { reviewChange } from '../../admin/config/config-guard.ts';
import { refuseAbsence } from '../../admin/config/refuse-absence.ts';
import { ConfigRepair } from '../../config/config-repair.ts';
import { ConfigService } from '../../config/config-service.ts';
import { rolesAskedOf, topologyOf } from '../../config/core/read-sections.ts';
import { validateSections } from '../../config/core/validate-sections.ts';
import type { ClusterConfig, Topology } from '../../contract/cluster-config.ts';
import type { InstanceStatus } from '../../contract/instance-status.ts';
import type { EventService } from '../../events/event-service.ts';
import type { AddressProof } from '../../failover/identity/address-proof.ts';
import { refuseEventual } from '../../functions/steps/refuse-eventual.ts';
import type { HeldLeadership } from '../../launcher/held-leadership.ts';
import type { MetricsService } from '../../metrics/metrics-service.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { INTENT_SPACE } from '../../storage/core/buckets/lock-spaces.ts';
import type { InstanceLifecycle } from '../lifecycle/instance-lifecycle.ts';
import type { FunctionServices } from './application/function-services.ts';
import type { BackupServices } from './backup-services.ts';
import { builtInSections } from './built-in-sections.ts';
import { checkChangedSpaces } from './check-changed-spaces.ts';
import type { InstanceContext } from './context.ts';
import type { InstanceMembership } from './instance-membership.ts';
import type { PeerServices } from './peer-services.ts';
import { refuseToJoin } from './refuse-too-old.ts';
import type { ReplicaSetServices } from './replica-set/replica-set-services.ts';

interface Needs {
  readonly membership: InstanceMembership;
  readonly peers: PeerServices;
  readonly proof: AddressProof;
  readonly held: HeldLeadership;
  readonly metrics: MetricsService;
  readonly roles: RoleHost;
  readonly events: EventService;
  readonly lifecycle: InstanceLifecycle;
  readonly config: ConfigService;
  readonly backups: BackupServices;
  readonly functions: Pick<FunctionServices, 'earlySecret'>;
  readonly replicaSet: ReplicaSetServices | undefined;
  status(): Promise<InstanceStatus>;
}

export function buildConfigService(context: InstanceContext, instance: Needs): ConfigService {
  const { membership, held, roles, events, lifecycle } = instance;
  const { isManaged, storesBuckets, openProvider } = context;
  const peers = instance.peers.http;
  const { clusterUuid } = context.identity;
  return new ConfigService({
    ...context,
    clusterUuid,
    repair: new ConfigRepair({ ...context, clusterUuid, repairs: context.smallFiles.repairs }),
    peers,
    hooks: {
      mayPrepare: () => lifecycle.mayPrepare(),
      async validate(next, previous) {
        const { sections } = next;
        const asked = rolesAskedOf(topologyOf(next), context.uuid);
        const rules = builtInSections(instance.metrics.roles.length > 0).concat(
          instance.backups.encryption?.rule ?? [],
        );
        const refusal =
          validateSections(rules, next, previous) ??
          (previous === undefined ? await instance.backups.restore.validate(sections) : undefined);
        const modes = [previous && topologyOf(previous), topologyOf(next)].map(
          (one) => one?.failover.mode,
        );
        return (
          refusal ??
          refuseEventual(enabledAnywhere(roles, topologyOf(next)), modes, () =>
            hasLockSpaces(instance),
          ) ??
          (await refuseToJoin({ peers, uuid: context.uuid }, next, previous)) ??
          (await roles.validate({ sections, asked }, previous?.sections)) ??
          checkChangedSpaces(context, instance, { next, previous })
        );
      },
      onCommitted(next, previous) {
        events.configCommitted(next, previous);
        announce(context, instance, next);
        held.report();
        return lifecycle.committed(next);
      },
      completeFirst: (sections) => instance.functions.earlySecret.addTo(sections),
      amend: (patch, active) => roles.amend(patch, active.sections),
      review: (change) =>
        reviewChange(change, { isManaged, peers, storesBuckets, status: () => instance.status() }),
      refuseAbsence: (absence) => refuseAbsence(absence, { peers, roles }),
      downInstances: () => membership.down(context.topology()),
      knownRoles: () => roles.knownRoles,
      openProvider,
      storesBuckets,
    },
  });
}

/** Yields the roles that any replica set runs. It does no work until it is read. */
function* enabledAnywhere(roles: RoleHost, { replicasets }: Topology): Generator<RoleDefinition> {
  for (const set of Object.values(replicasets))
    yield* roles.enabled(set.roles).flatMap((name) => roles.definitions.get(name) ?? []);
}

function hasLockSpaces({ replicaSet }: Needs): boolean {
  const store = replicaSet?.storage.copies.store;
  return store?.isUsable === true && store.engine.catalog.find(INTENT_SPACE) !== undefined;
}

export function buildConfigAdmin(context: InstanceContext, instance: Needs): ConfigAdmin {
  const { config, roles, peers, lifecycle } = instance;
  const error = (): string | null => lifecycle.state.error;
  return new ConfigAdmin({ ...context, config, roles, peers: peers.http, error });
}

/** Makes this instance known to the members of a config, unless its volume belongs to another pod. */
export function announce(
  { otherOwner }: InstanceContext,
  { membership, proof }: Pick<Needs, 'membership' | 'proof'>,
  config: ClusterConfig | undefined,
): void {
  membership.isMuted = otherOwner() !== undefined;
  if (membership.isMuted) return;
  membership.configure(config);
  proof.configure();
}

/** Loads the stored config. Returns why that has failed, which the instance reports instead of exiting. */
export async function openConfig(
  context: InstanceContext,
  instance: Needs,
): Promise<string | undefined> {
  const { config } = instance;
  try {
    await config.open();
    announce(context, instance, config.active);
    return undefined;
  } catch (error) {
    announce(context, instance, undefined);
    return error instanceof Error ? error.message : String(error);
  }
}
