/**
 * Runs the embedded Kubernetes of `tonearm up`. It starts four components in this order, and stops them in reverse:
 * 1. A state provider (etcd or the built-in stateboard), which records each replica set's leader.
 * 2. The Kubernetes API.
 * 3. A node, which runs pods as local processes.
 * 4. The operator.
 *
 * Everything that must survive a restart is in the state directory.
 */
import { writeFileSync } from 'node:fs';
import { maintainEtcd } from '@tonearm/operator/internal';
import { crds } from '@tonearm/operator/internal/api';
import { type Clock, type Logger, systemClock } from '@tonearm/runtime/internal/foundation';
import { equalJson, type JsonObject, without } from './api/json.ts';
import type { KubernetesObject } from './api/kubernetes-object.ts';
import { type KubernetesApi, startKubernetesApi } from './api/start-kubernetes-api.ts';
import type { ObjectStore } from './api/store/object-store.ts';
import { apply, MANAGER, validateCustomResource } from './apply-object.ts';
import { startEmbeddedOperator } from './embedded-operator.ts';
import { FileLog } from './file-logger.ts';
import { startHousekeeping } from './housekeeping.ts';
import { buildKubeconfig } from './kubeconfig.ts';
import type { Manifest } from './manifests.ts';
import { EmbeddedNode, podLogFile } from './node/embedded-node.ts';
import { PODS } from './node/node-api.ts';
import { ApplicationImages } from './node/pods/images.ts';
import { readPodLog } from './node/pods/pod-log.ts';
import { LocalPorts } from './node/processes/local-ports.ts';
import { ProcessHost } from './node/processes/process-host.ts';
import { StoreNodeApi } from './node/store-node-api.ts';
import type { StateDirectory, StateMemory } from './state-directory.ts';
import { type PlannedProvider, planEtcd, planStateboard } from './state-provider-process.ts';
import { SupervisedProcess } from './supervised-process.ts';

export interface LocalKubernetesOptions {
  readonly state: StateDirectory;
  readonly memory: StateMemory;
  readonly namespace: string;
  /** A number that is added to the local port of every Service. */
  readonly portOffset?: number | undefined;
  /** Resolves when instances may start. */
  readonly prepared: Promise<void>;
  /** Receives messages for the user. */
  onNotice(notice: string): void;
  /** Called when an essential component has failed. The caller must then call `stop`. */
  onFailure(name: string, error: unknown): void;
}

/**
 * How long each component gets to stop. Together these limits keep a shutdown under ten seconds, even if one hangs.
 * Instances need a second or two to hand over leadership and close their files. An instance that is killed before then
 * loses no acknowledged write.
 */
const OPERATOR_GRACE_MS = 1_000;
const POD_GRACE_MS = 6_000;
const PROVIDER_GRACE_MS = 1_500;

export type Comparison = 'absent' | 'same' | 'different';

/** The annotation in which kubectl records what it last applied. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

interface Parts {
  readonly namespace: string;
  readonly api: KubernetesApi;
  readonly node: EmbeddedNode;
  readonly provider: SupervisedProcess;
  /** Stops all components, in reverse order of starting. */
  readonly running: AsyncDisposableStack;
}

export class LocalKubernetes {
  readonly #parts: Parts;

  private constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Starts all components. If one cannot start, those that started before it are stopped. */
  static async start(options: LocalKubernetesOptions): Promise<LocalKubernetes> {
    await using running = new AsyncDisposableStack();
    const { state, memory, namespace } = options;
    const onNotice = (notice: string): void => options.onNotice(notice);
    const log = running.adopt(FileLog.open(`${state.logs}/tonearm.log`), (open) => open.close());
    const logger = log.logger();
    const host = running.adopt(ProcessHost.open(state.processes), (open) => open.close());
    const ports = running.adopt(LocalPorts.open(state.processes), (open) => open.close());
    const planned = await planProvider(memory, state, ports);
    const provider = running.adopt(
      SupervisedProcess.start({ ...planned, host, clock: systemClock, onNotice }),
      (started) => started.stop(PROVIDER_GRACE_MS),
    );
    for (const endpoint of planned.provider.kind === 'Etcd' ? planned.provider.endpoints : []) {
      const { signal } = running.adopt(new AbortController(), (stop) => stop.abort());
      maintainEtcd({ endpoint, clock: systemClock, logger }, signal).catch((error: unknown) =>
        options.onFailure('etcd maintenance', error),
      );
    }
    const port = await ports.claim('kubernetes-api');
    const api = running.adopt(await startApi(options, port, logger), (open) => open.close());
    running.use(startHousekeeping(api.store, state.logs, logger));
    ensureNamespace(api.store, namespace);
    for (const definition of crds()) apply(api.store, definition);
    const kubeconfig = buildKubeconfig({ url: api.url, namespace });
    writeFileSync(state.kubeconfigFile, kubeconfig, { mode: 0o600 });
    await options.prepared;
    const started = EmbeddedNode.start({
      api: new StoreNodeApi(api.store),
      host,
      images: new ApplicationImages(memory.images),
      ports,
      portOffset: options.portOffset,
      directory: state.root,
      clock: systemClock,
      logger: logger.child({ part: 'node' }),
      onNotice,
      onFailure: (name, error) => options.onFailure(name, error),
    });
    const node = running.adopt(started, (open) => open.stop(POD_GRACE_MS));
    const operator = startEmbeddedOperator({
      url: api.url,
      kubeconfig: state.kubeconfigFile,
      provider: planned.provider,
      logger: logger.child({ part: 'operator' }),
      onFailure: (error) => options.onFailure('operator', error),
    });
    running.adopt(operator, (open) => within(systemClock, OPERATOR_GRACE_MS, open.stop()));
    return new LocalKubernetes({ namespace, api, node, provider, running: running.move() });
  }

