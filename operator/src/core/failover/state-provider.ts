/**
 * Determines which state provider a cluster uses, and how its instances reach it.
 *
 * The kind of provider is recorded in the Cluster's status at the first reconcile. A later change of the operator's
 * default therefore does not move a running cluster away from the store that records its leaders.
 */

import { passwordInText } from '@tonearm/runtime/internal';
import type { FailoverConfig, StateProviderConfig } from '@tonearm/runtime/internal/contract';
import type { Cluster, ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { isStarting } from '../etcd/start-gate.ts';
import { clusterUuidOf } from '../identity.ts';
import { oldPods } from '../pods/old-pods.ts';
import { etcdEndpoints } from '../resources/build-etcd.ts';
import { etcdName, namespaceOf } from '../resources/names.ts';
import type { ClusterSnapshot, ProviderCredentials } from '../snapshot.ts';
import { tlsModeOf } from '../tls/state.ts';
import { readTopology } from '../topology.ts';
import type { Reason } from '../verdict.ts';
import { countTemporary } from '../volumes/temporary-members.ts';

export type ProviderKind = NonNullable<ClusterStatus['stateProvider']>;

export type WantedProvider =
  | { readonly kind: 'none' }
  | {
      readonly kind: 'usable';
      readonly provider: ProviderKind;
      readonly config: StateProviderConfig;
      /** The desired number of etcd members. It is present only if the operator runs the etcd. */
      readonly managedReplicas?: number;
    }
  | ({ readonly kind: 'unusable' } & Reason);

/** Returns the failover mode in lower case, as the cluster config needs it. The spec accepts both `Raft` and `raft`. */
export function modeOf({ mode }: Cluster['spec']['failover']): FailoverConfig['mode'] {
  return mode.toLowerCase() as Lowercase<typeof mode>;
}

export function wantedProvider(snapshot: ClusterSnapshot): WantedProvider {
  const { failover } = snapshot.cluster.spec;
  if (modeOf(failover) !== 'stateful') return { kind: 'none' };
  const named = failover.stateProvider;
  if (named?.stateboard !== undefined) return stateboard(snapshot);
  const etcd = named?.etcd;
  if (etcd?.managed !== undefined) return managedEtcd(snapshot, etcd.managed.replicas);
  if (etcd?.endpoints !== undefined) return externalEtcd(snapshot, etcd.endpoints);
  return defaultProvider(snapshot);
}

/** Explains why the managed etcd cannot be used yet. Returns undefined if it can, or if there is none. */
export function explainManagedEtcd(snapshot: ClusterSnapshot): Reason | undefined {
  const provider = wantedProvider(snapshot);
  if (provider.kind !== 'usable' || provider.managedReplicas === undefined) return undefined;
  const { name } = snapshot.cluster.metadata;
  const found = snapshot.statefulSets.find((set) => set.metadata.name === etcdName(name));
  const ready = found?.status?.readyReplicas ?? 0;
  if (ready > provider.managedReplicas / 2) return undefined;
  const pods = `pods -l tonearm.dev/cluster=${name},app.kubernetes.io/component=etcd`;
  // The pods of a new etcd can count as outdated while they start, which is no reason to recreate them.
  const advice = oldPods(snapshot, found).some((pod) => !isStarting(snapshot.nowMs, pod))
    ? `, and pods run an older template: recreate them with kubectl delete ${pods}`
    : `; see kubectl describe sts,${pods}`;
  return {
    reason: 'WaitingForEtcd',
    message: `${ready} of ${provider.managedReplicas} etcd members of StatefulSet ${etcdName(name)} are ready${advice}.`,
  };
}

export function isManagedEtcd(
  { cluster }: Pick<ClusterSnapshot, 'cluster'>,
  provider: StateProviderConfig | undefined,
): boolean {
  const first = [...etcdEndpoints(cluster, 1), ...etcdEndpoints(cluster, 1, 'require')];
  return provider?.kind === 'etcd' && first.includes(provider.endpoints[0] ?? '');
}

/** How many members of the managed etcd the cluster config names. */
export function configuredEtcdSize(snapshot: ClusterSnapshot): number {
  const provider = readTopology(snapshot.config).failover.state_provider;
  const isManaged = provider?.kind === 'etcd' && isManagedEtcd(snapshot, provider);
  return isManaged ? provider.endpoints.length : 0;
}

function defaultProvider(snapshot: ClusterSnapshot): WantedProvider {
  const offered = snapshot.operator.defaultStateProvider;
  const kind = snapshot.cluster.status?.stateProvider ?? offered.kind;
  switch (kind) {
    case 'ManagedEtcd':
      return managedEtcd(snapshot, 1);
    case 'Stateboard':
      return stateboard(snapshot);
    case 'Etcd':
      return offered.kind === 'Etcd'
        ? externalEtcd(snapshot, offered.endpoints)
        : unusable(
            'ProviderMissing',
            "The cluster was created with the operator's default etcd, but this operator has none: specify it in " +
              'spec.failover.stateProvider.etcd.endpoints.',
          );
    default:
      return kind satisfies never;
  }
}

function managedEtcd(snapshot: ClusterSnapshot, replicas: number): WantedProvider {
  // While an only member gets a new volume, the instances use the temporary ones.
  const name = etcdName(snapshot.cluster.metadata.name);
  const endpoints = replicas === 1 ? 1 + countTemporary(snapshot, name) : replicas;
  return {
    kind: 'usable',
    provider: 'ManagedEtcd',
    managedReplicas: replicas,
    config: {
      kind: 'etcd',
      endpoints: [...etcdEndpoints(snapshot.cluster, endpoints, tlsModeOf(snapshot))],
      prefix: prefixOf(snapshot),
    },
  };
}

function externalEtcd(snapshot: ClusterSnapshot, endpoints: readonly string[]): WantedProvider {
  const etcd = snapshot.cluster.spec.failover.stateProvider?.etcd;
  if (etcd?.tlsSecretName !== undefined && endpoints.some((url) => url.startsWith('http:'))) {
    return unusable(
      'EtcdTlsUnsupported',
      'spec.failover.stateProvider.etcd.tlsSecretName needs endpoints with https://.',
    );
  }
  const secret = etcd?.credentialsSecretName;
  const credentials = snapshot.providerCredentials;
  if (credentials !== undefined && 'problem' in credentials)
    return unusable('CredentialsMissing', `Secret ${secret ?? ''} ${credentials.problem}`);
  if (secret !== undefined && credentials === undefined) {
    const missing = `Secret ${secret}`;
    const message = `${missing} with the keys username and password does not exist: create it.`;
    return { kind: 'unusable', reason: 'CredentialsMissing', message, missing };
  }
  return {
    kind: 'usable',
    provider: 'Etcd',
    config: {
      kind: 'etcd',
      endpoints: [...endpoints],
      prefix: prefixOf(snapshot),
      ...(credentials && withoutLineEnds(snapshot, credentials)),
    },
  };
}

/** A Secret that was made from a file has the file's final line break. A value that is in use stays as it is. */
function withoutLineEnds(
  { config }: ClusterSnapshot,
  credentials: ProviderCredentials,
): ProviderCredentials {
  const stored = readTopology(config).failover.state_provider;
  const read = (key: keyof ProviderCredentials): string =>
    stored?.kind === 'etcd' && stored[key] === credentials[key]
      ? credentials[key]
      : passwordInText(credentials[key]);
  return { username: read('username'), password: read('password') };
}

function stateboard(snapshot: ClusterSnapshot): WantedProvider {
  const offered = snapshot.operator.defaultStateProvider;
  if (offered.kind !== 'Stateboard') {
    return unusable(
      'StateboardMissing',
      'This operator runs no stateboard; it is for development with "tonearm up". Use spec.failover.stateProvider.etcd.managed.',
    );
  }
  const { kind: _, ...access } = offered;
  return {
    kind: 'usable',
    provider: 'Stateboard',
    config: { kind: 'stateboard', ...access, prefix: prefixOf(snapshot) },
  };
}

/**
 * Returns the cluster's key prefix in etcd. It includes the cluster's UUID, so a cluster that is recreated under the
 * same name never reads its predecessor's leaders. It ends with a slash, because instances append their keys directly.
 */
function prefixOf(snapshot: ClusterSnapshot): string {
  const { metadata, spec } = snapshot.cluster;
  const own = spec.failover.stateProvider?.etcd?.prefix ?? '/tonearm';
  const uuid = clusterUuidOf(snapshot);
  return `${own.replace(/\/+$/, '')}/${namespaceOf(snapshot.cluster)}/${metadata.name}/${uuid}/`;
}

function unusable(reason: ReasonName, message: string): WantedProvider {
  return { kind: 'unusable', reason, message };
}
