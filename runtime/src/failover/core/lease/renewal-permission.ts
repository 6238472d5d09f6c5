/**
 * A worker thread renews the leader's lease, so that a busy main event loop does not lose leadership. This file limits
 * how long that thread may keep renewing without hearing from the main loop.
 *
 * The main loop extends the thread's permission once per renewal period. A leader whose main loop stalls for up to two
 * TTLs keeps leading, because replacing that leader would take just as long. If the main loop hangs for good, the
 * renewals stop when the permission ends, and another instance takes over once the lease has expired.
 */

import type { StopWindow } from '../../../foundation/guards/budget.ts';
import { renewalPeriodMs } from './local-lease.ts';

/** A main loop that stalls for at most this many TTLs keeps its lease. */
export const TOLERATED_STALL_TTLS = 2;

/**
 * Returns until when the worker thread may renew the lease without hearing from the main loop again. One renewal period
 * is added to the tolerated stall, because a stall may begin just before the main loop's next round.
 */
export function permittedUntilMs(nowMs: number, ttlMs: number): number {
  return nowMs + renewalPeriodMs(ttlMs) + TOLERATED_STALL_TTLS * ttlMs;
}

/** Returns whether a renewal may be sent now. */
export function isPermitted(untilMs: number, nowMs: number): boolean {
  return nowMs < untilMs;
}

/** The thread renews for this much longer during a run that is starved of CPU, because the watchdog will stop that run. */
export const STARVED_TTLS = 2;

/**
 * Returns when to stop a starved run, if the thread's permission ends in `leftMs`. One TTL after that, the lease would
 * have expired without the extension, so no run is stopped that could have committed without it.
 */
export function stopWindowWithThread(leftMs: number, ttlMs: number): StopWindow {
  return { fromMs: leftMs + ttlMs, untilMs: leftMs + (STARVED_TTLS + 1) * ttlMs };
}

/** Returns when to stop a starved run, if the lease expires in `leftMs` unless the main loop renews it. */
export function stopWindowWithoutThread(leftMs: number, ttlMs: number): StopWindow {
  return { fromMs: leftMs - ttlMs / 5, untilMs: leftMs + ttlMs / 10 };
}
