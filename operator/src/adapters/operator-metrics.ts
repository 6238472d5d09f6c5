/** The operator's Prometheus metrics. Every replica exports the conditions, so that they outlast a change of leader. */
import { promClient } from '@tonearm/runtime/internal/foundation';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { namespaceOf } from '../core/resources/names.ts';

export const OPERATOR_METRICS = {
  condition: {
    name: 'tonearm_cluster_condition',
    help: 'Has the value 1 for each condition in the status of a Cluster.',
    labelNames: ['namespace', 'cluster', 'type', 'status', 'reason'],
  },
  reconciles: {
    name: 'tonearm_operator_reconciles_total',
    help: 'Reconciliations of a Cluster, or of its backups, including those that failed.',
    labelNames: ['namespace', 'cluster', 'controller'],
  },
  errors: {
    name: 'tonearm_operator_reconcile_errors_total',
    help: 'Reconciliations that failed. A conflict with another write does not count.',
    labelNames: ['namespace', 'cluster', 'controller'],
  },
  leader: {
    name: 'tonearm_operator_leader',
    help: 'Is 1 while this operator reconciles, and 0 while it starts or stands by.',
    labelNames: [],
  },
} as const;

const CONTROLLERS = ['cluster', 'backup'] as const;
export type ControllerName = (typeof CONTROLLERS)[number];

interface Counts {
  readonly reconciles: number;
  readonly errors: number;
}

const NONE: Counts = { reconciles: 0, errors: 0 };

export class OperatorMetrics {
  isReconciling = false;
  readonly #clusters: () => readonly Cluster[];
  /** The counts of each controller, by the `namespace/name` of a Cluster. */
  readonly #counts = new Map<string, Partial<Record<ControllerName, Counts>>>();

  constructor(clusters: () => readonly Cluster[]) {
    this.#clusters = clusters;
  }

  count(controller: ControllerName, key: string, outcome: 'done' | 'failed'): void {
    const counts = this.#counts.get(key) ?? {};
    const { reconciles, errors } = counts[controller] ?? NONE;
    counts[controller] = {
      reconciles: reconciles + 1,
      errors: errors + Number(outcome === 'failed'),
    };
    this.#counts.set(key, counts);
  }

  /** Drops the counts of a Cluster that no longer exists. */
  forget(key: string): void {
    this.#counts.delete(key);
  }

  async render(): Promise<{ readonly contentType: string; readonly text: string }> {
    const { Counter, Gauge, Registry } = promClient();
    const registry = new Registry();
    const registers = [registry];
    const conditions = new Gauge({ ...OPERATOR_METRICS.condition, registers });
    const reconciles = new Counter({ ...OPERATOR_METRICS.reconciles, registers });
    const errors = new Counter({ ...OPERATOR_METRICS.errors, registers });
    new Gauge({ ...OPERATOR_METRICS.leader, registers }).set(Number(this.isReconciling));
    for (const cluster of this.#clusters()) {
      const labels = { namespace: namespaceOf(cluster), cluster: cluster.metadata.name };
      for (const { type, status, reason } of cluster.status?.conditions ?? [])
        conditions.set({ ...labels, type, status, reason }, 1);
      for (const controller of CONTROLLERS) {
        const counts =
          this.#counts.get(`${labels.namespace}/${labels.cluster}`)?.[controller] ?? NONE;
        reconciles.inc({ ...labels, controller }, counts.reconciles);
        errors.inc({ ...labels, controller }, counts.errors);
      }
    }
    return { contentType: registry.contentType, text: await registry.metrics() };
  }
}
