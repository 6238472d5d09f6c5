/** The events on which a fault can start. Most last a few milliseconds, so a fault at a random time would miss them. */
import type { BucketStatus } from '@tonearm/runtime/internal/contract';
import { holdsForOther } from './bank/commits.ts';
import { beginsRebuild, isBeingReplaced } from './checks/repairs.ts';
import {
  damageOf,
  isJoining,
  type Member,
  missingCopiesOf,
  type SetTruth,
  setsOf,
  successorsOf,
} from './checks/truth.ts';
import type { Run } from './run.ts';

/** `before` is the replica set as it was when the wait began. */
type Test = (set: SetTruth, before: Terms, run: Run) => boolean;

interface Terms {
  readonly promised: number;
  readonly led: number;
}

const POLL_MS = 1;
const REFRESH_MS = 40;
/** A new member of a small replica set has its rows within that time. */
const COPY_REFRESH_MS = 4;
/** A fault starts anyway if its event has not come by then. */
const PATIENCE_MS = 10_000;
const OTHER_PATIENCE_MS: Readonly<Record<string, number>> = {
  // A leader without followers acknowledges each commit at once, so this event may never come.
  commit: 200,
  hold: 70,
  apply: 70,
  // These wait for the kubelet's backoff, or for `nodeGoneSeconds`.
  rebuild: 15_000,
  replace: 35_000,
  copy: 45_000,
};
const REGAIN_MS = 15_000;

function onLeader(holds: (leader: Member) => boolean): Test {
  return ({ members }) => members.some((one) => holds(one) && one.storage.isWritable);
}

function hasBuckets(status: BucketStatus): Test {
  return onLeader(({ storage }) => storage.buckets.countOf(status) > 0);
}

export function hasOpenCommit({ storage }: Member): boolean {
  return storage.position.sequence > storage.term.acknowledged.sequence;
}

export function hasLaggard(set: SetTruth): boolean {
  return set.leader !== undefined && successorsOf(set).length < set.pods.length - 1;
}

export function isPrepared({ container }: Member): boolean {
  return container.instance?.config.lock !== undefined;
}

const EVENTS = {
  commit: onLeader(hasOpenCommit),
  hold: ({ leader }, _, run) => leader !== undefined && holdsForOther(run, leader, false),
  apply: ({ leader }, _, run) => leader !== undefined && holdsForOther(run, leader, true),
  lag: hasLaggard,
  promise: (set, before) => termsOf(set).promised > before.promised,
  appointment: (set, before) => termsOf(set).led > before.led,
  sending: hasBuckets('sending'),
  receiving: hasBuckets('receiving'),
  received: hasBuckets('received'),
  sent: hasBuckets('sent'),
  join: ({ members, leader }) => leader !== undefined && members.some(isJoining),
  rebuild: ({ pods }, _, run) => pods.some((pod) => beginsRebuild(run, pod)),
  replace: ({ pods }, _, run) => pods.some((pod) => isBeingReplaced(run, pod)),
  copy: ({ members, leader }) =>
    leader !== undefined && members.some((one) => isJoining(one) && damageOf(one).length === 0),
  prepare: ({ members }) => members.some(isPrepared),
  stop: ({ members }) => members.some(({ isStopping }) => isStopping),
} satisfies Record<string, Test>;

export type EventName = keyof typeof EVENTS;
export const EVENT_NAMES = Object.keys(EVENTS) as readonly EventName[];

function termsOf({ members }: SetTruth): Terms {
  const storages = members.map(({ storage }) => storage);
  const leaders = storages.filter(({ isWritable }) => isWritable);
  return {
    promised: Math.max(0, ...storages.map(({ term }) => term.promisedTerm)),
    led: Math.max(0, ...leaders.map(({ position }) => position.term)),
  };
}

/** Resolves with the name of the storage replica set in which the event occurs, or with undefined if it does not. */
export async function awaitEvent(
  run: Run,
  event: EventName,
  only: string | undefined,
): Promise<string | undefined> {
  const { time } = run;
  const read = (): readonly SetTruth[] =>
    setsOf(run).filter(({ name, isStorage }) => isStorage && name === (only ?? name));
  const before = new Map(read().map((set) => [set.name, termsOf(set)]));
  const occurs = (set: SetTruth): boolean =>
    EVENTS[event](set, before.get(set.name) ?? { promised: 0, led: 0 }, run);
  const patienceMs = OTHER_PATIENCE_MS[event] ?? PATIENCE_MS;
  const refreshMs = event === 'copy' ? COPY_REFRESH_MS : REFRESH_MS;
  for (const endMs = time.nowMs + patienceMs; time.nowMs < endMs;) {
    const sets = read();
    for (const freshMs = time.nowMs + refreshMs; time.nowMs < freshMs;) {
      const found = sets.filter(occurs);
      if (found.length > 0) return time.random('events').pick(found).name;
      await time.root.clock.sleep(POLL_MS);
    }
  }
  return undefined;
}

export async function awaitCopies(run: Run): Promise<void> {
  const { time } = run;
  const endMs = time.nowMs + REGAIN_MS;
  while (time.nowMs < endMs && setsOf(run).some((set) => missingCopiesOf(set).length > 0))
    await time.root.clock.sleep(100);
}