  get url(): string {
    return this.#parts.api.url;
  }

  get store(): ObjectStore {
    return this.#parts.api.store;
  }

  /**
   * Applies a manifest as `kubectl apply --server-side --force-conflicts` does. The manifest is also recorded in
   * kubectl's last-applied annotation. A later `kubectl apply` needs that record to remove the fields that the user has
   * since deleted from the file.
   */
  apply(manifest: Manifest): void {
    const namespace = manifest.namespace === '' ? this.#parts.namespace : manifest.namespace;
    apply(this.store, withLastApplied(manifest.object), { namespace });
  }

  /**
   * Applies fields that come from command-line options and not from a manifest file. They get their own field manager,
   * so that applying the file again does not remove them.
   */
  add(manifest: Manifest): void {
    const namespace = manifest.namespace === '' ? this.#parts.namespace : manifest.namespace;
    apply(this.store, manifest.object, { namespace, manager: `${MANAGER}-options` });
  }

  /** Tells whether `apply` would create the object, change it or leave it as it is. */
  compare(manifest: Manifest): Comparison {
    const resource = this.store.registry.findKind(manifest.apiVersion, manifest.kind);
    if (resource === undefined) return 'absent';
    const wanted = manifest.namespace === '' ? this.#parts.namespace : manifest.namespace;
    const namespace = resource.isNamespaced ? wanted : '';
    const present = this.store.find(resource, { namespace, name: manifest.name });
    if (present === undefined) return 'absent';
    try {
      const how = { namespace: wanted, dryRun: true };
      const { object } = apply(this.store, withLastApplied(manifest.object), how);
      return equalJson(contentOf(object), contentOf(present)) ? 'same' : 'different';
    } catch {
      // The API would reject this manifest. It is reported as different, and the user sees the error on applying it.
      return 'different';
    }
  }

  /**
   * Stops all components. The operator stops first, so that it does not try to repair what is shutting down. The state
   * provider stops last, because the instances use it until they exit.
   */
  async stop(): Promise<void> {
    await this.#parts.running.disposeAsync();
  }

  /** Kills every process immediately, to cut short a `stop` that is waiting for them. */
  kill(): void {
    this.#parts.node.kill();
    void this.#parts.provider.stop(0);
  }
}

/** Waits for `end`, but at most `limitMs`. */
async function within(clock: Clock, limitMs: number, end: Promise<void>): Promise<void> {
  const waiting = new AbortController();
  const limit = clock.sleep(limitMs, waiting.signal).catch(() => undefined);
  await Promise.race([end, limit]);
  waiting.abort();
}

async function planProvider(
  memory: StateMemory,
  state: StateDirectory,
  ports: LocalPorts,
): Promise<PlannedProvider> {
  return memory.stateProvider === 'etcd' ? planEtcd(state, ports) : planStateboard(state, ports);
}

async function startApi(
  options: LocalKubernetesOptions,
  port: number,
  logger: Logger,
): Promise<KubernetesApi> {
  const { state } = options;
  const opened: { store?: ObjectStore } = {};
  const place = {
    logFile: (pod: { namespace: string; name: string }) => podLogFile(state.root, pod),
    hasPod: (pod: { namespace: string; name: string }) =>
      opened.store !== undefined && new StoreNodeApi(opened.store).get(PODS, pod) !== undefined,
  };
  const api = await startKubernetesApi({
    port,
    secret: state.apiSecret(),
    file: state.objectsFile,
    podLogs: (request) => readPodLog(place, request),
    validate: validateCustomResource,
    onFileError: (error) => {
      logger.error({ error, file: state.objectsFile }, 'the objects cannot be written');
      options.onNotice(`${state.objectsFile} cannot be written: is the disk full?`);
    },
  });
  opened.store = api.store;
  return api;
}

function withLastApplied(object: Manifest['object']): Manifest['object'] {
  const { metadata } = object as Partial<KubernetesObject>;
  const annotations = { ...metadata?.annotations, [LAST_APPLIED]: JSON.stringify(object) };
  return { ...object, metadata: { ...metadata, annotations } };
}

/** Returns the object without the fields that every write changes, and without kubectl's last-applied annotation. */
function contentOf({ metadata, ...rest }: KubernetesObject): JsonObject {
  const { annotations = {}, ...own } = metadata;
  const kept = without(own, 'managedFields', 'generation', 'resourceVersion');
  return { ...rest, metadata: { ...kept, annotations: without(annotations, LAST_APPLIED) } };
}

function ensureNamespace(store: ObjectStore, name: string): void {
  const resource = store.resource({ group: '', version: 'v1', plural: 'namespaces' });
  if (store.find(resource, { namespace: '', name }) !== undefined) return;
  const metadata = { name };
  store.create(resource, '', { apiVersion: 'v1', kind: 'Namespace', metadata });
}
