/**
 * Builds kubectl commands for the Web UI to display. Settings that the Kubernetes operator manages cannot be changed in
 * the UI, so it shows the command that changes them instead.
 */
import type { OperatorStatus } from '@tonearm/runtime/internal/contract';

/** The operator's status, which is undefined until the operator has reported it. */
type Operator = (Scope & Pick<OperatorStatus, 'templates'>) | undefined;

/** Where a Cluster is. */
export type Scope = Pick<OperatorStatus, 'namespace' | 'cluster' | 'kubeconfig'>;

export function quote(word: string): string {
  return /^[\w./=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Under `tonearm up`, the command names its kubeconfig, so that it cannot reach the cluster of the current context. */
function scopeOf(operator: Scope | undefined): readonly string[] {
  if (operator === undefined) return [];
  const { kubeconfig, namespace } = operator;
  return [...(kubeconfig === undefined ? [] : ['--kubeconfig', kubeconfig]), '-n', namespace];
}

export function kubectl(operator: Scope | undefined, ...words: readonly string[]): string {
  return ['kubectl', ...scopeOf(operator), ...words].map(quote).join(' ');
}

function clusterOf(operator: Operator): string {
  return operator === undefined ? 'tcl' : `tcl/${operator.cluster}`;
}

export function editCluster(operator: Operator): string {
  return kubectl(operator, 'edit', clusterOf(operator));
}

/**
 * Returns the kubectl command that edits the Kubernetes object from which a config file comes. `origin` is
 * `spec.config`, `ConfigMap NAME` or `Secret NAME`.
 */
export function editOrigin(operator: Operator, origin: string): string {
  const [kind = '', name] = origin.split(' ');
  return name === undefined
    ? editCluster(operator)
    : kubectl(operator, 'edit', `${kind.toLowerCase()}/${name}`);
}

export function patchCluster(operator: Operator, spec: object): string {
  if (operator === undefined) return editCluster(operator);
  return kubectl(
    operator,
    'patch',
    clusterOf(operator),
    '--type=merge',
    '-p',
    JSON.stringify({ spec }),
  );
}

export function ordinalOf(pod: string): number {
  return Number(pod.split('-').at(-1));
}

export function describePods(operator: Operator, pods: readonly string[]): string {
  return kubectl(operator, 'describe', 'pod', ...pods);
}

export function replacePod(operator: Operator, pod: string): string {
  // kubectl accepts no flags before the name of a plugin.
  return ['kubectl', 'tonearm', 'replace', pod, ...scopeOf(operator)].map(quote).join(' ');
}

/** Returns the command that sets the number of members. The operator would revert a scaling that a template forbids. */
export function scale(operator: Operator, set: string, replicas: number): string {
  return operator?.templates[set]?.replicas === undefined
    ? kubectl(operator, 'scale', `trs/${set}`, `--replicas=${replicas}`)
    : patchSet(operator, set, 'replicas', replicas);
}

/** Returns the replica sets whose size the command of `scale` sets. */
export function scaledWith(operator: Operator, set: string): readonly string[] {
  return operator?.templates[set]?.replicas === undefined ? [set] : siblingsOf(operator, set);
}

/** Returns the command that adds one more replica set from the template of `set`, or undefined if it has none. */
export function addSet(operator: Operator, set: string): string | undefined {
  const template = operator?.templates[set];
  if (template === undefined) return undefined;
  const count = (template.count ?? siblingsOf(operator, set).length) + 1;
  const isCapped = template.maxCount !== undefined && template.maxCount < count;
  return patchTemplate(operator, template.index, {
    count,
    ...(isCapped && { 'autoscaling/maxCount': count }),
  });
}

function patchTemplate(operator: Operator, index: number, fields: object): string {
  const patch = Object.entries(fields).map(([field, value]: [string, unknown]) => ({
    op: 'add',
    path: `/spec/replicaSets/${index}/${field}`,
    value,
  }));
  return kubectl(
    operator,
    'patch',
    clusterOf(operator),
    '--type=json',
    '-p',
    JSON.stringify(patch),
  );
}

/**
 * Returns the command that sets a field of a replica set. If the set was created from an entry of the Cluster's
 * `spec.replicaSets`, the command patches that entry. Otherwise it patches the ReplicaSet object. The field `locked` is
 * an exception: it is always patched on the ReplicaSet object.
 */
export function patchSet(operator: Operator, set: string, field: string, value: unknown): string {
  if (operator === undefined) return editCluster(operator);
  const template = field === 'locked' ? undefined : operator.templates[set];
  if (template === undefined)
    return kubectl(
      operator,
      'patch',
      `trs/${set}`,
      '--type=merge',
      '-p',
      JSON.stringify({ spec: { [field]: value } }),
    );
  return patchTemplate(operator, template.index, { [field]: value });
}

/**
 * Returns the replica sets that were created from the same entry of the Cluster's `spec.replicaSets` as `set`,
 * including `set` itself. They all get their weight and roles from that entry.
 */
export function siblingsOf(operator: Operator, set: string): readonly string[] {
  const templates = operator?.templates ?? {};
  const own = templates[set]?.name;
  return own === undefined
    ? [set]
    : Object.keys(templates).filter((name) => templates[name]?.name === own);
}
