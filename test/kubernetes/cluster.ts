/**
 * The tests' interface to the Kubernetes cluster. The cluster exists before the first test. It is shared by all files
 * of a lane (a group of test files that run one after another), so each file works in its own namespaces.
 *
 * If the test run created the cluster, its pods and Services are routable from the tests, and `nodes` can kill
 * processes directly. Neither is possible with a cluster that the user supplied.
 */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { stringify } from 'yaml';
import { despite, waitUntil } from '../support/wait-until.ts';
import { collectionPath, connectAsAdmin } from './box/api.ts';
import { binary, type Layout } from './box/layout.ts';
import { run } from './box/processes.ts';
import { type BoxNodes, boxNodes } from './box-nodes.ts';
import { type ImageRole, imageNames } from './images/build-images.ts';
import type { KubernetesObject, ObjectReference, Pod, PodReference } from './objects.ts';
import { forward, type Reached, type Target } from './reach.ts';

/** The API server rejects the first reads of a resource whose CRD is new, until it has filled its cache. */
const CACHE_STARTING = /storage is \(re\)initializing/;

export interface Kubernetes {
  readonly kubeconfig: string;
  readonly images: Readonly<Record<ImageRole, string>>;
  /** Controls nodes and processes directly. It is undefined for a cluster that the user supplied. */
  readonly nodes: BoxNodes | undefined;
  kubectl(args: readonly string[], input?: string): Promise<string>;
  helm(args: readonly string[]): Promise<string>;
  /** Returns the current object, or undefined if it does not exist. */
  get<T = KubernetesObject>(reference: ObjectReference): Promise<T | undefined>;
  list<T = KubernetesObject>(kind: string, namespace: string): Promise<readonly T[]>;
  /** Applies objects, or a manifest given as a string. */
  apply(manifest: string | readonly object[], namespace?: string): Promise<void>;
  /** Runs etcdctl inside a pod of the etcd image. */
  etcdctl(pod: PodReference, args: readonly string[]): Promise<string>;
  /** Connects to a port of a pod or Service. It uses port forwarding unless the tests run in the cluster's network. */
  reach(target: Target): Promise<Reached>;
  /** Creates a namespace. Returns its name, and a function that deletes it without waiting. */
  makeNamespace(purpose: string): Promise<readonly [string, () => Promise<void>]>;
  /** Starts to delete a namespace, and ends its pods without their grace period. */
  discardNamespace(name: string): Promise<void>;
  /** Polls at a pace that suits Kubernetes. Name the errors that `condition` may throw with `despite`. */
  waitUntil(
    awaited: string,
    condition: () => Promise<boolean> | boolean,
    deadlineMs?: number,
  ): Promise<void>;
}

/** Connects to the cluster named by this process's environment. */
export function withKubernetes(): Kubernetes {
  const kubeconfig = process.env['KUBECONFIG'];
  const box = process.env['TONEARM_KUBERNETES_BOX'];
  const registry = box === undefined ? process.env['TONEARM_TEST_IMAGE_REGISTRY'] : 'localhost';
  if (kubeconfig === undefined || registry === undefined) {
    throw new Error(
      'no cluster: run `npm run test:kubernetes`, or name a cluster in KUBECONFIG and the registry of its ' +
        'images in TONEARM_TEST_IMAGE_REGISTRY',
    );
  }
  const layout = box === undefined ? undefined : (JSON.parse(box) as Layout);
  return connect(kubeconfig, registry, layout);
}

