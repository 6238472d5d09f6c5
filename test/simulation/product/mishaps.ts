/**
 * A mishap is a round of its own after the episodes, because its fault needs a whole cluster or a long time to show its
 * effect. It displaces episodes that cost about as much.
 */
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { EventName } from './events.ts';

interface Second {
  readonly names: RegExp;
  readonly event: EventName;
  /** The time from the first fault until it waits for its event. */
  readonly gapMs: readonly [min: number, max: number];
}

export interface Mishap {
  /** The share of the seeds that draw it, including those whose cluster it does not suit. */
  readonly weight: number;
  readonly displaces: number;
  /** The names of the faults, one of which begins it. */
  readonly first: RegExp;
  readonly second?: (first: string, random: SeededRandom) => Second | undefined;
}

function duringRepair(first: string, random: SeededRandom): Second {
  const start = /^(replace|lose|move)-/.test(first) ? 'replace' : 'rebuild';
  return { names: /^mid-repair-/, event: random.pick([start, start, 'copy']), gapMs: [0, 0] };
}

/** A longer absence would leave the instances that remain with a majority for a wrong time. */
function duringTie(_: string, random: SeededRandom): Second | undefined {
  if (random.chance(0.5)) return undefined;
  return {
    names: /^(crash-leader|delete-leader|switchover)$/,
    event: 'commit',
    gapMs: [3000, 4000],
  };
}

export const MISHAPS: readonly Mishap[] = [
  { weight: 0.15, displaces: 1, first: /^swap-/ },
  { weight: 0.18, displaces: 1, first: /^clone-/ },
  {
    weight: 0.2,
    displaces: 1,
    first: /^(ruin-|rebuild-|replace-|lose-and-delete-follower-)/,
    second: duringRepair,
  },
  { weight: 0.15, displaces: 3, first: /^flap-/ },
  { weight: 0.18, displaces: 1, first: /clock-tie-/, second: duringTie },
  { weight: 0.14, displaces: 3, first: /^move-volumes-/, second: duringRepair },
];
