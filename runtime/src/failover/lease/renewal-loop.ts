/**
 * The loop of a lease renewal worker. It connects to the state provider and waits until the main loop hands it the
 * lease. It then renews the lease for as long as the main loop keeps extending its permission to do so.
 *
 * The worker reports each renewal to the main loop before sending it, because the worker may die before the response
 * arrives. The main loop then finds a changed lease record. Thanks to the report, it knows that the change is this
 * instance's own renewal, and not a sign that the lease was lost.
 */

import type { Position } from '../../contract/instance-status.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Random } from '../../foundation/random.ts';
import type { StateProvider } from '../../state-provider/state-provider.ts';
import { isProviderTrouble } from '../../state-provider/stored-records.ts';
import { type LocalLease, renewalPeriodMs } from '../core/lease/local-lease.ts';
import { isPermitted } from '../core/lease/renewal-permission.ts';
import { LeaseRecord, type LeaseSlot } from './lease-record.ts';
import type { RenewalEnd, RenewalState, RenewalTarget, RenewalTask } from './lease-renewals.ts';

export type RenewalNews =
  | { readonly kind: 'ready' }
  | { readonly kind: 'state'; readonly state: RenewalState }
  | { readonly kind: 'end'; readonly end: RenewalEnd };

export interface RenewalLoopOptions {
  readonly provider: Pick<StateProvider, 'get' | 'transact' | 'placeOf' | 'revisionAt'>;
  /** A clock whose readings are comparable with the main loop's. */
  readonly clock: Clock;
  readonly random: Random;
  readonly target: RenewalTarget;
  /**
   * Resolves with the lease to renew, which the main loop hands over after the worker has reported `ready`. Resolves
   * with undefined if the worker is stopped first.
   */
  readonly given: Promise<RenewalTask | undefined>;
  readonly permittedUntilMs: () => number;
  readonly acknowledged: () => Position | undefined;
  readonly publish: (news: RenewalNews) => void;
}

/** Runs until the signal aborts or the lease is lost. */
export async function runRenewals(options: RenewalLoopOptions, signal: AbortSignal): Promise<void> {
  try {
    await getReady(options, signal);
    options.publish({ kind: 'ready' });
    const task = await options.given;
    if (task !== undefined) await new RenewalLoop(options, task).run(signal);
  } catch (error) {
    options.publish({ kind: 'end', end: { kind: 'failed', error } });
  }
}

/**
 * Retries until the lease record has been read once. The first connection to the state provider is slow, so the worker
 * makes it before reporting that it is ready.
 */
async function getReady(options: RenewalLoopOptions, signal: AbortSignal): Promise<void> {
  const { clock, target } = options;
  const record = new LeaseRecord({ ...options, ...target });
  while (!signal.aborted) {
    try {
      await record.read(signal);
      return;
    } catch (error) {
      if (!isProviderTrouble(error)) throw error;
      await clock.sleep(target.ttlMs / 3, signal).catch(() => undefined);
    }
  }
}

class RenewalLoop implements LeaseSlot {
  readonly #options: RenewalLoopOptions;
  readonly #record: LeaseRecord;
  #lease: LocalLease | undefined;
  #state: RenewalState;

  constructor(options: RenewalLoopOptions, { state }: RenewalTask) {
    this.#options = options;
    this.#record = new LeaseRecord({ ...options, ...options.target });
    this.#state = state;
  }

  hold(): LocalLease | undefined {
    return this.#lease;
  }

  set(hold: LocalLease, isNews: boolean): void {
    this.#lease = hold;
    // The main loop is told here only about a renewal that is about to be sent. The revision that a successful renewal
    // creates is published later, after it has been converted to a `ProviderPlace` that other clients can use. Until
    // then, the main loop sees that renewal as unanswered.
    if (!isNews) this.#publish({ ...this.#state, hold });
  }

  lost(reason: string): void {
    this.#lease = undefined;
    this.#options.publish({ kind: 'end', end: { kind: 'lost', reason } });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, target } = this.#options;
    const { ttlMs } = target;
    await this.#begin();
    let nextMs = (this.#state.hold.confirmed?.monotonicMs ?? 0) + renewalPeriodMs(ttlMs);
    while (this.#lease !== undefined && !signal.aborted) {
      // The minimum delay keeps this loop from flooding a state provider whose requests fail immediately.
      const restMs = Math.max(nextMs - clock.monotonicMs(), ttlMs / 30);
      await clock.sleep(restMs, signal).catch(() => undefined);
      const nowMs = clock.monotonicMs();
      if (!this.#mayRenew(nowMs, signal)) continue;
      nextMs = nowMs + renewalPeriodMs(ttlMs);
      await this.#renew(signal);
    }
  }

  async #begin(): Promise<void> {
    const { hold, place } = this.#state;
    this.#lease = { ...hold, revision: await this.#options.provider.revisionAt(place) };
  }

  #mayRenew(nowMs: number, signal: AbortSignal): boolean {
    return !signal.aborted && isPermitted(this.#options.permittedUntilMs(), nowMs);
  }

  async #renew(signal: AbortSignal): Promise<void> {
    let trouble: string | undefined;
    try {
      await this.#record.renew(this, signal);
    } catch (error) {
      if (!isProviderTrouble(error)) throw error;
      trouble = error instanceof Error ? error.message : '';
    }
    const hold = this.#lease;
    if (hold === undefined) return;
    const place = await this.#options.provider.placeOf(hold.revision);
    this.#publish({ hold, place, ...(trouble !== undefined && { trouble }) });
  }

  #publish(state: RenewalState): void {
    this.#state = state;
    this.#options.publish({ kind: 'state', state });
  }
}