function connect(kubeconfig: string, registry: string, layout: Layout | undefined): Kubernetes {
  // With a cluster that the user supplied, the user's own kubectl and helm are used.
  const command = (name: string): string => (layout === undefined ? name : binary(layout, name));
  const kubectl: Kubernetes['kubectl'] = async (args, input) =>
    run(command('kubectl'), args, {
      env: { KUBECONFIG: kubeconfig },
      deadlineMs: 300_000,
      ...(input === undefined ? {} : { input }),
    });
  const api = layout === undefined ? undefined : connectAsAdmin(layout);
  const read = async (kind: string, namespace: string, name?: string): Promise<unknown> => {
    const collection = collectionPath(kind, namespace);
    const names = name === undefined ? [] : [name];
    if (api === undefined || collection === undefined) {
      const args = ['get', kind, ...names, '-n', namespace, '-o', 'json', '--ignore-not-found'];
      const found = await kubectl(args);
      return found === '' ? undefined : JSON.parse(found);
    }
    return api.read([collection, ...names].join('/'));
  };
  const get = async <T>({ kind, name, namespace = 'default' }: ObjectReference) =>
    (await read(kind, namespace, name)) as T | undefined;
  return {
    kubeconfig,
    images: imageNames(registry),
    nodes: layout === undefined ? undefined : boxNodes(layout, get),
    kubectl,
    helm: async (args) =>
      run(command('helm'), args, {
        env: { KUBECONFIG: kubeconfig, ...helmFolders(layout) },
        deadlineMs: 300_000,
      }),
    get,
    list: async <T>(kind: string, namespace: string) =>
      ((await read(kind, namespace)) as { readonly items: readonly T[] } | undefined)?.items ?? [],
    apply: async (manifest, namespace = 'default') => {
      const text =
        typeof manifest === 'string'
          ? manifest
          : manifest.map((object) => stringify(object)).join('---\n');
      await kubectl(['apply', '-n', namespace, '-f', '-'], text);
    },
    etcdctl: async ({ namespace, pod }, args) =>
      kubectl(['exec', '-n', namespace, pod, '--', 'etcdctl', ...args]),
    reach: async (target) =>
      layout === undefined
        ? forward(command('kubectl'), kubeconfig, target)
        : { address: await directAddress(get, target), close: async () => undefined },
    makeNamespace: async (purpose) => {
      const name = `${purpose}-${randomBytes(3).toString('hex')}`;
      await kubectl(['create', 'namespace', name]);
      return [name, async () => discardNamespace(kubectl, name)];
    },
    discardNamespace: async (name) => discardNamespace(kubectl, name),
    waitUntil: async (awaited, condition, deadlineMs = 120_000) => {
      await waitUntil(awaited, despite([CACHE_STARTING], condition), deadlineMs, 250);
    },
  };
}

/**
 * The pods are force-deleted, because etcd ends first, and leaders would try for up to a minute to release their
 * leases. The namespace goes first, so that no pod is created again.
 */
async function discardNamespace(kubectl: Kubernetes['kubectl'], name: string): Promise<void> {
  const remove = ['delete', '--wait=false', '--ignore-not-found'];
  await kubectl([...remove, 'namespace', name]);
  await kubectl([...remove, 'pods', '--all', '-n', name, '--force', '--grace-period=0']);
}

/**
 * Returns the address of a pod or Service. For a pod it uses the IP address, because pods have DNS names only behind a
 * headless Service.
 */
async function directAddress(get: Kubernetes['get'], target: Target): Promise<string> {
  const [kind = '', name = ''] = target.object.split('/');
  const { namespace, port } = target;
  if (kind === 'service') return `${name}.${namespace}.svc.cluster.local:${port}`;
  const pod = await get<Pod>({ kind, name, namespace });
  if (pod?.status.podIP === undefined) throw new Error(`${target.object} has no address`);
  return `${pod.status.podIP}:${port}`;
}

/** Keeps Helm's state for this run out of the user's home directory. */
function helmFolders(layout: Layout | undefined): Readonly<Record<string, string>> {
  if (layout === undefined) return {};
  return {
    HELM_CACHE_HOME: path.join(layout.run, 'helm', 'cache'),
    HELM_CONFIG_HOME: path.join(layout.run, 'helm', 'config'),
    HELM_DATA_HOME: path.join(layout.run, 'helm', 'data'),
  };
}
