/**
 * Wires the operator's settings and adapters into its controllers, and starts and stops them in order. Watches always
 * run, so that a standby can take over immediately. Controllers run only while this process is the leader.
 */

import {
  type Clock,
  type Logger,
  type Random,
  systemRandom,
} from '@tonearm/runtime/internal/foundation';
import { KubeEventRecorder } from './adapters/event-recorder.ts';
import { HealthServer } from './adapters/health-server.ts';
import { HttpAdminApi } from './adapters/http-admin-api.ts';
import { HttpEtcdAdmin } from './adapters/http-etcd-admin.ts';
import { KubeClient, type KubeClientOptions } from './adapters/kube-client.ts';
import { type KubeConfigSource, openKubeServer } from './adapters/kube-server.ts';
import type { KubeTransport } from './adapters/kube-transport.ts';
import { LEASE_REQUEST_TIMEOUT_MS, LeaderElector } from './adapters/leader-elector.ts';
import { OperatorClock } from './adapters/operator-clock.ts';
import { type ControllerName, OperatorMetrics } from './adapters/operator-metrics.ts';
import { ed25519KeyGenerator, OperatorTokens } from './adapters/operator-tokens.ts';
import type { PodTransport } from './adapters/pod-transport.ts';
import { RequestLimiter } from './adapters/request-limiter.ts';
import { SelfBindingClient } from './adapters/self-binding-client.ts';
import { UndiciKubeTransport } from './adapters/undici-kube-transport.ts';
import { X509Certificates } from './adapters/x509-certificates.ts';
import type { Cluster } from './api/v1alpha1/cluster.ts';
import { ClusterWatches } from './cluster-watches.ts';
import { PlanApplier } from './controller/apply-plan.ts';
import { BackupController } from './controller/backup-controller.ts';
import { ChangeDriver } from './controller/change-driver.ts';
import { parseKey } from './controller/cluster-caches.ts';
import { ClusterController, type Reconciled } from './controller/cluster-controller.ts';
import { NodeStates } from './controller/node-states.ts';
import { NodeZones } from './controller/node-zones.ts';
import { ClusterObserver } from './controller/observe-cluster.ts';
import { loadOperatorKeys } from './controller/operator-keys.ts';
import { PodRejections } from './controller/pod-rejections.ts';
import { RefusedActions } from './controller/refused-actions.ts';
import { SetRestores } from './controller/set-restores.ts';
import { StatusPublisher } from './controller/status-publisher.ts';
import { TlsObserver } from './controller/tls/observe-tls.ts';
import { SigningKeys } from './controller/tls/signing-keys.ts';
import { VolumeReach } from './controller/volume-reach.ts';
import { VolumeStates } from './controller/volume-states.ts';
import { WorkQueue } from './controller/work-queue.ts';
import type { DefaultStateProvider } from './core/snapshot.ts';
import { type Kube, KubeError } from './ports/kube.ts';
import type { OperatorKeys } from './ports/operator-keys.ts';
import { defaultProviderOf, type Settings } from './settings.ts';

export interface OperatorOptions {
  readonly settings: Settings;
  /**
   * How to reach the API server. Default: the kubeconfig in the settings, then KUBECONFIG, then the service account.
   */
  readonly kubeConfig?: KubeConfigSource;
  /** The kubeconfig file that the kubectl commands in the Web UI name. Default: they use the current context. */
  readonly shownKubeconfig?: string;
  /** The state provider for clusters that do not specify one. Default: the one in the settings. */
  readonly defaultStateProvider?: DefaultStateProvider;
  /** The key pair for signing admin API tokens. If omitted, the pair is loaded from the operator's Secret. */
  readonly keys?: OperatorKeys;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly random?: Random;
  /** Replaces the HTTP clients for the API server and for pods, as the simulator does. `kubeConfig` is then unused. */
  readonly transports?: { readonly kube: KubeTransport; readonly pods: PodTransport };
}

export interface RunningOperator {
  /** Resolves when the operator has stopped, and rejects if it failed. */
  readonly ended: Promise<void>;
  close(): Promise<void>;
}

