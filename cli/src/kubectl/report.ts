/**
 * Implements `kubectl tonearm report`, which writes a support bundle. If an item cannot be collected, the bundle lists
 * the failure, and the other items are still collected.
 */

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { type AdminRequest, adminRequest } from '@tonearm/runtime/internal/contract';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { callAdmin, send } from '../connection/admin-client.ts';
import type { AdminTarget } from '../connection/admin-credentials.ts';
import { type Console, notify } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import { textOfSecret } from '../terminal/read-text.ts';
import {
  CLUSTER_LABEL,
  findScope,
  listPods,
  type Pod,
  REPLICA_SETS,
  type Scope,
} from './find-scope.ts';
import { Kubectl, type KubectlOptions } from './kubectl.ts';
import { reachPod, reachScope, readAccess } from './reach-pod.ts';
import { Redactor, secretNamesIn } from './redact.ts';

export interface ReportOptions extends KubectlOptions {
  readonly file?: string;
  readonly tail: number;
  readonly logs: boolean;
  readonly output: 'table' | 'json';
}

const KINDS = [
  REPLICA_SETS,
  'statefulsets',
  'services',
  'persistentvolumeclaims',
  'poddisruptionbudgets',
];
const CLUSTER_ROUTES = {
  failover: adminRequest('getFailoverStatus', { extended: true }),
  rebalancer: adminRequest('getRebalancer'),
  migrations: adminRequest('getMigrations'),
  events: adminRequest('listEvents', { limit: 1000 }),
  // The audit log alone can fill the page above.
  'cluster-events': adminRequest('listEvents', {
    kind: 'config,instance,leader,rebalance,repair,role,rollout,vshard',
    limit: 1000,
  }),
};
const OPERATOR = 'app.kubernetes.io/name=tonearm-operator';
const REQUEST_TIMEOUT_MS = 15_000;

const configSchema = z.object({ meta: z.unknown(), sections: z.record(z.string(), z.unknown()) });

class Bundle {
  readonly redactor = new Redactor();
  readonly files = new Map<string, string>();
  readonly missing: string[] = [];
  readonly secretNames = new Set<string>();

  async attempt<T>(what: string, read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      this.missing.push(`${what}: ${(error as Error).message}`);
      return undefined;
    }
  }

  async add(file: string, read: () => Promise<unknown>): Promise<void> {
    const value = await this.attempt(file, read);
    if (value === undefined) return;
    if (file.startsWith('kubernetes/'))
      for (const name of secretNamesIn(value)) this.secretNames.add(name);
    this.files.set(
      file,
      typeof value === 'string'
        ? value
        : `${JSON.stringify(this.redactor.object(value), undefined, 2)}\n`,
    );
  }
}

export async function writeReport(
  name: string | undefined,
  options: ReportOptions,
  console: Console,
): Promise<void> {
  const kubectl = new Kubectl(options);
  const found = await findScope(kubectl, name);
  const scope = { ...found, pods: found.allPods };
  const title = `${scope.cluster.metadata.name}-report-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}`;
  const file = options.file ?? `${title}.tar.gz`;
  if (existsSync(file)) throw new CommandError(`${file} already exists`, 2);
  const bundle = new Bundle();
  notify('Reading Kubernetes objects');
  const pods = await collectObjects(bundle, kubectl, scope);
  const knowsSecrets = await learnSecrets(bundle, kubectl);
  notify('Querying the instances');
  await bundle.attempt('instances', () => collectInstances(bundle, kubectl, scope));
  if (options.logs && knowsSecrets) await collectLogs(bundle, kubectl, pods, options.tail);
  else if (options.logs)
    bundle.missing.push('logs: omitted, because they could not be checked against every Secret');
  if (bundle.missing.length > 0) bundle.files.set('missing.txt', `${bundle.missing.join('\n')}\n`);
  await pack(bundle, title, file);
  const missing = bundle.missing.map((one) => bundle.redactor.text(one));
  if (options.output === 'json') {
    console.line(JSON.stringify({ file, files: [...bundle.files.keys()], missing }, undefined, 2));
    return;
  }
  for (const one of missing) notify(`Not collected: ${one}`);
  console.line(
    `Wrote ${file} with ${bundle.files.size} files. Look through its logs before you share it: an application can log anything.`,
  );
}

/**
 * Adds the cluster's Kubernetes objects to the support bundle. Returns the cluster's pods, including those of its etcd.
 */
async function collectObjects(
  bundle: Bundle,
  kubectl: Kubectl,
  { cluster }: Scope,
): Promise<readonly Pod[]> {
  const { name } = cluster.metadata;
  const selector = `${CLUSTER_LABEL}=${name}`;
  const pods = await listPods(kubectl, selector);
  const isOwn = (event: unknown): boolean =>
    new RegExp(`^(data-)?${name}(-|$)`).test(textAt(event, 'involvedObject', 'name'));
  await Promise.all([
    bundle.add('kubernetes/cluster.json', async () => cluster),
    bundle.add('kubernetes/pods.json', async () => pods),
    bundle.add('kubernetes/version.json', () => kubectl.run(['version', '--output=json'])),
    bundle.add('kubernetes/events.json', async () => (await kubectl.list('events')).filter(isOwn)),
    ...KINDS.map((kind) =>
      bundle.add(`kubernetes/${kind}.json`, () => kubectl.list(kind, `--selector=${selector}`)),
    ),
  ]);
  return pods;
}

