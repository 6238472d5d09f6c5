/**
 * Decides from a series of results whether a container's startup, liveness or readiness probe passes or fails.
 *
 * Kubernetes fails a probe after `failureThreshold` failed attempts. But the embedded node probes a starting container
 * more often than the manifest says, so counting attempts would fail the container too early. Instead, the probe fails
 * after the time that those attempts would take. For example, 3 attempts at a period of 10 s take 20 s.
 */
import type { Probe } from '../objects.ts';

export interface ProbeState {
  readonly outcome: 'unknown' | 'passing' | 'failing';
  readonly failingSinceMs: number | undefined;
  readonly successes: number;
}

export const UNPROBED: ProbeState = {
  outcome: 'unknown',
  failingSinceMs: undefined,
  successes: 0,
};

/** The probe period just after a container starts. It is short because probes are cheap here, and a user is waiting. */
const EAGER_PERIOD_MS = 100;
const EAGER_FOR_MS = 60_000;
/** The longest delay between attempts of a probe that is not passing, once the container has run for `EAGER_FOR_MS`. */
const IMPATIENT_PERIOD_MS = 1_000;

/** Returns the state of a probe after one more result. */
export function recordAnswer(
  state: ProbeState,
  answer: { readonly isOk: boolean; readonly nowMs: number },
  probe: Probe,
): ProbeState {
  if (answer.isOk) {
    const successes = state.successes + 1;
    const isPassing = successes >= (probe.successThreshold ?? 1);
    const outcome = isPassing ? 'passing' : state.outcome;
    return { outcome, failingSinceMs: undefined, successes };
  }
  const failingSinceMs = state.failingSinceMs ?? answer.nowMs;
  const toleratedMs = ((probe.failureThreshold ?? 3) - 1) * periodMs(probe);
  const hasFailed = answer.nowMs - failingSinceMs >= toleratedMs;
  return { outcome: hasFailed ? 'failing' : state.outcome, failingSinceMs, successes: 0 };
}

/**
 * Returns the delay before the next attempt: the manifest's period while the probe passes, and otherwise a shorter one.
 */
export function nextProbeDelayMs(state: ProbeState, probe: Probe, runningForMs: number): number {
  if (state.outcome === 'passing' && state.failingSinceMs === undefined) return periodMs(probe);
  const isEager = runningForMs < EAGER_FOR_MS;
  return Math.min(isEager ? EAGER_PERIOD_MS : IMPATIENT_PERIOD_MS, periodMs(probe));
}

export function periodMs(probe: Probe): number {
  return (probe.periodSeconds ?? 10) * 1000;
}
