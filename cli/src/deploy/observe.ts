/** Reads the state of Kubernetes for `tonearm deploy`, and waits for the operator and the cluster. It changes nothing. */
import { setTimeout as delay } from 'node:timers/promises';
import { CommandError } from '../command-error.ts';
import { CLUSTER_LABEL, CLUSTERS } from '../kubectl/find-scope.ts';
import type { Kubectl } from '../kubectl/kubectl.ts';
import { lastWords } from '../progress/last-words.ts';
import { ProgressDeadline, type Timeout, withProgress } from '../progress/progress-deadline.ts';
import { progress } from '../project/report.ts';
import { crashedPod, judgeCluster, judgeOperator, stallLimitMs, type Verdict } from './judge.ts';
import { OPERATOR_NAMESPACE, OPERATOR_SELECTOR } from './operator.ts';

const POLL_MS = 1500;
const REQUEST_LIMIT = '--request-timeout=30s';
const NO_CRD = /doesn't have a resource type|could not find the requested resource/;

/** Returns the part of the kubeconfig that belongs to the chosen context. */
export async function readContext(kubectl: Kubectl): Promise<unknown> {
  const config = await kubectl
    .run(['config', 'view', '--minify', '--output=json'])
    .catch(orElse(/current-context must exist/, undefined));
  if (config !== undefined) return JSON.parse(config);
  throw new CommandError(
    'kubectl has no current context: create a Kubernetes cluster, such as with "kind create cluster", or pass --context',
    2,
  );
}

/** Returns undefined if there is no such Cluster, or not even its CRD. */
export async function readCluster(kubectl: Kubectl, name: string): Promise<unknown> {
  const flags = ['--ignore-not-found', '--output=json', REQUEST_LIMIT];
  const output = await kubectl.run(['get', CLUSTERS, name, ...flags]).catch(orElse(NO_CRD, ''));
  return output.trim() === '' ? undefined : JSON.parse(output);
}

/** Returns the Clusters of this name in all namespaces, or none if the user may not list them. */
export function listNamesakes(kubectl: Kubectl, name: string): Promise<readonly unknown[]> {
  return kubectl
    .list(CLUSTERS, '--all-namespaces', `--field-selector=metadata.name=${name}`, REQUEST_LIMIT)
    .catch(orElse(NO_CRD, []))
    .catch(orElse(/\bforbidden\b/i, []));
}

/** Throws if the API server would reject the Cluster. A user who may only read can still print the commands. */
export async function validateCluster(kubectl: Kubectl, cluster: unknown): Promise<void> {
  await kubectl
    .run(['apply', '--dry-run=server', '--filename=-', REQUEST_LIMIT], JSON.stringify(cluster))
    .catch(orElse(/is forbidden: User/, ''))
    .catch((error: unknown) => {
      // The API server quotes the whole object before it names the unknown fields.
      const fields = /strict decoding error: (.*)/.exec((error as Error).message)?.[1];
      throw fields === undefined ? error : new CommandError(`the Cluster is invalid: ${fields}`);
    });
}

/** Returns the Deployments of all operators, or undefined if the user may not list them. */
export function listOperators(kubectl: Kubectl): Promise<readonly unknown[] | undefined> {
  return kubectl
    .list('deployments', '--all-namespaces', `--selector=${OPERATOR_SELECTOR}`, REQUEST_LIMIT)
    .catch(orElse(/\bforbidden\b/i, undefined));
}

/** Returns no nodes if the user may not list them. */
export function listNodes(kubectl: Kubectl): Promise<readonly unknown[]> {
  return kubectl.list('nodes', REQUEST_LIMIT).catch(orElse(/\bforbidden\b/i, []));
}

/** A user who may not read namespaces may not create one either, so the namespace is then taken to exist. */
export async function hasNamespace(kubectl: Kubectl, name: string): Promise<boolean> {
  const found = await kubectl
    .run(['get', 'namespace', name, '--ignore-not-found', '--output=name', REQUEST_LIMIT])
    .catch(orElse(/\bforbidden\b/i, name));
  return found !== '';
}

export function awaitOperator(kubectl: Kubectl, tag: string, timeout: Timeout): Promise<void> {
  const there = kubectl.inNamespace(OPERATOR_NAMESPACE);
  return poll(there, tag, timeout, async () => {
    const pods = await there.list('pods', `--selector=${OPERATOR_SELECTOR}`, REQUEST_LIMIT);
    return { pods, verdict: judgeOperator(pods, tag) };
  });
}

export function awaitCluster(
  kubectl: Kubectl,
  name: string,
  tag: string,
  timeout: Timeout,
): Promise<void> {
  const selector = `--selector=${CLUSTER_LABEL}=${name},tonearm.dev/replica-set`;
  return poll(kubectl, tag, timeout, async () => {
    const cluster = await readCluster(kubectl, name);
    const pods = await kubectl.list('pods', selector, REQUEST_LIMIT);
    return { pods, cluster, verdict: judgeCluster(cluster, pods, tag) };
  });
}

interface Observation {
  readonly cluster?: unknown;
  readonly pods: readonly unknown[];
  readonly verdict: Verdict;
}

async function poll(
  kubectl: Kubectl,
  tag: string,
  timeout: Timeout,
  observe: () => Promise<Observation>,
): Promise<void> {
  const deadline = new ProgressDeadline(timeout);
  let [shown, giveUpMs] = ['', Infinity];
  for (;;) {
    // A rollout outlasts a lost connection to the API server, so the wait does too.
    const { pods, cluster, verdict } = await observe().catch(
      (error: unknown): Observation => ({
        pods: [],
        verdict: { kind: 'waiting', text: (error as Error).message },
      }),
    );
    const [{ kind, text }, nowMs] = [verdict, performance.now()];
    giveUpMs = kind === 'stalled' ? Math.min(giveUpMs, nowMs + stallLimitMs(text)) : Infinity;
    if (kind === 'failed' || nowMs >= giveUpMs)
      throw new CommandError(
        `the deployment failed. ${text}${await quoteCrash(kubectl, pods, tag)}`,
      );
    const line = withProgress(text, cluster);
    if (line !== shown) progress(`  ${line}`);
    shown = line;
    if (kind === 'done') return;
    deadline.follow(cluster);
    if (deadline.hasPassed) {
      const crash = await quoteCrash(kubectl, pods, tag);
      throw new CommandError(`--timeout has passed, and Kubernetes keeps trying. ${text}${crash}`);
    }
    await delay(POLL_MS);
  }
}

/** The operator reports that a pod crashes, but only the pod's log has the cause. */
async function quoteCrash(
  kubectl: Kubectl,
  pods: readonly unknown[],
  tag: string,
): Promise<string> {
  const pod = crashedPod(pods, tag);
  if (pod === undefined) return '';
  const logs = ['logs', pod, '--tail=200', REQUEST_LIMIT];
  for (const command of [[...logs, '--previous'], logs]) {
    const cause = lastWords(await kubectl.run(command).catch(() => ''));
    if (cause !== undefined) return `\n${pod} exited with: ${cause}`;
  }
  return '';
}

function orElse<T>(expected: RegExp, fallback: T): (error: unknown) => T {
  return (error) => {
    if (expected.test((error as Error).message)) return fallback;
    throw error;
  };
}
