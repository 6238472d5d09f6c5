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
  /** In a tie, the number of earliest candidates that the instance knows to be in the past. */
  readonly ruledOut?: number;
}

export interface Ballot {
  readonly own: ClockReading;
  /** The time that the instance has kept so far, or undefined if none was ever confirmed. */
  readonly keptMs: number | undefined;
  /** Whether the kept time was chosen because the earlier candidates of a tie are in the past. */
  readonly isForced: boolean;
  /** Whether the clocks have been disputed for so long that a peer whose clock has jumped would have said so. */
  readonly hasLasted: boolean;
  readonly witnesses: readonly ClockReading[];
  /** In a tie, the last readings of the peers that did not respond. Their silence must not hand the others a majority. */
  readonly remembered: readonly ClockReading[];
  /** The machines of the other peers that are down or did not respond. Unlike `silent`, it lacks those that were not asked. */
  readonly missing: readonly string[];
  /** Whether the instance has started so recently that it waits for missing peers. */
  readonly isStarting: boolean;
  /** The machines of the peers that did not respond. That of a peer which was never heard from is undefined. */
  readonly silent: readonly (string | undefined)[];
}

export interface ClockVerdict {
  /** The time to go by, or undefined for the instance's own clock. */
  readonly offsetMs: number | undefined;
  /** False if that time is merely the earliest of several that are equally likely. */
  readonly isKnown: boolean;
  readonly isTrusted: boolean;
  /** The other candidates of a tie. It is empty if there is no tie. */
  readonly rivals: readonly number[];
  /** Whether the earlier candidates are in the past. */
  readonly isForced?: boolean;
}

/** Clocks that differ by at most this much agree. */
export const CLOCK_DELTA_MAX_MS = 5000;

/** A candidate that is further behind a time that the cluster has seen is in the past. */
const PAST_MS = 2 * CLOCK_DELTA_MAX_MS;

export function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= CLOCK_DELTA_MAX_MS;
}

/** The readings that agree with one time. */
interface Camp {
  readonly offsetMs: number;
  readonly votes: number;
  readonly instances: number;
  readonly isSteady: boolean;
  /** Whether one of the instances says that its clock is steady. */
  readonly claimsSteady: boolean;
}

/** Returns undefined if too few peers have responded to tell. */
export function voteOnTime(ballot: Ballot): ClockVerdict | undefined {
  if (!hasWitness(ballot)) return undefined;
  const heard = new Set([ballot.own, ...ballot.witnesses].map(({ machine }) => machine));
  const absent = ballot.remembered.filter(({ machine }) => !heard.has(machine));
  for (const { machine } of absent) heard.add(machine);
  const openVotes = new Set(ballot.missing.filter((machine) => !heard.has(machine))).size;
  return countVotes({ ...ballot, witnesses: [...ballot.witnesses, ...absent] }, openVotes);
}

/**
 * A time that nothing has confirmed before wins only if the missing machines could not catch up with it. Otherwise the
 * order in which machines start would decide a tie, and a clock that is ahead would delete rows.
 */
function countVotes(ballot: Ballot, openVotes: number): ClockVerdict | undefined {
  const { own, witnesses } = ballot;
  const all = [own, ...witnesses].map(({ offsetMs }) => campAt(offsetMs, ballot)).sort(byRank);
  const first = all[0] as Camp;
  const least = first.votes - (first.isSteady ? 0 : openVotes);
  // Even a tie must wait, because its candidates may all be wrong while the right time is among the missing.
  if (least <= 0 && ballot.isStarting) return undefined;
  const camps = all.filter(({ votes }) => votes >= least);
  const contenders = camps.map((camp) => ({ ...camp, votes: first.votes })).sort(byRank);
  const best = contenders[0] as Camp;
  const tied: Camp[] = [];
  for (const camp of contenders)
    if (!tied.some(({ offsetMs }) => agree(offsetMs, camp.offsetMs))) tied.push(camp);
  if (tied.length > 1)
    return breakTie(
      best,
      tied.sort((a, b) => a.offsetMs - b.offsetMs),
      ballot,
    );
  const offsetMs = unlessOwn(best.offsetMs, own.offsetMs);
  return { offsetMs, isKnown: true, isTrusted: offsetMs === undefined, rivals: [] };
}

/** Returns the earliest candidate that is not in the past, if the agreed time is, given that `seenMs` has been seen. */
export function ruleOutPast(
  { machineMs, usedMs }: { readonly machineMs: number; readonly usedMs: number },
  rivals: readonly number[],
  seenMs: number,
): ClockVerdict | undefined {
  const candidates = [usedMs, ...rivals.filter((ms) => ms > usedMs).sort((a, b) => a - b)];
  const chosenMs = candidates.find((ms) => ms >= seenMs - PAST_MS);
  if (chosenMs === undefined || chosenMs === usedMs) return undefined;
  return {
    offsetMs: unlessOwn(chosenMs, machineMs),
    ...{ isKnown: true, isTrusted: false, isForced: true },
    rivals: [usedMs, ...rivals.filter((ms) => ms !== chosenMs)],
  };
}

/** Chooses so that all instances end up with the same time. `tied` is ordered by time. */
function breakTie(best: Camp, tied: readonly Camp[], ballot: Ballot): ClockVerdict {
  const forced = forcedCamp(best, tied, ballot);
  // Clocks that drift apart are all steady, and each machine would keep its own time.
  const earlier = ballot.hasLasted
    ? tied.find(({ claimsSteady, offsetMs }) => claimsSteady && offsetMs < best.offsetMs)
    : undefined;
  const chosen = forced ?? earlier ?? best;
  const others = tied.filter((camp) => camp !== chosen);
  const offsetMs = unlessOwn(chosen.offsetMs, ballot.own.offsetMs);
  const outweighs = others.every((camp) => !camp.claimsSteady && camp.instances < chosen.instances);
  return {
    offsetMs,
    isKnown: forced !== undefined || best.isSteady,
    isTrusted: forced === undefined && offsetMs === undefined && chosen.isSteady && outweighs,
    isForced: forced !== undefined,
    rivals: others.map((camp) => camp.offsetMs),
  };
}

function forcedCamp(best: Camp, tied: readonly Camp[], ballot: Ballot): Camp | undefined {
  if (ballot.isForced && best.isSteady) return best;
  const ruledOut = Math.max(...ballot.witnesses.map((witness) => witness.ruledOut ?? 0));
  return ruledOut > 0 ? tied[ruledOut] : undefined;
}

function unlessOwn(offsetMs: number, ownMs: number): number | undefined {
  return agree(ownMs, offsetMs) ? undefined : offsetMs;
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
  const claimsSteady = members.some(({ isSteady }) => isSteady);
  return {
    offsetMs,
    claimsSteady,
    votes: isOneMachine ? members.length : new Set(members.map(({ machine }) => machine)).size,
    instances: members.length,
    isSteady: keptMs === undefined ? claimsSteady : agree(keptMs, offsetMs),
  };
}

/** The earlier time wins a tie, because it deletes less. */
function byRank(a: Camp, b: Camp): number {
  return b.votes - a.votes || Number(b.isSteady) - Number(a.isSteady) || a.offsetMs - b.offsetMs;
}
