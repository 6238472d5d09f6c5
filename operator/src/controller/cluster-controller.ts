/**
 * Reconciles one Cluster in four steps: observe, plan, apply and report. The controller receives a Cluster's key
 * (`namespace/name`), and is never called concurrently for the same key. Every reconcile examines the whole cluster,
 * whatever triggered it.
 *
 * An action may wait long for an instance, as in a config change, a switchover or a restore. The controller goes on
 * polling meanwhile, so that the conditions stay true.
 */
import type { Clock, Logger } from '@tonearm/runtime/internal/foundation';
import type { KubeObject } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { type ClusterPlan, planCluster } from '../core/plan-cluster.ts';
import { isHeld, planRelease } from '../core/plan-release.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import { healthUpdate, type StatusUpdate } from '../core/status/health-update.ts';
import { planDrainEvents, planEvents, planRolloutEvents } from '../core/status/plan-events.ts';
import { reportInvalidCluster } from '../core/status/report-invalid-cluster.ts';
import { reportMissingCluster } from '../core/status/report-missing-cluster.ts';
import { POLL_MS } from '../core/verdict.ts';
import type { EventRecorder } from '../ports/events.ts';
import { isNamespaceTerminating, type Kube } from '../ports/kube.ts';
import type { PlanApplier } from './apply-plan.ts';
import type { ChangeDriver } from './change-driver.ts';
import { BY_CLUSTER, type ClusterCaches, parseKey } from './cluster-caches.ts';
import type { ClusterObserver, Observed } from './observe-cluster.ts';
import type { RefusedActions } from './refused-actions.ts';
import type { SetRestores } from './set-restores.ts';
import type { StatusPublisher } from './status-publisher.ts';
import { MountedSecrets } from './tls/mounted-secrets.ts';

export interface ClusterControllerOptions {
  readonly kube: Kube;
  readonly caches: ClusterCaches;
  readonly observer: ClusterObserver;
  readonly applier: PlanApplier;
  readonly driver: ChangeDriver;
  readonly recorder: EventRecorder;
  readonly refused: RefusedActions;
  readonly setRestores?: SetRestores;
  readonly publisher?: StatusPublisher;
  readonly clock: Clock;
  readonly logger: Logger;
}

export type Reconciled =
  | { readonly kind: 'requeue'; readonly afterMs: number }
  /** The cluster needs no further reconcile until a watch event arrives. */
  | { readonly kind: 'done' };

/**
 * The requeue delay after an action was rejected. It is short, because the status shows the rejection only after the
 * next reconcile.
 */
const REFUSED_RETRY_MS = 2000;
/** Polling resumes when the actions have run this long. One unanswered status request takes less. */
const LONG_ACTION_MS = 3000;

export class ClusterController {
  readonly #options: ClusterControllerOptions;
  readonly #secrets: MountedSecrets;
  /** The UIDs of Clusters whose namespace is being deleted, by key. */
  readonly #terminating = new Map<string, string>();
  readonly #seen = new Map<string, Pick<ClusterSnapshot, 'symptoms' | 'blockedMs'>>();

  constructor(options: ClusterControllerOptions) {
    this.#options = options;
    this.#secrets = new MountedSecrets(options.kube);
  }

  async reconcile(key: string, signal: AbortSignal): Promise<Reconciled> {
    const { caches, logger } = this.#options;
    await this.#releaseHeld(key);
    const uid = caches.clusters.get(parseKey(key))?.metadata.uid;
    if (uid !== undefined && this.#terminating.get(key) === uid) return { kind: 'done' };
    this.#terminating.delete(key);
    try {
      return await this.#converge(key, signal);
    } catch (error) {
      if (uid === undefined || !isNamespaceTerminating(error, parseKey(key).namespace)) throw error;
      this.#terminating.set(key, uid);
      logger.info({ cluster: key }, 'the namespace is being deleted');
      return { kind: 'done' };
    }
  }

  async #converge(key: string, signal: AbortSignal): Promise<Reconciled> {
    const { applier, driver, refused, setRestores } = this.#options;
    const observed = await this.#observe(key);
    switch (observed.kind) {
      case 'gone':
        applier.statuses.forget(key);
        driver.forget(key);
        refused.forget(key);
        setRestores?.forget(key);
        this.#secrets.forget(key);
        this.#seen.delete(key);
        this.#options.publisher?.forget(key);
        await this.#reportMissing(key);
        return { kind: 'done' };
      case 'invalid':
        await this.#reportInvalid(observed.cluster, observed.reason);
        return { kind: 'done' };
      case 'snapshot':
        return this.#carryOut(key, applier.statuses.complete(observed.snapshot), signal);
      default:
        return observed satisfies never;
    }
  }

