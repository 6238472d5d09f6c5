/** When the failover mode or the state provider of a running cluster may change. */
import { disableCommand, isSameStore, sameJson } from '@tonearm/runtime/internal/config';
import type { FailoverConfig } from '@tonearm/runtime/internal/contract';
import { toJson } from '../config-draft.ts';
import { isHealthyVoter } from '../etcd/plan-members.ts';
import { explainProviderOutage } from '../etcd/report.ts';
import { viewEtcd } from '../etcd/view.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { appointsLeaders } from '../spec/roles.ts';
import { lacksProviderFiles } from '../tls/laggards.ts';
import { readTopology, serversOf } from '../topology.ts';
import { type Verdict, wait } from '../verdict.ts';
import { isManagedEtcd, wantedProvider } from './state-provider.ts';

export function sameProvider(a: FailoverConfig, b: FailoverConfig): boolean {
  return sameJson(toJson(a.state_provider ?? null), toJson(b.state_provider ?? null));
}

/**
 * Whether the spec replaces a state provider that cannot decide config changes. No other change can be committed
 * before that one, so it must include the replacement of the instances that have lost their data.
 */
export function isLeavingLostProvider(snapshot: ClusterSnapshot): boolean {
  const present = readTopology(snapshot.config).failover.state_provider;
  const wanted = wantedProvider(snapshot);
  if (present === undefined || wanted.kind === 'unusable') return false;
  if (wanted.kind === 'usable' && sameJson(toJson(present), toJson(wanted.config))) return false;
  // A provider that is full, for example, can be read, but leaves each change undecided.
  return explainProviderOutage(snapshot) !== undefined || snapshot.lastChange.kind === 'undecided';
}

/** Returns what currently prevents the change to the desired mode and provider, if anything does. */
export function blockFailoverChange(
  snapshot: ClusterSnapshot,
  present: FailoverConfig,
  wanted: FailoverConfig,
): Verdict | undefined {
  const changesProvider = !sameProvider(present, wanted);
  const changesMode = present.mode !== wanted.mode;
  if (!changesProvider && !changesMode) return undefined;
  return (
    (changesProvider ? blockProvider(snapshot, wanted) : undefined) ??
    (changesMode ? blockMode(snapshot, wanted) : undefined) ??
    (isLeavingLostProvider(snapshot)
      ? awaitSilent(snapshot)
      : awaitInstances(snapshot, {
          // After a change of the failover mode or a move to another store, leaders are chosen anew among all members of
          // each replica set. Such a change therefore waits for disabled instances too.
          withDisabled: changesMode || !isSameStore(present.state_provider, wanted.state_provider),
        }))
  );
}

function blockProvider(
  snapshot: ClusterSnapshot,
  { state_provider: provider }: FailoverConfig,
): Verdict | undefined {
  const size =
    provider?.kind === 'etcd' && isManagedEtcd(snapshot, provider) ? provider.endpoints.length : 0;
  if (lacksProviderFiles(snapshot)) {
    return wait(
      'UpdatingTls',
      'The state provider will change once every instance has its certificates.',
    );
  }
  if (viewEtcd(snapshot).slots.slice(0, size).every(isHealthyVoter)) return undefined;
  return wait(
    'WaitingForEtcd',
    `Instances will get the new etcd endpoints once ${size} members are healthy.`,
  );
}

function blockMode(snapshot: ClusterSnapshot, wanted: FailoverConfig): Verdict | undefined {
  const { instances, config, roles = [] } = snapshot;
  if (instances.some((instance) => statusOf(instance)?.isFailoverPaused === true)) {
    const message = 'The failover mode will change after you run "tonearm failover resume".';
    return wait('FailoverPaused', message);
  }
  const sets = Object.values(readTopology(config).replicasets);
  if (wanted.mode !== 'stateful' || sets.some((set) => appointsLeaders(set.roles, roles))) {
    return undefined;
  }
  const message =
    'The failover mode will become Stateful once a replica set has the role failover-coordinator.';
  return wait('NoCoordinator', message);
}

/**
 * A silent instance may be the only one that has committed the last change. A blank one knows nothing, and a disabled
 * one only costs its replica set the leader, whereas the lost provider appoints none at all.
 */
function awaitSilent({ instances, config }: ClusterSnapshot): Verdict | undefined {
  const statuses = instances.flatMap((instance) => statusOf(instance) ?? []);
  const absent = serversOf(readTopology(config))
    .filter(({ uuid, disabled }) => !disabled && !statuses.some((one) => one.uuid === uuid))
    .map(({ alias }) => alias)
    .toSorted();
  const silent = absent.filter((alias) => !statuses.some(({ name }) => name === alias));
  if (silent.length === 0) return undefined;
  // A repair needs every instance that it does not name, so the command also names the blank ones.
  const message = `The state provider is unavailable, so leaving it needs every instance; waiting for ${silent.join(', ')}. If that is permanently stopped, run ${disableCommand(absent)}.`;
  return wait('WaitingForInstances', message);
}

function awaitInstances(
  { instances, config }: ClusterSnapshot,
  { withDisabled }: { readonly withDisabled: boolean },
): Verdict | undefined {
  const able = instances
    .filter(({ terminating }) => !terminating)
    .flatMap((instance) => statusOf(instance) ?? [])
    .filter(({ state }) => state === 'RolesConfigured');
  const absent = serversOf(readTopology(config))
    .filter(({ disabled }) => withDisabled || !disabled)
    .find((server) => !able.some(({ uuid }) => uuid === server.uuid));
  if (absent === undefined) return undefined;
  const message = `The failover mode and the state provider can change only while every instance is running; waiting for ${absent.alias}.`;
  return wait('WaitingForInstances', message);
}
