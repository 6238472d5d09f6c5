/**
 * Decides whether the conditions `Ready` and `Degraded` agree with what a client sees. A status lags behind the cluster,
 * so only a disagreement that lasts is a fault.
 */

export interface Sample {
  readonly atMs: number;
  /** Whether every replica set has answered a write request. */
  readonly isServed: boolean;
  /** Whether etcd is down, a pod is not ready or a step has caused a shortage, which is a problem even if clients do not notice it. */
  readonly hasFault: boolean;
  readonly isReady: boolean;
  readonly isDegraded: boolean;
  /** Whether the status says that the operator has stopped pods on purpose, as in a rollout or a hibernation. */
  readonly isChanging: boolean;
}

/** A disagreement must last this long, and for this many samples, so that one stall of the machine cannot cause it. */
export const TOLERANCE = { ms: 20_000, samples: 5 };

export type Disagreements<Seen> = Readonly<Record<string, (sample: Seen) => boolean>>;

export const DISAGREEMENTS: Disagreements<Sample> = {
  'Ready is True, but writes fail': ({ isReady, isServed }) => isReady && !isServed,
  'Ready is not True, but writes succeed': ({ isReady, isServed }) => !isReady && isServed,
  'Degraded is not True, but writes fail': ({ isDegraded, isServed, isChanging }) =>
    !isDegraded && !isServed && !isChanging,
  'Degraded is True, but nothing is wrong': ({ isDegraded, isServed, hasFault }) =>
    isDegraded && isServed && !hasFault,
};

export class Agreement<Seen extends Sample = Sample> {
  /** The longest time for which any disagreement has lasted. */
  longestMs = 0;
  readonly #open = new Map<string, { readonly sinceMs: number; readonly samples: number }>();
  readonly #disagreements: Disagreements<Seen>;

  constructor(disagreements: Disagreements<Seen> = DISAGREEMENTS) {
    this.#disagreements = disagreements;
  }

  /** Whether the last sample had a disagreement. */
  get isOpen(): boolean {
    return this.#open.size > 0;
  }

  /** Adds the next sample, and returns a disagreement that has lasted too long, if any. */
  add(sample: Seen): string | undefined {
    for (const [name, holds] of Object.entries(this.#disagreements)) {
      const { sinceMs = sample.atMs, samples = 0 } = this.#open.get(name) ?? {};
      if (holds(sample)) this.#open.set(name, { sinceMs, samples: samples + 1 });
      else this.#open.delete(name);
    }
    for (const [name, { sinceMs, samples }] of this.#open) {
      const lastedMs = sample.atMs - sinceMs;
      this.longestMs = Math.max(this.longestMs, lastedMs);
      if (lastedMs >= TOLERANCE.ms && samples >= TOLERANCE.samples)
        return `For ${Math.round(lastedMs / 1000)} s, ${name}`;
    }
    return undefined;
  }

  /** Forgets the open disagreements, because the cluster could not be observed. */
  interrupt(): void {
    this.#open.clear();
  }
}