/**
 * Reads the cluster's Secrets, only so that their values can be masked in the bundle. Returns whether all could be
 * read.
 */
async function learnSecrets(bundle: Bundle, kubectl: Kubectl): Promise<boolean> {
  const read = [...bundle.secretNames].map((name) =>
    bundle.attempt('a Secret', async () => {
      for (const [key, value] of (await kubectl.secret(name)) ?? [])
        bundle.redactor.addSecret(key, textToMask(value, key));
      return true;
    }),
  );
  return (await Promise.all(read)).every(Boolean);
}

/** A value that is not text, such as a key store, may still have parts that are, and those must be masked too. */
function textToMask(base64: string, key: string): string {
  try {
    return textOfSecret(base64, key);
  } catch {
    return Buffer.from(base64, 'base64').toString().replaceAll('\0', '');
  }
}

async function collectInstances(bundle: Bundle, kubectl: Kubectl, scope: Scope): Promise<void> {
  const access = await readAccess(kubectl, scope.cluster);
  if (access.cookie !== undefined) bundle.redactor.addSecret('cookie', access.cookie);
  for (const pod of scope.pods) {
    const folder = `instances/${pod.metadata.name}`;
    using reached = await bundle.attempt(folder, () => reachPod(kubectl, pod, access));
    if (reached === undefined) continue;
    await bundle.add(`${folder}/status.json`, () =>
      get(reached.target, adminRequest('getStatus', { extended: true })),
    );
    await bundle.add(`${folder}/metrics.txt`, () => readMetrics(reached.target));
  }
  using reached = await reachScope(kubectl, scope, access);
  for (const [name, route] of Object.entries(CLUSTER_ROUTES))
    await bundle.add(`cluster/${name}.json`, () => get(reached.target, route));
  await bundle.add('cluster/topology.json', async () => {
    const { meta, sections } = configSchema.parse(
      await get(reached.target, adminRequest('getClusterConfig')),
    );
    return {
      meta,
      sectionNames: Object.keys(sections),
      topology: sections['topology'],
      vshardGroups: sections['vshard_groups'],
    };
  });
}

/**
 * Calls the admin API without a response schema, so that the report also keeps fields that this version does not know.
 */
function get(target: AdminTarget, request: AdminRequest<unknown>): Promise<unknown> {
  return callAdmin(target, {
    ...request,
    answer: z.unknown(),
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
}

async function readMetrics(target: AdminTarget): Promise<string> {
  const response = await send(target, '/metrics', {
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  const text = await response.text();
  if (response.ok) return text;
  throw new CommandError(`/metrics responds with ${response.status}`);
}

async function collectLogs(
  bundle: Bundle,
  kubectl: Kubectl,
  pods: readonly Pod[],
  tail: number,
): Promise<void> {
  notify('Reading logs');
  for (const { metadata, status } of pods) {
    const read = (...flags: readonly string[]): Promise<string> =>
      kubectl.run(['logs', `pod/${metadata.name}`, `--tail=${tail}`, ...flags]);
    await bundle.add(`logs/${metadata.name}.log`, read);
    if (status.containerStatuses.some(({ restartCount }) => restartCount > 0))
      await bundle.add(`logs/${metadata.name}.previous.log`, () => read('--previous'));
  }
  const { namespace = '', labels = {} } = pods[0]?.metadata ?? {};
  const operators = await bundle.attempt('the operator', () =>
    kubectl.list('pods', '--all-namespaces', `--selector=${OPERATOR}`),
  );
  for (const operator of operators ?? []) {
    const name = textAt(operator, 'metadata', 'name');
    await bundle.add(`logs/${name}.log`, async () => {
      const log = await kubectl
        .inNamespace(textAt(operator, 'metadata', 'namespace'))
        .run(['logs', `pod/${name}`, `--tail=${tail}`]);
      // Only the operator's log lines about this cluster are kept. Lines about other clusters could contain their
      // secrets, which this command has not read and so cannot mask.
      const lines = log
        .split('\n')
        .filter((line) => line.includes(namespace) && line.includes(labels[CLUSTER_LABEL] ?? ''));
      return `${lines.join('\n')}\n`;
    });
  }
}

async function pack({ files, redactor }: Bundle, title: string, file: string): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-report-'));
  try {
    for (const [name, text] of files) {
      const place = path.join(folder, title, name);
      mkdirSync(path.dirname(place), { recursive: true });
      writeFileSync(place, redactor.text(text));
    }
    const options = { encoding: 'buffer', maxBuffer: Infinity } as const;
    const { stdout } = await promisify(execFile)(
      'tar',
      ['-czf', '-', '-C', folder, title],
      options,
    );
    writeFileSync(file, stdout, { mode: 0o600, flag: 'wx' });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