  #observe(key: string): Promise<Observed> {
    const { observer, driver, refused, setRestores } = this.#options;
    return observer.observe(key, {
      lastChange: driver.lastChange(key),
      rejectedChanges: driver.rejectedChanges(key),
      refusedActions: refused.of(key),
      rewritten: refused.rewrittenOf(key),
      setRestore: setRestores?.of(key),
      ...this.#seen.get(key),
    });
  }

  async #carryOut(
    key: string,
    snapshot: ClusterSnapshot,
    signal: AbortSignal,
  ): Promise<Reconciled> {
    await this.#secrets.refresh(key, snapshot);
    const plan = planCluster(snapshot);
    this.#logTrace(key, plan);
    this.#seen.set(key, { symptoms: plan.symptoms });
    await this.#tell(key, plan, snapshot);
    const isAccepted = plan.actions.length === 0 || (await this.#act(key, plan, snapshot, signal));
    return { kind: 'requeue', afterMs: isAccepted ? plan.requeueAfterMs : REFUSED_RETRY_MS };
  }

  async #tell(key: string, update: StatusUpdate, snapshot: ClusterSnapshot): Promise<void> {
    const { applier, publisher } = this.#options;
    void publisher?.publish(key, snapshot, update.status ?? snapshot.cluster.status ?? {});
    await applier.writeStatuses(update, snapshot);
    // Each changed condition is recorded as a Kubernetes event. The new statuses are already stored at this point, so
    // the next reconcile does not record the same events again.
    this.#reportConditions(snapshot, update);
  }

  /** Runs the actions, and remembers what the next reconcile needs in order to tell how long a symptom has lasted. */
  async #act(
    key: string,
    plan: ClusterPlan,
    snapshot: ClusterSnapshot,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { applier, driver, clock } = this.#options;
    const ended = new AbortController();
    const polling = this.#pollUntil(key, AbortSignal.any([signal, ended.signal]));
    let isAccepted = false;
    try {
      isAccepted = await applier.runActions(plan, snapshot, signal);
      return isAccepted;
    } finally {
      ended.abort(new Error('the actions have ended'));
      // A poll that outlived this reconcile could overwrite the status of the next.
      const polledMs = await polling;
      const isUncommitted = ['aborted', 'undecided'].includes(driver.lastChange(key).kind);
      const wasInVain = plan.actions.some(
        ({ kind }) => (kind === 'change' && isUncommitted) || (kind === 'promote' && !isAccepted),
      );
      const blockedMs = wasInVain ? clock.monotonicMs() - polledMs : 0;
      this.#seen.set(key, { ...this.#seen.get(key), blockedMs });
    }
  }

  /** Keeps the health in the statuses current, and returns when it was last examined. Never rejects. */
  async #pollUntil(key: string, ended: AbortSignal): Promise<number> {
    const { clock, logger } = this.#options;
    let polledMs = clock.monotonicMs();
    for (let pauseMs = LONG_ACTION_MS; !ended.aborted; pauseMs = POLL_MS) {
      try {
        await clock.sleep(pauseMs, ended);
        await this.#poll(key);
        polledMs = clock.monotonicMs();
      } catch (error) {
        if (error !== ended.reason)
          logger.warn({ cluster: key, error }, 'the status was not refreshed');
      }
    }
    return polledMs;
  }

  async #poll(key: string): Promise<void> {
    const observed = await this.#observe(key);
    if (observed.kind !== 'snapshot') return;
    const snapshot = this.#options.applier.statuses.complete(observed.snapshot);
    const plan = planCluster(snapshot);
    this.#seen.set(key, { symptoms: plan.symptoms });
    await this.#tell(key, healthUpdate(snapshot, plan), snapshot);
  }

  /**
   * Removes the finalizer from deleted ReplicaSets whose Cluster is gone. The API server is asked whether the Cluster
   * is really gone, because it may have been recreated so recently that the cache does not have it yet.
   */
  async #releaseHeld(key: string): Promise<void> {
    const { caches, kube, applier } = this.#options;
    const held = caches.replicaSets.byIndex(BY_CLUSTER, key).filter(isHeld);
    if (held.length === 0) return;
    const cluster = await kube.get(RESOURCES.clusters, parseKey(key));
    for (const name of planRelease(held, cluster)) {
      await applier.dropFinalizer(parseKey(key).namespace, name);
    }
  }

  async #reportInvalid(cluster: Cluster, problem: string): Promise<void> {
    const { applier, clock } = this.#options;
    this.#report(cluster, { type: 'Warning', reason: 'SpecInvalid', note: problem });
    const status = reportInvalidCluster(cluster, problem, clock.wallMs());
    if (status !== undefined) await applier.tellCluster(cluster, status);
  }

  async #reportMissing(key: string): Promise<void> {
    const { caches, applier, clock } = this.#options;
    for (const replicaSet of caches.replicaSets.byIndex(BY_CLUSTER, key)) {
      const status = reportMissingCluster(replicaSet, clock.wallMs());
      if (status !== undefined) await applier.tellReplicaSet(replicaSet, status);
    }
  }

  #logTrace(key: string, { trace, actions }: ClusterPlan): void {
    const { logger } = this.#options;
    if (trace.length === 0) return;
    const fields = { cluster: key, trace };
    if (actions.length > 0) logger.info(fields, 'reconcile');
    else logger.debug(fields, 'reconcile');
  }

  #reportConditions(
    { cluster, replicaSets }: ClusterSnapshot,
    { status, replicaSetStatuses }: StatusUpdate,
  ): void {
    const { conditions, rollout } = cluster.status ?? {};
    const events = [
      ...planEvents(conditions, status?.conditions ?? []),
      ...planRolloutEvents(rollout, status === undefined ? rollout : status.rollout),
    ];
    for (const event of events) this.#report(cluster, event);
    for (const replicaSet of replicaSets) {
      const told = replicaSetStatuses.get(replicaSet.metadata.name)?.conditions;
      if (told === undefined) continue;
      const drains = planDrainEvents(replicaSet.status?.conditions, told);
      for (const event of drains) this.#report(replicaSet, event);
    }
  }

  #report(
    { apiVersion, kind, metadata: { name, namespace, uid } }: KubeObject,
    event: { readonly type: 'Normal' | 'Warning'; readonly reason: string; readonly note: string },
  ): void {
    const regarding = { apiVersion, kind, name, namespace, uid };
    this.#options.recorder.record({ regarding, action: 'Reconcile', ...event });
  }
}
