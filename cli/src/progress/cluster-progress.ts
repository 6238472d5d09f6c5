/**
 * Prints the startup progress of the clusters of `tonearm up`, and then their addresses.
 *
 * Each startup stage is printed once. A problem that keeps a cluster from being ready is printed only if it persists,
 * because a normal start has many such problems that last only a moment.
 */

import { announceWebUi } from '../commands/ui.ts';
import { type Console, relative, renderTable } from '../console.ts';
import { textAt } from '../embedded/api/json.ts';
import type { KubernetesObject } from '../embedded/api/kubernetes-object.ts';
import type { LocalKubernetes } from '../embedded/local-kubernetes.ts';
import type { StateDirectory } from '../embedded/state-directory.ts';
import {
  allRunSince,
  type ClusterStage,
  hasEarlierBackups,
  isBootstrapped,
  isBroken,
  obstacleOf,
  refusalOf,
  stageOf,
} from './cluster-stage.ts';
import { PodFailures } from './pod-failures.ts';
import { PodNotices } from './pod-notices.ts';

export interface ProgressParts {
  readonly kubernetes: LocalKubernetes;
  readonly state: StateDirectory;
  readonly console: Console;
  /** Returns sample commands to try against the cluster's first address. Only the example application has any. */
  readonly examples: (address: string) => readonly string[];
  /** Called when a new cluster does not start, because its destination has backups under its name. */
  readonly onBackupsExist?: (cluster: string) => void;
}

const LOCAL_ADDRESS = 'tonearm.dev/local-address';
const CLUSTER_LABEL = 'tonearm.dev/cluster';
const CLUSTERS = { group: 'tonearm.dev', version: 'v1alpha1', plural: 'clusters' };
const SERVICES = { group: '', version: 'v1', plural: 'services' };
const PODS = { group: '', version: 'v1', plural: 'pods' };
/** The start time of this process, in Kubernetes' timestamp format. */
const BEGAN = `${new Date(performance.timeOrigin).toISOString().slice(0, 19)}Z`;
/** The delay between a change of a Kubernetes object and the progress check. Changes within it share one check. */
const SETTLE_MS = 20;
const LOOK_EVERY_MS = 1_000;
/** How long a problem must block the startup before it is printed. A normal start takes only seconds. */
const PATIENCE_MS = 10_000;

interface Reported {
  readonly stage: ClusterStage;
  readonly sinceMs: number;
  readonly obstacle: string;
}

export class ClusterProgress {
  readonly #parts: ProgressParts;
  readonly #notices: PodNotices;
  readonly #workToldMs = new Map<string, number>();
  readonly #reported = new Map<string, Reported>();
  /**
   * The clusters whose Kubernetes status was written during an earlier `tonearm up`, and so cannot be trusted yet. A
   * cluster is removed from this set once all its instances have started again.
   */
  readonly #failures: PodFailures;
  readonly #stale = new Set<string>();
  #subscription: { close(): void } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #looking: NodeJS.Timeout | undefined;
  #hasShownAddresses = false;

  constructor(parts: ProgressParts) {
    this.#parts = parts;
    this.#notices = new PodNotices(parts.state.logs, BEGAN);
    this.#failures = new PodFailures(parts.state.logs, BEGAN);
  }

