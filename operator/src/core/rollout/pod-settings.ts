/**
 * Extracts the pod settings of a replica set, which are the fields of the Cluster and ReplicaSet specs that go into its
 * pods, and hashes them into a revision. A pod is restarted when its revision is outdated.
 *
 * The hash covers the settings and never the rendered pod template, so an operator version that renders the same
 * settings differently restarts no pod. Changing how the hash is computed would restart every pod of every user.
 */

import { hashJson } from '@tonearm/runtime/internal/config';
import { z } from 'zod';
import type { EnvironmentVariable } from '../../api/kube-object.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import { parseBytes } from '../../api/quantity.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { type KeySecrets, keySecretsOf, withKeySecrets } from '../backup/key-secrets.ts';
import { type BackupPvcs, backupPvcsOf, withBackupPvcs } from '../backup/places.ts';
import { toJson } from '../config-draft.ts';
import { MEMORY } from '../resources/names.ts';

/**
 * The spec fields that the pod template is built from. A field that is added here must be optional and have no default.
 * Otherwise it would change every revision, and an operator upgrade would restart all pods.
 */
const CLUSTER_FIELDS = ['image', 'imagePullPolicy', 'imagePullSecrets', 'env', 'podTemplate'];
const REPLICA_SET_FIELDS = ['resources', 'env', 'podTemplate'];

const podSettingsSchema = z.object({
  cluster: z.looseObject({ image: z.string() }),
  replicaSet: z.looseObject({}),
  /** The values of `tonearm.dev/restart` on the Cluster and the ReplicaSet, as annotations of the pod template. */
  restarts: z.record(z.string(), z.string()),
  /** Set if the pods mount the cluster's certificates. */
  tls: z.literal(true).optional(),
});

export type PodSettings = z.output<typeof podSettingsSchema>;

export interface Owners {
  readonly cluster: Cluster;
  readonly replicaSet: ReplicaSet;
  readonly mountsTls?: boolean;
}

/**
 * Returns the pod settings that the Cluster and the ReplicaSet declare. A restart annotation that was removed keeps its
 * last value, so removing it restarts nothing.
 */
export function declaredSettings(
  { cluster, replicaSet, mountsTls }: Owners,
  /** The annotations of the pod template that is in use. */
  applied: Readonly<Record<string, string>> | undefined,
): PodSettings {
  const restarts = Object.entries({
    [MEMORY.clusterRestart]: cluster,
    [MEMORY.replicaSetRestart]: replicaSet,
  }).flatMap(([key, { metadata }]): [string, string][] => {
    const value = metadata.annotations?.[ANNOTATIONS.restart] ?? applied?.[key] ?? '';
    return value === '' ? [] : [[key, value]];
  });
  const backupClaims = backupPvcsOf(cluster);
  const backupKeys = keySecretsOf(cluster);
  return {
    cluster: {
      ...pick(cluster.spec, CLUSTER_FIELDS),
      ...(backupClaims && { backupClaims }),
      ...(backupKeys && { backupKeys }),
      image: cluster.spec.image,
    },
    replicaSet: pick(replicaSet.spec, REPLICA_SET_FIELDS),
    restarts: Object.fromEntries(restarts),
    ...(mountsTls === true ? { tls: true } : {}),
  };
}

/** Returns the Cluster and the ReplicaSet as they would be if they declared these settings. */
export function withSettings({ cluster, replicaSet }: Owners, settings: PodSettings): Owners {
  const { backupClaims, backupKeys, ...fields } = settings.cluster;
  const clusterSpec = { ...omit(cluster.spec, CLUSTER_FIELDS), ...fields } as Cluster['spec'];
  const replicaSetSpec = { ...omit(replicaSet.spec, REPLICA_SET_FIELDS), ...settings.replicaSet };
  return {
    cluster: {
      ...cluster,
      spec: withKeySecrets(
        withBackupPvcs(clusterSpec, backupClaims as BackupPvcs | undefined),
        backupKeys as KeySecrets | undefined,
      ),
    },
    replicaSet: { ...replicaSet, spec: replicaSetSpec as ReplicaSet['spec'] },
    mountsTls: settings.tls === true,
  };
}

export function parseSettings(text: string | undefined): PodSettings | undefined {
  if (text === undefined) return undefined;
  try {
    return podSettingsSchema.safeParse(JSON.parse(text)).data;
  } catch {
    // An unreadable annotation is ignored. The settings are recorded again once the replica set is healthy.
    return undefined;
  }
}

/**
 * Hashes the pod settings into a revision ID. Settings that differ only in notation, such as `0.5` and `500m`, get the
 * same ID.
 */
export function revisionOf(settings: PodSettings): string {
  const { env: clusterEnv, imagePullSecrets, ...cluster } = settings.cluster;
  const { env, resources, ...replicaSet } = settings.replicaSet;
  const variables = [clusterEnv, env].flatMap((list) => (list ?? []) as EnvironmentVariable[]);
  const secrets = (imagePullSecrets ?? []) as readonly { readonly name: string }[];
  const { requests = {}, limits = {} } = (resources ?? {}) as Resources;
  const normalized = {
    cluster,
    replicaSet,
    restarts: settings.restarts,
    ...(settings.tls === true ? { tls: true } : {}),
    env: Object.fromEntries(variables.map((one) => [one.name, one.valueFrom ?? one.value ?? ''])),
    imagePullSecrets: secrets.map(({ name }) => name).toSorted(),
    requests: inThousandths(requests),
    limits: inThousandths(limits),
  };
  return shortHash(normalized);
}

export function shortHash(value: unknown): string {
  return hashJson(toJson(value)).slice(0, 10);
}

type Quantities = Readonly<Record<string, string | number>>;
type Resources = Partial<Record<'requests' | 'limits', Quantities>>;

const THOUSANDTHS: Readonly<Record<string, number>> = { n: 1e-6, u: 1e-3, m: 1 };

/** Converts quantities to thousandths for comparison, because the API server rewrites `0.5` as `500m`, for example. */
function inThousandths(quantities: Quantities): Record<string, string> {
  const entries = Object.entries(quantities).map(([name, quantity]): [string, string] => {
    const text = String(quantity);
    const scale = THOUSANDTHS[text.slice(-1)];
    const whole = /[A-Za-z]$/.test(text) ? parseBytes(text) : Number(text);
    const value = scale === undefined ? whole * 1000 : Number(text.slice(0, -1)) * scale;
    return [name, Number.isNaN(value) ? text : String(Math.round(value))];
  });
  return Object.fromEntries(entries);
}

function pick(spec: object, fields: readonly string[]): Record<string, unknown> {
  const entries = Object.entries(spec);
  return Object.fromEntries(
    entries.filter(([field, value]) => fields.includes(field) && value !== undefined),
  );
}

function omit(spec: object, fields: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(Object.entries(spec).filter(([field]) => !fields.includes(field)));
}
