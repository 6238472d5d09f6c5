/** Builds the Cluster resource for a `Shape`, the state that the test's steps have requested so far. */
import type { Shape } from './shape.ts';

export const API_VERSION = 'tonearm.dev/v1alpha1';
export const CLUSTER = 'shop';
export const ROUTER_POD = `${CLUSTER}-router-1-0`;
export const BUCKETS = 24;
/** The leader's lease TTL. It is long, so that it does not expire on a machine that is busy with other tests. */
export const LEASE_SECONDS = 8;

export function storageName(set: number, template = 'storage'): string {
  return `${CLUSTER}-${template}-${set}`;
}

export function podsOf({ replicas, replicated, template }: Shape, set: number): readonly string[] {
  const length = replicas + (replicated.includes(set) ? 1 : 0);
  return Array.from({ length }, (_, ordinal) => `${storageName(set, template)}-${ordinal}`);
}

export function imageOf({ imageTag }: Shape): string {
  return `localhost/shop:${imageTag}`;
}

/** `initialReplicas` applies to the storage replica sets that do not exist yet. */
export function manifestOf(
  shape: Shape,
  directory: string,
  initialReplicas = shape.replicas,
): object {
  return {
    apiVersion: API_VERSION,
    kind: 'Cluster',
    metadata: { name: CLUSTER },
    spec: {
      image: imageOf(shape),
      env: [
        { name: 'MIGRATIONS', value: String(shape.migrations) },
        { name: 'DECLARED', value: String(shape.declared) },
        { name: 'EVOLVED', value: String(shape.evolved) },
      ],
      bucketCount: BUCKETS,
      failover: shape.failover ?? {
        failoverTimeoutSeconds: LEASE_SECONDS,
        fencing: { mode: 'Lease', ttlSeconds: LEASE_SECONDS },
      },
      rollout: { minLeaderSeconds: 0 },
      repair: { nodeGoneSeconds: 15 },
      config: {
        setting: { value: shape.setting },
        expiration: {
          interval: shape.intervalSeconds,
          spaces: { session: { field: 'expires_at', unit: 'milliseconds' } },
        },
      },
      backup: { destination: { directory }, archiveIntervalSeconds: shape.intervalSeconds },
      replicaSets: [
        {
          name: 'router',
          initialReplicas: shape.routers,
          roles: ['failover-coordinator', 'crud-router', 'web'],
        },
        {
          name: shape.template ?? 'storage',
          count: shape.sets,
          initialReplicas,
          roles: ['storage', 'expiration'],
          resources: { limits: { memory: `${shape.limitMib}Mi` } },
          volume: { size: '1Gi' },
        },
      ],
    },
  };
}