/**
 * The leader elector has its own rate limit, so that its lease renewals never wait behind the controllers' requests.
 */
const ELECTOR_LIMITS = { perSecond: 10, burst: 20 };
const START_RETRY_MS = 500;
const SYNC_POLL_MS = 50;
const BACKUP_WORKERS = 2;

interface ControllerQueue {
  readonly name: ControllerName;
  readonly queue: WorkQueue;
  readonly controller: { reconcile(key: string, signal: AbortSignal): Promise<Reconciled> };
}

export function startOperator(options: OperatorOptions): RunningOperator {
  const stop = new AbortController();
  const ended = runOperator(options, stop.signal);
  // This handler prevents an unhandled rejection if the operator fails before the caller awaits `ended`.
  ended.catch(() => undefined);
  return {
    ended,
    async close() {
      stop.abort(new Error('the operator is stopping'));
      // A failure is reported through `ended`, not through `close`.
      await Promise.allSettled([ended]);
    },
  };
}

async function runOperator(options: OperatorOptions, signal: AbortSignal): Promise<void> {
  if (options.transports !== undefined)
    return new Operator(options, options.transports.kube).run(signal);
  const server = await openKubeServer(options.kubeConfig ?? kubeConfigOf(options.settings));
  const transport = new UndiciKubeTransport(server, options.clock);
  await new Operator(options, transport).run(signal).finally(() => transport.close());
}

class Operator {
  readonly #options: OperatorOptions;
  readonly #random: Random;
  readonly #transport: OperatorClock;
  readonly #queue: WorkQueue;
  readonly #backupQueue: WorkQueue;
  readonly #elector: LeaderElector;
  readonly #kube: Kube;
  readonly #watches: ClusterWatches;
  readonly #recorder: KubeEventRecorder;
  readonly #metrics = new OperatorMetrics(() => this.#watches.caches.clusters.list());

