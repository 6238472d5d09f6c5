/**
 * Parses command-line arguments and environment variables into typed settings. All of the operator's settings are read
 * here.
 *
 * An argument overrides a variable, and a variable overrides the default. Each setting has one name in two spellings,
 * such as `--etcd-image` and `TONEARM_ETCD_IMAGE`.
 */
import { parseArgs } from 'node:util';
import { findRepeatedOption, suggest } from '@tonearm/runtime/internal';
import { z } from 'zod';
import type { DefaultStateProvider } from './core/snapshot.ts';

const port = z.coerce.number().int().min(0).max(65_535);
const name = z
  .string()
  .max(63)
  .regex(/^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/, 'is not a valid Kubernetes name');
const names = z
  .string()
  .transform((text) => text.split(',').map((part) => part.trim()))
  .transform((parts) => parts.filter((part) => part !== ''))
  .pipe(z.array(name));

const settingsSchema = z.strictObject({
  /** The namespaces to watch. An empty list means all namespaces. */
  watchNamespaces: names.default([]),
  /** The operator's own namespace, which holds its lease and its keys. */
  namespace: name.default('default'),
  podName: z.string().min(1).max(253).default('tonearm-operator'),
  /**
   * The UID of the operator's pod. If the operator restarts and finds its Lease held under the same UID, the holder was
   * its own previous process, so it takes over without waiting for the Lease to expire. Omit the UID outside a pod,
   * where two processes may run under the same name at the same time.
   */
  podUid: z.uuid().optional(),
  /** The path of a kubeconfig file. Default: KUBECONFIG, then the pod's service account. */
  kubeconfig: z.string().min(1).optional(),
  /** Where the token of the pod's service account is mounted, if not in the usual place. */
  serviceAccountDirectory: z.string().min(1).optional(),
  leaderElection: z.stringbool().default(true),
  leaseName: name.default('tonearm-operator'),
  /** The state provider for a Cluster that does not specify one. */
  defaultStateProvider: z.enum(['managed-etcd', 'stateboard']).default('managed-etcd'),
  etcdImage: z
    .string()
    .min(1)
    .regex(/^\S+$/, 'is not a valid image reference')
    .default('quay.io/coreos/etcd:v3.6.16'),
  /** The URL at which instances reach the stateboard. */
  stateboardUrl: z.url({ protocol: /^https?$/ }).optional(),
  stateboardPasswordFile: z.string().min(1).optional(),
  /** Whether a new Cluster without `spec.tls` gets TLS. Default: true. */
  defaultTls: z.stringbool().optional(),
  /** Whether to read each instance's zone from its node's label, which needs cluster-wide permission to read nodes. */
  nodeZones: z.stringbool().default(false),
  /** Whether pods omit their user and group IDs, because OpenShift assigns them. */
  openshift: z.stringbool().default(false),
  /** The Secret in the operator's namespace with the keys that sign admin API tokens. It is created on first use. */
  keysSecretName: name.default('tonearm-operator-keys'),
  /**
   * The name of a ClusterRole that grants access to Secrets. The operator binds the role to itself in each namespace
   * that has a Cluster.
   */
  secretsRole: z.string().min(1).max(253).optional(),
  /** The operator's own service account, to which it binds `secretsRole`. */
  serviceAccount: z.string().min(1).max(253).default('default'),
  /** A PEM file with the private key that signs admin API tokens. If set, it is used instead of `keysSecretName`. */
  keyFile: z.string().min(1).optional(),
  /** The address of the health endpoints and the metrics. Without one, they listen on all interfaces, where the kubelet reaches them. */
  httpHost: z.string().min(1).optional(),
  /** The port of the health endpoints and the metrics. 0 picks any free port. */
  httpPort: port.default(8080),
  workers: z.coerce.number().int().min(1).max(64).default(4),
  requestsPerSecond: z.coerce.number().int().min(1).max(1000).default(50),
  logLevel: z.enum(['debug', 'info', 'warn', 'error', 'silent']).default('info'),
});

export type Settings = Readonly<z.output<typeof settingsSchema>>;

export const DEFAULT_SETTINGS: Settings = settingsSchema.parse({});

export type SettingsVerdict =
  | { readonly kind: 'valid'; readonly settings: Settings }
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

