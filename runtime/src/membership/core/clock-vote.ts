/**
 * Decides which time is right, from the clocks of an instance and of its peers.
 *
 * A time is given as its offset from this instance's monotonic clock, so readings from different moments can be compared.
 * Instances on one machine share a clock, and therefore a vote.
 */

export interface ClockReading {
  readonly offsetMs: number;
  readonly machine: string;
  /** Whether the clock was confirmed earlier, and has not jumped since. */
  readonly isSteady: boolean;
}

export interface Ballot {
  readonly own: ClockReading;
  /** The time that the instance has kept so far, or undefined if none was ever confirmed. */
  readonly keptMs: number | undefined;
  readonly witnesses: readonly ClockReading[];
  /** The machines of the peers that did not respond. That of a peer which was never heard from is undefined. */
  readonly silent: readonly (string | undefined)[];
}

export interface ClockVerdict {
  /** The time to go by, or undefined for the instance's own clock. */
  readonly offsetMs: number | undefined;
  /** False if that time is merely the earliest of several that are equally likely. */
  readonly isKnown: boolean;
  readonly isTrusted: boolean;
}

/** Clocks that differ by at most this much agree. */
export const CLOCK_DELTA_MAX_MS = 5000;

export function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= CLOCK_DELTA_MAX_MS;
}

/** The readings that agree with one time. */
interface Camp {
  readonly offsetMs: number;
  readonly votes: number;
  readonly instances: number;
  readonly isSteady: boolean;
}

/** Returns undefined if too few peers have responded to tell. */
export function voteOnTime(ballot: Ballot): ClockVerdict | undefined {
  const { own, witnesses } = ballot;
  if (!hasWitness(ballot)) return undefined;
  const camps = [own, ...witnesses].map(({ offsetMs }) => campAt(offsetMs, ballot)).sort(byRank);
  const best = camps[0] as Camp;
  const rival = camps.find(({ offsetMs }) => !agree(offsetMs, best.offsetMs));
  const isOwn = agree(own.offsetMs, best.offsetMs);
  const offsetMs = isOwn ? undefined : best.offsetMs;
  if (rival === undefined || best.votes > rival.votes)
    return { offsetMs, isKnown: true, isTrusted: isOwn };
  const isTrusted = isOwn && best.isSteady && best.instances > rival.instances;
  return { offsetMs, isKnown: best.isSteady, isTrusted };
}

/** Instances on the own machine confirm its clock only if the cluster seems to have no other machine. */
function hasWitness({ own, witnesses, silent }: Ballot): boolean {
  if (witnesses.some(({ machine }) => machine !== own.machine)) return true;
  const elsewhere = silent.filter((machine) => machine !== own.machine);
  if (elsewhere.some((machine) => machine !== undefined)) return false;
  return witnesses.length >= Math.max(1, elsewhere.length);
}

function campAt(offsetMs: number, { own, keptMs, witnesses }: Ballot): Camp {
  const members = [own, ...witnesses].filter((reading) => agree(reading.offsetMs, offsetMs));
  const isOneMachine = witnesses.every(({ machine }) => machine === own.machine);
  return {
    offsetMs,
    votes: isOneMachine ? members.length : new Set(members.map(({ machine }) => machine)).size,
    instances: members.length,
    isSteady:
      keptMs === undefined ? members.some(({ isSteady }) => isSteady) : agree(keptMs, offsetMs),
  };
}

/** The earlier time wins a tie, because it deletes less. */
function byRank(a: Camp, b: Camp): number {
  return b.votes - a.votes || Number(b.isSteady) - Number(a.isSteady) || a.offsetMs - b.offsetMs;
}