  constructor(options: OperatorOptions, transport: KubeTransport) {
    this.#transport = new OperatorClock(options.clock, transport);
    this.#options = { ...options, clock: this.#transport.clock };
    const { settings, clock, logger } = this.#options;
    const random = options.random ?? systemRandom;
    this.#random = random;
    this.#queue = new WorkQueue(clock);
    this.#backupQueue = new WorkQueue(clock);
    const { podName, podUid } = settings;
    const pod = podUid === undefined ? undefined : `${podName}_${podUid}_`;
    this.#elector = new LeaderElector({
      kube: this.#client(ELECTOR_LIMITS, { timeoutMs: LEASE_REQUEST_TIMEOUT_MS }),
      lease: { namespace: settings.namespace, name: settings.leaseName },
      identity: `${pod ?? `${podName}_`}${random.uuid()}`,
      pod,
      clock,
      random,
      logger,
    });
    const { requestsPerSecond: perSecond, leaderElection } = settings;
    const mayWrite = leaderElection ? () => this.#elector.isLeading() : () => true;
    this.#kube = this.#client({ perSecond, burst: perSecond * 2 }, { mayWrite });
    const namespaces = settings.watchNamespaces;
    const kube = this.#kube;
    this.#watches = new ClusterWatches({ kube, namespaces, clock, random, logger });
    this.#watches.subscribe((key) => this.#queue.add(key));
    this.#watches.subscribeToBackups((key) => this.#backupQueue.add(key));
    this.#recorder = new KubeEventRecorder({
      kube,
      clock,
      random,
      logger,
      instance: settings.podName,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { settings } = this.#options;
    const health = new HealthServer({
      host: settings.httpHost,
      port: settings.httpPort,
      isReady: () => this.#watches.hasSynced(),
      metrics: this.#metrics,
    });
    await health.open();
    const failed = new AbortController();
    const both = AbortSignal.any([signal, failed.signal]);
    const end = (): void => failed.abort(new Error('an operator component has stopped'));
    try {
      const work = settings.leaderElection
        ? this.#elector.run(both, (leading) => this.#lead(leading))
        : this.#lead(both);
      const outcomes = await Promise.allSettled([
        this.#watches.run(both).finally(end),
        work.finally(end),
      ]);
      const failure = outcomes.find((outcome) => outcome.status === 'rejected');
      if (failure !== undefined) throw failure.reason as Error;
    } finally {
      await health.close();
    }
  }

  async #lead(signal: AbortSignal): Promise<void> {
    const { clock, logger, settings, transports } = this.#options;
    const keys = await this.#keys(signal);
    if (keys === undefined) return;
    while (!this.#watches.hasSynced() && !signal.aborted) await this.#pause(SYNC_POLL_MS, signal);
    const admin = new HttpAdminApi(new OperatorTokens(keys.privateKey, clock), transports?.pods);
    const etcd = new HttpEtcdAdmin(transports?.pods);
    const signing = new SigningKeys(keys);
    const controller = this.#controller(admin, etcd, signing);
    const following = signing.follow(
      {
        load: () => this.#loadKeys(),
        onChange: ({ privateKey }) => admin.signWith(new OperatorTokens(privateKey, clock)),
        clock,
        logger,
      },
      signal,
    );
    for (const { metadata } of this.#watches.caches.clusters.list()) {
      this.#queue.add(`${metadata.namespace ?? 'default'}/${metadata.name}`, 'low');
    }
    logger.info({ workers: settings.workers }, 'reconciling');
    const clusters = { name: 'cluster', queue: this.#queue, controller } as const;
    const backups = {
      name: 'backup',
      queue: this.#backupQueue,
      controller: this.#backupController(admin),
    } as const;
    const workers = [
      ...Array.from({ length: settings.workers }, () => this.#work(clusters, signal)),
      ...Array.from({ length: BACKUP_WORKERS }, () => this.#work(backups, signal)),
    ];
    this.#metrics.isReconciling = true;
    await Promise.all([this.#recorder.run(signal), following, ...workers]);
    this.#metrics.isReconciling = false;
    await admin.close();
    await etcd.close();
  }

  #backupController(api: HttpAdminApi): BackupController {
    return new BackupController({
      kube: this.#kube,
      caches: { ...this.#watches.caches, ...this.#watches.backupCaches },
      api,
      recorder: this.#recorder,
      clock: this.#options.clock,
      random: this.#random,
    });
  }

  #controller(admin: HttpAdminApi, etcd: HttpEtcdAdmin, keys: SigningKeys): ClusterController {
    const { clock, logger, settings, defaultStateProvider, shownKubeconfig } = this.#options;
    const kube = this.#kube;
    const { caches } = this.#watches;
    const recorder = this.#recorder;
    const driver = new ChangeDriver({ admin, clock, logger });
    const refused = new RefusedActions(clock, logger);
    const setRestores = new SetRestores(admin, clock);
    const time = this.#transport;
    const operator = {
      get clockSkewMs() {
        return time.skewMs();
      },
      namespace: settings.namespace,
      etcdImage: settings.etcdImage,
      defaultStateProvider: defaultStateProvider ?? defaultProviderOf(settings),
      get publicKey() {
        return keys.current.publicKey;
      },
      defaultTls: settings.defaultTls ?? true,
      platformAssignsUser: settings.openshift,
      guardsReplicaSets: settings.watchNamespaces.length === 0,
    };
    // A cluster cookie (the instances' shared secret) is made of two random UUIDs, which have 244 random bits.
    const makeCookie = (): string =>
      `${this.#random.uuid()}${this.#random.uuid()}`.replaceAll('-', '');
    return new ClusterController({
      kube,
      caches,
      publisher: new StatusPublisher((target, status) =>
        admin.publishStatus(target, { ...status, kubeconfig: shownKubeconfig }),
      ),
      observer: new ClusterObserver({
        kube,
        caches,
        admin,
        backups: admin,
        etcd,
        clock,
        operator,
        tls: { observer: new TlsObserver(kube, new X509Certificates(clock)), registry: admin },
        nodeStates: new NodeStates({ kube, clock, logger }),
        volumeStates: new VolumeStates(kube, clock),
        volumeReach: new VolumeReach(kube, clock),
        podRejections: new PodRejections({ kube, clock, logger }),
        nodeZones: settings.nodeZones ? new NodeZones({ kube, clock, logger }) : undefined,
      }),
      applier: new PlanApplier({
        kube,
        caches,
        admin,
        backups: admin,
        etcd,
        driver,
        recorder,
        refused,
        setRestores,
        makeCookie,
      }),
      setRestores,
      refused,
      driver,
      recorder,
      clock,
      logger,
    });
  }

  async #work(controllerQueue: ControllerQueue, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let key: string;
      try {
        key = await controllerQueue.queue.take(signal);
      } catch {
        return; // Only the signal interrupts `take`.
      }
      await this.#reconcile(controllerQueue, key, signal);
      controllerQueue.queue.done(key);
    }
  }

  async #reconcile(
    { name, controller, queue }: ControllerQueue,
    key: string,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      const reconciled = await controller.reconcile(key, signal);
      queue.forget(key);
      if (this.#watches.caches.clusters.get(parseKey(key)) === undefined) this.#metrics.forget(key);
      else this.#metrics.count(name, key, 'done');
      if (reconciled.kind === 'requeue') queue.addAfter(key, reconciled.afterMs);
    } catch (error) {
      if (signal.aborted) return;
      // An error, even from a bug, fails only this cluster's reconcile. It is logged, and the reconcile is retried with
      // backoff.
      const isExpected = error instanceof KubeError;
      const fields = { cluster: key, ...(isExpected ? describe(error) : { error }) };
      const isConflict = isExpected && error.status === 409;
      if (isConflict) this.#options.logger.debug(fields, 'conflict');
      else this.#options.logger.error(fields, 'reconcile failed');
      this.#metrics.count(name, key, isConflict ? 'done' : 'failed');
      queue.retry(key);
    }
  }

  /**
   * Loads the operator's signing keys, and retries until that succeeds. Returns undefined if the signal aborts first.
   */
  async #keys(signal: AbortSignal): Promise<OperatorKeys | undefined> {
    const { logger } = this.#options;
    while (!signal.aborted) {
      try {
        return await this.#loadKeys();
      } catch (error) {
        if (!(error instanceof KubeError)) throw error;
        logger.warn(describe(error), "the operator's keys cannot be read");
        await this.#pause(START_RETRY_MS, signal);
      }
    }
    return undefined;
  }

  async #loadKeys(): Promise<OperatorKeys> {
    const { keys, settings } = this.#options;
    const secret = { namespace: settings.namespace, name: settings.keysSecretName };
    return keys ?? loadOperatorKeys(this.#kube, secret, ed25519KeyGenerator);
  }

  #client(
    limits: { readonly perSecond: number; readonly burst: number },
    more: Pick<KubeClientOptions, 'mayWrite' | 'timeoutMs'> = {},
  ): KubeClient {
    const { clock, settings } = this.#options;
    const limiter = new RequestLimiter(clock, limits);
    const options = { transport: this.#transport, limiter, ...more };
    const { secretsRole: role, namespace, serviceAccount: name } = settings;
    if (role === undefined) return new KubeClient(options);
    const clusters = (): readonly Cluster[] => this.#watches.caches.clusters.list();
    return new SelfBindingClient(options, {
      role,
      serviceAccount: { namespace, name },
      clock,
      clusters,
    });
  }

  async #pause(delayMs: number, signal: AbortSignal): Promise<void> {
    try {
      await this.#options.clock.sleep(delayMs, signal);
    } catch {
      // Only the signal interrupts a sleep, and every caller checks it next.
    }
  }
}

function describe({ status, reason, message }: KubeError): Readonly<Record<string, unknown>> {
  return { status, reason, error: message };
}

function kubeConfigOf({ kubeconfig }: Settings): KubeConfigSource {
  return kubeconfig === undefined ? { kind: 'default' } : { kind: 'file', path: kubeconfig };
}
