/** Knows whether this instance is fit to lead, and tells the other members through gossip and on request. */
import { addressOf } from '../../config/core/topology/leader-order.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { instanceMethods } from '../../membership/peer-methods.ts';
import { callPeer, serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { DiskLatency } from '../../storage/disk-latency.ts';
import type { AutomaticChanges } from '../automatic-changes.ts';
import { coordinatorsOf } from '../coordinator/coordinator-search.ts';
import {
  type Fitness,
  RECOVERY_MS_MAX,
  recoveryMs,
  SLOW_DISK_KEY,
  type Trouble,
  UNFIT_KEY,
  type Unfitness,
} from '../core/fitness.ts';
import { giveWayMethods } from './peer-methods.ts';
import { gossipOf, PING_MS, type Surveyor, surveyRouters } from './router-survey.ts';

export interface OwnFitnessOptions extends Surveyor {
  readonly uuid: string;
  readonly replicaSetUuid: string;
  readonly clock: Clock;
  readonly latency: DiskLatency;
  readonly changes: AutomaticChanges;
  readonly isDamaged: () => boolean;
  readonly isReady: () => boolean;
}

/** The routers repeat their report more often than this while they cannot reach the leader. */
const REPORT_MS = 8000;

export class OwnFitness {
  readonly #options: OwnFitnessOptions;
  readonly #published = new Map<string, string>();
  #cutOff: { readonly reached: readonly string[]; readonly atMs: number } | undefined;
  #isRechecking = false;
  #timesGivenWay = 0;
  #recoveredMs = Number.NEGATIVE_INFINITY;

  constructor(options: OwnFitnessOptions) {
    this.#options = options;
  }

  get trouble(): Trouble | undefined {
    const { latency } = this.#options;
    if (latency.isHung) return 'hung-disk';
    if (this.#options.isDamaged()) return 'damaged';
    if (this.reachedInstead !== undefined) return 'cut-off';
    return latency.delaysWrites ? 'slow-disk' : undefined;
  }

  /** Routers report only on leaders, so a former leader counts as cut off until they confirm that they reach it. */
  get unfit(): Unfitness | undefined {
    const isRecovering = this.#options.clock.monotonicMs() < this.#recoveredMs;
    return this.trouble ?? (this.#cutOff && 'cut-off') ?? (isRecovering ? 'recovering' : undefined);
  }

  /** The members that most routers reach, while they report that they cannot reach this instance. */
  get reachedInstead(): readonly string[] | undefined {
    const { reached, atMs = 0 } = this.#cutOff ?? {};
    return this.#options.clock.monotonicMs() - atMs < REPORT_MS ? reached : undefined;
  }

  gaveWay(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#recoveredMs > RECOVERY_MS_MAX) this.#timesGivenWay = 0;
    this.#recoveredMs = nowMs + recoveryMs(++this.#timesGivenWay);
  }

  /** Call this once a second. */
  check(): void {
    const { clock, latency } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#recoveredMs && this.unfit !== 'recovering')
      this.#recoveredMs = nowMs + recoveryMs(this.#timesGivenWay);
    this.#publish(UNFIT_KEY, this.unfit ?? '');
    // The figure has one significant digit, because every change is gossiped to the whole cluster.
    this.#publish(SLOW_DISK_KEY, latency.delaysWrites ? latency.slowMs.toPrecision(1) : '');
    if (this.#cutOff !== undefined && !this.#isRechecking) void this.#recheckRouters();
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(giveWayMethods.fitness, ({ leader }) => this.#describe(leader)),
      serve(giveWayMethods.cutOff, async ({ reached }) => {
        this.#cutOff = { reached, atMs: this.#options.clock.monotonicMs() };
        return {};
      }),
    ]);
  }

  async #recheckRouters(): Promise<void> {
    this.#isRechecking = true;
    const survey = await surveyRouters(this.#options, this.#options.replicaSetUuid);
    if (survey.halfReach(this.#options.uuid)) this.#cutOff = undefined;
    this.#isRechecking = false;
  }

  #publish(key: string, value: string): void {
    if ((this.#published.get(key) ?? '') === value) return;
    this.#published.set(key, value);
    this.#options.membership.setPayload(key, value);
  }

  async #describe(leader: string): Promise<Fitness> {
    const { clock, latency, isReady, topology, membership } = this.#options;
    const probe = latency.probe();
    const [isDone, allowsMove] = await Promise.all([
      within(clock, PING_MS, probe),
      this.#allowsMove(),
    ]);
    // In mode `eventual`, this instance would hand leadership back unless gossip has told it that the leader is unfit.
    const wouldReturn =
      topology().failover.mode === 'eventual' && !gossipOf(membership, leader)?.[UNFIT_KEY];
    return {
      unfit: isDone && (await probe) ? (this.unfit ?? null) : 'hung-disk',
      diskMs: latency.currentMs,
      isReady: isReady() && !wouldReturn,
      allowsMove,
    };
  }

  /** The follower asks the coordinators, because they often run on the routers that the leader is cut off from. */
  async #allowsMove(): Promise<boolean> {
    const { changes, replicaSetUuid, topology, peers } = this.#options;
    const coordinators = topology().failover.mode === 'stateful' ? coordinatorsOf(topology()) : [];
    const forbids = coordinators.map(async ({ uuid }) => {
      const address = addressOf(topology(), uuid) ?? '';
      const [body, options] = [{ membership: false } as const, { timeoutMs: PING_MS }];
      const call = callPeer(peers, address, instanceMethods.status, body, options);
      const status = await call.catch(() => undefined);
      if (status?.isActiveCoordinator !== true) return false;
      return status.isFailoverPaused || status.suppressedReplicaSets.includes(replicaSetUuid);
    });
    return !(await Promise.all(forbids)).includes(true) && changes.allows(replicaSetUuid);
  }
}