export function readSettings(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): SettingsVerdict {
  const fields = Object.keys(settingsSchema.shape);
  const given = readArguments(args, fields);
  if (given.kind === 'invalid') return given;
  const misspelt = findMisspeltVariables(environment, fields);
  if (misspelt.length > 0) return { kind: 'invalid', problems: misspelt };
  const values: Record<string, string> = {};
  for (const field of fields) {
    const value = given.values[argumentName(field)] ?? environment[variableName(field)];
    // An empty value counts as unset, because the Helm chart leaves the variable of an unset option empty.
    if (value !== undefined && value !== '') values[field] = value;
  }
  const parsed = settingsSchema.safeParse(values);
  if (!parsed.success) {
    return { kind: 'invalid', problems: parsed.error.issues.map((issue) => describe(issue)) };
  }
  const { defaultStateProvider, stateboardUrl } = parsed.data;
  if (defaultStateProvider === 'stateboard' && stateboardUrl === undefined) {
    const problem = `${bothNames('stateboardUrl')}: required when the default state provider is a stateboard`;
    return { kind: 'invalid', problems: [problem] };
  }
  return { kind: 'valid', settings: parsed.data };
}

type Arguments =
  | { readonly kind: 'valid'; readonly values: Readonly<Record<string, string | undefined>> }
  | { readonly kind: 'invalid'; readonly problems: readonly string[] };

/** The only argument that can be repeated. */
const NAMESPACES = 'watch-namespaces';

function readArguments(args: readonly string[], fields: readonly string[]): Arguments {
  const options = Object.fromEntries(
    fields.map((field) => [argumentName(field), { type: 'string' as const }]),
  );
  try {
    const { values, tokens } = parseArgs({ args: [...args], options, strict: true, tokens: true });
    const given = tokens.filter((token) => token.kind === 'option');
    const namespaces = given.filter((token) => token.name === NAMESPACES).map(({ value }) => value);
    const repeated = findRepeatedOption(
      given.flatMap((token) =>
        token.name === NAMESPACES ? [] : { name: token.name, flag: token.rawName },
      ),
    );
    if (repeated !== undefined) return { kind: 'invalid', problems: [repeated] };
    const lists = namespaces.length === 0 ? {} : { [NAMESPACES]: namespaces.join() };
    return { kind: 'valid', values: { ...values, ...lists } };
  } catch (error) {
    // parseArgs throws on invalid user input, and its message names the argument.
    return { kind: 'invalid', problems: [error instanceof Error ? error.message : String(error)] };
  }
}

/** Variables that resemble no setting are left alone, because Kubernetes adds its own for each Service. */
function findMisspeltVariables(
  environment: Readonly<Record<string, string | undefined>>,
  fields: readonly string[],
): readonly string[] {
  const known = fields.map(variableName);
  return Object.keys(environment).flatMap((variable) => {
    const given = /^TONEARM_(.+)/.exec(variable)?.[1];
    const meant =
      given === undefined || known.includes(variable) ? undefined : suggest(given, fields);
    return meant === undefined
      ? []
      : `${variable} is not a setting; did you mean ${variableName(meant)}?`;
  });
}

function describe(issue: z.core.$ZodIssue): string {
  return `${bothNames(String(issue.path[0]))}: ${issue.message}`;
}

function bothNames(field: string): string {
  return `--${argumentName(field)} (${variableName(field)})`;
}

export function argumentName(field: string): string {
  return field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function variableName(field: string): string {
  return `TONEARM_${field.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}

/** Returns the state provider for a Cluster that does not specify one. `password` is the stateboard's. */
export function defaultProviderOf(
  { defaultStateProvider, stateboardUrl }: Pick<Settings, 'defaultStateProvider' | 'stateboardUrl'>,
  password = '',
): DefaultStateProvider {
  if (defaultStateProvider === 'managed-etcd') return { kind: 'ManagedEtcd' };
  const { protocol, host, hostname, port } = new URL(stateboardUrl ?? '');
  if (protocol === 'http:') return { kind: 'Stateboard', uri: host, password };
  return { kind: 'Stateboard', uri: `${hostname}:${port || '443'}`, password, tls: true };
}
