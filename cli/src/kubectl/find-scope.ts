/** Finds the cluster, replica set or pod that a name on the command line of `kubectl tonearm` refers to. */
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { unknown } from '../hosts/plan-replicasets.ts';
import { Kubectl } from './kubectl.ts';

export const CLUSTERS = 'clusters.tonearm.dev';
export const REPLICA_SETS = 'replicasets.tonearm.dev';
export const CLUSTER_LABEL = 'tonearm.dev/cluster';
const SET_LABEL = 'tonearm.dev/replica-set';
const USAGE = 2;

const textsSchema = z.record(z.string(), z.string()).default({});
const metadataSchema = z.looseObject({
  name: z.string(),
  namespace: z.string(),
  uid: z.string(),
  labels: textsSchema,
  annotations: textsSchema,
  deletionTimestamp: z.string().optional(),
});
const conditionsSchema = z
  .array(
    z.looseObject({
      type: z.string(),
      status: z.string(),
      reason: z.string().optional(),
      message: z.string().optional(),
    }),
  )
  .default([]);

const clusterSchema = z.looseObject({
  metadata: metadataSchema,
  spec: z.looseObject({ image: z.string() }),
  status: z
    .looseObject({
      conditions: conditionsSchema,
      progress: z.string().optional(),
      configVersion: z.int().optional(),
      replicaSets: z
        .array(z.looseObject({ name: z.string(), leader: z.string().optional() }))
        .default([]),
    })
    .prefault({}),
});
export type Cluster = z.infer<typeof clusterSchema>;

const podSchema = z.looseObject({
  metadata: metadataSchema,
  spec: z.looseObject({ nodeName: z.string().optional() }),
  status: z
    .looseObject({
      phase: z.string().default('Pending'),
      podIP: z.string().optional(),
      conditions: conditionsSchema,
      containerStatuses: z.array(z.looseObject({ restartCount: z.int().default(0) })).default([]),
    })
    .prefault({}),
});
export type Pod = z.infer<typeof podSchema>;

export interface Scope {
  readonly kind: 'cluster' | 'replica set' | 'pod';
  readonly name: string;
  readonly cluster: Cluster;
  /** The instances of the whole cluster. */
  readonly allPods: readonly Pod[];
  /** The pods that the name refers to. */
  readonly pods: readonly Pod[];
}

/**
 * Finds the cluster, replica set or pod with this name. Without a name, it returns the only cluster in the namespace.
 */
export async function findScope(kubectl: Kubectl, name: string | undefined): Promise<Scope> {
  return pickScope(await listScopes(kubectl), name);
}

export function pickScope(scopes: readonly Scope[], name: string | undefined): Scope {
  const clusters = scopes.filter(({ kind }) => kind === 'cluster');
  if (clusters.length === 0)
    throw new CommandError('there is no Tonearm cluster in this namespace: pass --namespace');
  const found = name === undefined ? clusters[0] : scopes.find((one) => one.name === name);
  if (name === undefined && clusters.length > 1)
    throw new CommandError(
      `choose one of the clusters: ${clusters.map((one) => one.name).join(', ')}`,
      USAGE,
    );
  if (found !== undefined) return found;
  throw new CommandError(
    unknown(
      'cluster, replica set or pod',
      name ?? '',
      scopes.map((one) => one.name),
    ),
    USAGE,
  );
}

export async function listScopes(kubectl: Kubectl): Promise<readonly Scope[]> {
  const [clusters, pods] = await Promise.all([
    kubectl.list(CLUSTERS).then((items) => z.array(clusterSchema).parse(items)),
    listPods(kubectl, `${CLUSTER_LABEL},${SET_LABEL}`),
  ]);
  return clusters.flatMap((cluster): Scope[] => {
    const { name } = cluster.metadata;
    const allPods = pods.filter(({ metadata }) => metadata.labels[CLUSTER_LABEL] === name);
    const scope = (kind: Scope['kind'], named: string, own: readonly Pod[]): Scope => ({
      kind,
      name: named,
      cluster,
      allPods,
      pods: own,
    });
    const sets = [...new Set(allPods.map(replicaSetOf))];
    return [
      scope('cluster', name, allPods),
      ...sets.map((set) =>
        scope(
          'replica set',
          set,
          allPods.filter((pod) => replicaSetOf(pod) === set),
        ),
      ),
      ...allPods.map((pod) => scope('pod', pod.metadata.name, [pod])),
    ];
  });
}

export async function listPods(kubectl: Kubectl, selector: string): Promise<readonly Pod[]> {
  return z.array(podSchema).parse(await kubectl.list('pods', `--selector=${selector}`));
}

export function replicaSetOf({ metadata }: Pod): string {
  return metadata.labels[SET_LABEL] ?? '';
}

export function isReady({ metadata, status }: Pod): boolean {
  return (
    metadata.deletionTimestamp === undefined &&
    status.conditions.some((one) => one.type === 'Ready' && one.status === 'True')
  );
}

export function isLeader(pod: Pod, { status }: Cluster): boolean {
  return status.replicaSets.some(({ leader }) => leader === pod.metadata.name);
}

/**
 * Returns the running pods, most useful first: ready ones, then routers, then leaders.
 * A router that is not ready comes last, because it may have no config.
 */
export function rankPods({ name, pods, cluster }: Scope): readonly [Pod, ...Pod[]] {
  const rank = (pod: Pod): number =>
    4 * Number(isReady(pod)) +
    2 * Number(/router/.test(pod.metadata.labels['tonearm.dev/template'] ?? '') === isReady(pod)) +
    Number(isLeader(pod, cluster));
  const [first, ...rest] = pods
    .filter(({ status }) => status.phase === 'Running')
    .toSorted((a, b) => rank(b) - rank(a));
  if (first === undefined)
    throw new CommandError(`no pod of ${name} is running: see "kubectl tonearm status"`);
  return [first, ...rest];
}

export async function completeNames(
  argument: string,
  words: readonly string[],
): Promise<readonly string[]> {
  const flag = { type: 'string' } as const;
  const options = { namespace: { ...flag, short: 'n' }, context: flag, kubeconfig: flag };
  const { values } = parseArgs({ args: [...words], options, strict: false });
  const scopes = await listScopes(new Kubectl(values as Record<string, string>));
  return scopes
    .filter(({ kind }) => !['cluster', 'pod'].includes(argument) || kind === argument)
    .map(({ name }) => name);
}
