/** `kubectl tonearm promote` and `restart`. */
import { setTimeout as delay } from 'node:timers/promises';
import { CommandError } from '../command-error.ts';
import { promoteThrough } from '../commands/failover/failover.ts';
import { type Console, notify } from '../console.ts';
import { printOutcomes } from '../hosts/lifecycle.ts';
import { ProgressDeadline, type Timeout, withProgress } from '../progress/progress-deadline.ts';
import {
  CLUSTERS,
  findScope,
  isReady,
  listScopes,
  type Pod,
  pickScope,
  REPLICA_SETS,
  replicaSetOf,
  type Scope,
} from './find-scope.ts';
import { Kubectl, type KubectlOptions } from './kubectl.ts';
import { localAddressOf, reachScope } from './reach-pod.ts';

export interface PromoteOptions extends KubectlOptions {
  readonly output: 'table' | 'json';
}

export interface RestartOptions extends PromoteOptions {
  readonly wait: boolean;
  readonly timeout: Timeout;
}

const POLL_MS = 1000;

export async function promotePods(
  names: readonly string[],
  options: PromoteOptions,
  console: Console,
): Promise<void> {
  const kubectl = new Kubectl(options);
  const all = await listScopes(kubectl);
  const scopes = names.map((name) => pickScope(all, name));
  const [first] = scopes.filter(({ kind }) => kind !== 'cluster');
  if (first === undefined || scopes.some(({ cluster }) => cluster !== first.cluster))
    throw new CommandError(
      'all the given names must be pods or replica sets of the same cluster',
      2,
    );
  const named = (wanted: Scope['kind']): string[] =>
    scopes.filter(({ kind }) => kind === wanted).map(({ name }) => name);
  const pods = named('pod');
  // If a promotion request lists any replica sets, every instance that it names must belong to one of them. The replica
  // sets of the named pods are therefore added to the list.
  const owners = all.filter(
    (one) =>
      one.kind === 'replica set' && one.pods.some(({ metadata }) => pods.includes(metadata.name)),
  );
  const replicaSet = [...new Set([...named('replica set'), ...owners.map(({ name }) => name)])];
  using reached = await reachScope(kubectl, { ...first, pods: first.allPods });
  await promoteThrough(reached.target, pods, { output: options.output, replicaSet }, console);
}

export async function restartPods(
  name: string | undefined,
  options: RestartOptions,
  console: Console,
): Promise<void> {
  const kubectl = new Kubectl(options);
  const scope = await findScope(kubectl, name);
  await requestRestart(kubectl, scope);
  if (options.wait) await waitForRestart(kubectl, scope, options.timeout);
  printOutcomes(
    [{ name: scope.name, result: options.wait ? 'restarted' : 'restart requested' }],
    options,
    console,
  );
}

async function requestRestart(kubectl: Kubectl, { kind, name, pods }: Scope): Promise<void> {
  const [pod] = pods;
  if (kind === 'pod' && pod !== undefined) return evict(kubectl, pod);
  const object = `${kind === 'cluster' ? CLUSTERS : REPLICA_SETS}/${name}`;
  await kubectl.run([
    'annotate',
    '--overwrite',
    object,
    `tonearm.dev/restart=${new Date().toISOString()}`,
  ]);
}

/** Evicts a pod. Unlike a deletion, an eviction respects the replica set's PodDisruptionBudget. */
async function evict(kubectl: Kubectl, pod: Pod): Promise<void> {
  const { name, namespace } = pod.metadata;
  if (localAddressOf(pod) !== undefined) {
    // Under `tonearm up` the pod is deleted instead. An eviction needs the full URL path on kubectl's command line, and
    // the embedded API's path contains its secret. Other users of this machine could see that in the process list.
    await kubectl.run(['delete', `pod/${name}`, '--wait=false']);
    return;
  }
  // Behind a proxy such as Rancher, the server's URL has a path prefix. `kubectl --raw` omits it, so it is added here.
  const server = await kubectl
    .run(['config', 'view', '--minify', '--output=jsonpath={..server}'])
    .catch(() => '');
  const prefix = URL.parse(server)?.pathname.replace(/\/$/, '') ?? '';
  const url = `${prefix}/api/v1/namespaces/${namespace}/pods/${name}/eviction`;
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  try {
    await kubectl.run(['create', '--raw', url, '--filename=-'], JSON.stringify(eviction));
  } catch (error) {
    if (!/disruption budget/.test(String(error)) || !(await isOnlyCopy(kubectl, pod))) throw error;
    await kubectl.run(['delete', `pod/${name}`, '--wait=false']);
  }
}

/** The budget of an only copy allows no eviction at all. With a volume, its restart loses nothing. */
async function isOnlyCopy(kubectl: Kubectl, pod: Pod): Promise<boolean> {
  const set = `${REPLICA_SETS}/${replicaSetOf(pod)}`;
  const fields = '--output=jsonpath={.spec.replicas} {.status.replicas} {.spec.volume.size}';
  return /^1 1 \S/.test(await kubectl.run(['get', set, fields]));
}

async function waitForRestart(kubectl: Kubectl, before: Scope, timeout: Timeout): Promise<void> {
  const deadline = new ProgressDeadline(timeout);
  const old = new Set(before.pods.map(({ metadata }) => metadata.uid));
  let shown = '';
  while (!deadline.hasPassed) {
    const { cluster, allPods } = await findScope(kubectl, before.cluster.metadata.name);
    const isBack = (name: string): boolean =>
      allPods.some(
        (pod) => pod.metadata.name === name && !old.has(pod.metadata.uid) && isReady(pod),
      );
    const count = before.pods.filter(({ metadata }) => isBack(metadata.name)).length;
    if (count === old.size) return;
    const step = cluster.status.conditions.find(
      ({ type, status }) => type === 'UpToDate' && status === 'False',
    );
    deadline.follow(cluster);
    const progress = withProgress(
      `${count} of ${old.size} pods restarted. ${step?.message ?? ''}`.trim(),
      cluster,
    );
    if (progress !== shown) notify(progress);
    shown = progress;
    await delay(POLL_MS);
  }
  throw new CommandError(
    `the restart has not finished yet, and continues in the background: ${shown}`,
  );
}