  begin(): void {
    const { kubernetes, state } = this.#parts;
    const { host } = new URL(kubernetes.url);
    this.#say(
      `the embedded Kubernetes is running on ${host}; its state is in ${relative(state.root)}`,
    );
    this.#subscription = kubernetes.store.onChange(() => {
      this.#timer ??= setTimeout(() => {
        this.#timer = undefined;
        this.#look();
      }, SETTLE_MS);
    });
    for (const cluster of this.#list(CLUSTERS)) {
      if (isBootstrapped(cluster)) this.#stale.add(keyOf(cluster));
    }
    this.#looking = setInterval(() => this.#look(), LOOK_EVERY_MS);
    this.#look();
  }

  end(): void {
    clearInterval(this.#looking);
    this.#subscription?.close();
    clearTimeout(this.#timer);
  }

  #look(): void {
    const clusters = this.#list(CLUSTERS);
    for (const cluster of clusters) this.#follow(cluster);
    if (this.#hasShownAddresses || clusters.length === 0) return;
    const addresses = this.#addresses();
    const isComplete = clusters.every(
      (cluster) =>
        this.#reported.get(keyOf(cluster))?.stage.kind === 'ready' &&
        addresses.some((address) => address.cluster === cluster.metadata.name),
    );
    if (!isComplete) return;
    this.#hasShownAddresses = true;
    this.#sayAddresses(addresses);
    const { state, console } = this.#parts;
    for (const cluster of clusters)
      void announceWebUi({ state: state.root, cluster: keyOf(cluster) }, console);
  }

  #follow(cluster: KubernetesObject): void {
    const { name, namespace } = cluster.metadata;
    const pods = this.#list(PODS).filter(
      ({ metadata }) =>
        metadata.namespace === namespace && metadata.labels?.[CLUSTER_LABEL] === name,
    );
    if (pods.length > 0 && allRunSince(pods, BEGAN)) this.#stale.delete(keyOf(cluster));
    const isStale = this.#stale.has(keyOf(cluster));
    const stage = stageOf({ cluster, hasPods: pods.length > 0, isStale });
    if (stage.kind === 'hibernated') this.#stale.add(keyOf(cluster));
    const reported = this.#reported.get(keyOf(cluster));
    const nowMs = performance.now();
    this.#tellWork(cluster, nowMs);
    for (const crash of this.#notices.crashes(pods, nowMs)) this.#say(`${name}: ${crash}`);
    for (const failure of this.#failures.read(pods)) this.#say(`${name}: ${failure}`);
    if (stage.kind === 'ready') this.#sayWarnings(name, pods);
    if (reported === undefined || isNews(stage, reported.stage)) {
      this.#reported.set(keyOf(cluster), { stage, sinceMs: nowMs, obstacle: '' });
      this.#say(`${name}: ${stage.text}`);
      this.#noticeBackups(cluster, reported);
      return;
    }
    this.#tellObstacle(cluster, pods, stage, reported);
  }

  /** The first status is ignored, because an earlier run may have left it. */
  #noticeBackups(cluster: KubernetesObject, before: Reported | undefined): void {
    if (before !== undefined && before.stage.kind !== 'refused' && hasEarlierBackups(cluster))
      this.#parts.onBackupsExist?.(cluster.metadata.name);
  }

  /** Prints the percentage of work that lasts, at intervals. */
  #tellWork(cluster: KubernetesObject, nowMs: number): void {
    const progress = textAt(cluster, 'status', 'progress');
    const sinceMs = this.#workToldMs.get(keyOf(cluster));
    const isRunning = progress !== '' && sinceMs !== undefined;
    if (isRunning && nowMs - sinceMs < PATIENCE_MS) return;
    this.#workToldMs.set(keyOf(cluster), nowMs);
    if (isRunning) this.#say(`${cluster.metadata.name}: ${progress}`);
  }

  #tellObstacle(
    cluster: KubernetesObject,
    pods: readonly KubernetesObject[],
    stage: ClusterStage,
    reported: Reported,
  ): void {
    const { name } = cluster.metadata;
    const isReady = stage.kind === 'ready';
    const { obstacle, isCertain } = findObstacle(cluster, isReady);
    const nowMs = performance.now();
    if (isReady && obstacle === '') {
      if (reported.obstacle !== '') this.#say(`${name}: the cluster is healthy again`);
      this.#reported.set(keyOf(cluster), { stage, sinceMs: nowMs, obstacle });
      return;
    }
    if (stage.kind === 'refused' || obstacle === '' || obstacle === reported.obstacle) return;
    if (!isCertain && nowMs - reported.sinceMs < PATIENCE_MS) return;
    this.#reported.set(keyOf(cluster), { stage: reported.stage, sinceMs: nowMs, obstacle });
    this.#sayWarnings(name, pods);
    this.#say(`${name}${isReady ? '' : ' is not ready'}: ${obstacle} See "tonearm status".`);
  }

  #sayWarnings(name: string, pods: readonly KubernetesObject[]): void {
    for (const warning of this.#notices.warnings(pods)) this.#say(`${name}: warning: ${warning}`);
  }

  /** Prefixes the line with the seconds since the command started. */
  #say(text: string): void {
    const { console } = this.#parts;
    const seconds = (performance.now() / 1000).toFixed(1).padStart(5);
    console.line(`${console.dim(`${seconds} s`)}  ${text}`);
  }

  #sayAddresses(addresses: readonly Address[]): void {
    const { console, state, examples } = this.#parts;
    const open = addresses.filter(({ port }) => port === 'http');
    const rows = [
      ...open.map(({ service, scheme, address }) => [service, `${scheme}://${address}`]),
      ['kubectl', `export KUBECONFIG="${relative(state.kubeconfigFile)}"`],
      ['logs', relative(state.logs)],
    ];
    console.line();
    for (const line of renderTable(rows)) console.line(`  ${line}`);
    const lines = open[0]?.scheme === 'https' ? [] : examples(open[0]?.address ?? '');
    if (lines.length > 0) {
      console.line();
      for (const line of lines) console.line(`  ${line}`);
    }
    console.line();
    console.line('Press Ctrl-C to stop everything. The data is kept.');
  }

  #addresses(): Address[] {
    const requiringTls = this.#list(CLUSTERS).filter(requiresTls).map(keyOf);
    const addresses = this.#list(SERVICES).flatMap((service) => {
      const text = service.metadata.annotations?.[LOCAL_ADDRESS] ?? '';
      const cluster = service.metadata.labels?.[CLUSTER_LABEL] ?? '';
      const key = keyOf({ metadata: { ...service.metadata, name: cluster } });
      const scheme = requiringTls.includes(key) ? 'https' : 'http';
      const pairs = text.split(',').filter((pair) => pair !== '');
      return pairs.map((pair) => {
        const [port = '', address = ''] = pair.split('=');
        return { cluster, service: service.metadata.name, port, scheme, address };
      });
    });
    // Sorting by port puts the addresses in the order of `spec.replicaSets`, because ports are assigned in that order.
    return addresses.toSorted((left, right) => portOf(left) - portOf(right));
  }

  #list(address: typeof CLUSTERS): readonly KubernetesObject[] {
    const { store } = this.#parts.kubernetes;
    const resource = store.registry.find(address);
    return resource === undefined ? [] : store.list(resource).items;
  }
}

