/**
 * Builds the environment of a container as the kubelet does, from values, field references, Secrets, ConfigMaps and
 * `$(NAME)` references to earlier variables.
 *
 * A local process has no network or file system of its own, so two things differ from a real container:
 * - A variable that holds a port is set to the port that was allocated on this machine. That happens before `$(NAME)`
 *   references are expanded, so they get the local port too.
 * - A path under a volume's mount point is rewritten to the folder on this machine that holds the volume.
 */
import { CONFIG_MAPS, type NodeApi, SECRETS } from '../node-api.ts';
import type { Container, EnvironmentVariable, Labels, Pod } from '../objects.ts';

export interface EnvironmentSources {
  readonly pod: Pod;
  /** Returns the base64-decoded values of the named Secret, or undefined if it does not exist. */
  secret(name: string): Labels | undefined;
  configMap(name: string): Labels | undefined;
  /** Maps each mount path in the container to the folder on this machine that holds the volume. */
  readonly folders: Labels;
  readonly overrides: Labels;
}

export type EnvironmentVerdict =
  | { readonly kind: 'complete'; readonly variables: Record<string, string> }
  | { readonly kind: 'incomplete'; readonly reason: string };

type Resolved = { readonly value: string | undefined } | { readonly missing: string };

/** Returns the sources that come from the API. */
export function sourcesOf(
  api: NodeApi,
  pod: Pod,
): Omit<EnvironmentSources, 'folders' | 'overrides'> {
  const { namespace } = pod.metadata;
  return {
    pod,
    secret: (name) => decoded(api.get(SECRETS, { namespace, name })?.data),
    configMap: (name) => api.get(CONFIG_MAPS, { namespace, name })?.data,
  };
}

function decoded(data: Labels | undefined): Labels | undefined {
  if (data === undefined) return undefined;
  const entries = Object.entries(data);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, Buffer.from(value, 'base64').toString('utf8')]),
  );
}

export function buildEnvironment(
  container: Container,
  sources: EnvironmentSources,
): EnvironmentVerdict {
  const variables: Record<string, string> = { ...sources.overrides };
  for (const variable of container.env ?? []) {
    if (variable.name in sources.overrides) continue;
    const resolved = resolve(variable, sources, variables);
    if ('missing' in resolved) return { kind: 'incomplete', reason: resolved.missing };
    if (resolved.value !== undefined) variables[variable.name] = resolved.value;
  }
  const rewritten = Object.entries(variables).map(([name, value]) => [
    name,
    rewritePath(value, sources.folders),
  ]);
  return { kind: 'complete', variables: Object.fromEntries(rewritten) as Record<string, string> };
}

function resolve(
  variable: EnvironmentVariable,
  sources: EnvironmentSources,
  defined: Labels,
): Resolved {
  const from = variable.valueFrom;
  if (from === undefined) return { value: expand(variable.value ?? '', defined) };
  if (from.fieldRef !== undefined) return fieldOf(sources.pod, from.fieldRef.fieldPath);
  const selector = from.secretKeyRef ?? from.configMapKeyRef;
  if (selector === undefined) {
    return {
      missing: `the variable ${variable.name} has a kind of valueFrom that the local node does not support`,
    };
  }
  const isSecret = from.secretKeyRef !== undefined;
  const data = isSecret ? sources.secret(selector.name) : sources.configMap(selector.name);
  const value = data?.[selector.key];
  if (value !== undefined || selector.optional === true) return { value };
  const kind = isSecret ? 'secret' : 'configmap';
  return {
    missing:
      data === undefined
        ? `${kind} "${selector.name}" not found`
        : `couldn't find key ${selector.key} in ${kind} ${selector.name}`,
  };
}

/**
 * Replaces each `$(NAME)` with the value of that variable. `$$(NAME)` stands for a literal `$(NAME)`, and a reference
 * to an undefined variable is left unchanged.
 */
export function expand(value: string, defined: Labels): string {
  return value.replace(/\$\$|\$\(([A-Za-z_][A-Za-z0-9_.-]*)\)/g, (text, name?: string) => {
    if (name === undefined) return '$';
    return defined[name] ?? text;
  });
}

export function rewritePath(value: string, folders: Labels): string {
  // The longest mount path wins: a volume may be mounted below another.
  const paths = Object.keys(folders).toSorted((left, right) => right.length - left.length);
  for (const mountPath of paths) {
    const folder = folders[mountPath];
    const base = mountPath.replace(/\/+$/, '');
    if (folder === undefined || base === '') continue;
    if (value === base || value.startsWith(`${base}/`)) return folder + value.slice(base.length);
  }
  return value;
}

function fieldOf(pod: Pod, path: string): Resolved {
  const { metadata, spec } = pod;
  const keyed = /^metadata\.(labels|annotations)\['(.+)'\]$/.exec(path);
  if (keyed !== null) {
    const entries = keyed[1] === 'labels' ? metadata.labels : metadata.annotations;
    return { value: entries?.[keyed[2] ?? ''] ?? '' };
  }
  const podIp = pod.status?.podIP ?? '127.0.0.1';
  const fields: Record<string, string | undefined> = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
    'metadata.uid': metadata.uid,
    'spec.nodeName': spec.nodeName ?? '',
    'spec.serviceAccountName': spec.serviceAccountName ?? 'default',
    'status.podIP': podIp,
    'status.podIPs': podIp,
    'status.hostIP': '127.0.0.1',
  };
  const value = fields[path];
  return value === undefined ? { missing: `the field path ${path} is not supported` } : { value };
}