/**
 * Returns what keeps the cluster from being healthy. `isCertain` means that the problem will not go away by itself, so
 * it is printed immediately.
 */
function findObstacle(
  cluster: KubernetesObject,
  isReady: boolean,
): { readonly obstacle: string; readonly isCertain: boolean } {
  // If the operator rejects an edit of the spec, a running cluster stays ready. Nothing else would then tell the user
  // that the edit had no effect, so the rejection counts as an obstacle.
  const refusal = isReady ? refusalOf(cluster) : '';
  if (refusal !== '') return { obstacle: refusal, isCertain: true };
  return { obstacle: obstacleOf(cluster), isCertain: isBroken(cluster) };
}

interface Address {
  readonly cluster: string;
  readonly service: string;
  readonly port: string;
  readonly scheme: string;
  readonly address: string;
}

const ORDER: readonly ClusterStage['kind'][] = ['planned', 'starting', 'joined', 'ready'];

/**
 * Whether a stage should be printed. An earlier stage is not printed again, because a cluster that briefly loses a
 * leader has not restarted.
 */
function isNews(stage: ClusterStage, reported: ClusterStage): boolean {
  if (['refused', 'hibernated', 'ready'].includes(stage.kind)) return stage.text !== reported.text;
  return reported.kind === 'refused' || ORDER.indexOf(stage.kind) > ORDER.indexOf(reported.kind);
}

function requiresTls(cluster: KubernetesObject): boolean {
  const hasTls = !['', 'off'].includes(textAt(cluster, 'status', 'tls', 'mode'));
  return hasTls && textAt(cluster, 'spec', 'tls', 'clients') === 'Required';
}

function keyOf({ metadata }: Pick<KubernetesObject, 'metadata'>): string {
  return `${metadata.namespace ?? ''}/${metadata.name}`;
}

function portOf({ address }: Address): number {
  return Number(address.split(':')[1]);
}
