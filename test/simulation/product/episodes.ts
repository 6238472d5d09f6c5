/** The episodes of which a drawn round consists. Each is a few items that belong together. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { Shape } from '../../lifecycle/shape.ts';
import type { EventName } from './events.ts';

/** To depose a leader, to hinder a follower, to silence replies, to darken a whole replica set, to cut the power, or anything at all. */
export type Purpose = 'depose' | 'hinder' | 'silence' | 'darken' | 'cut' | 'any';

export interface FaultOptions {
  readonly isOnSameSet?: boolean;
  readonly event?: EventName | undefined;
  /** The longest time until the next item. */
  readonly gapMs?: number;
}

export interface Author {
  readonly random: SeededRandom;
  readonly shape: Shape;
  /** Adds one of the seed's faults for this purpose. */
  fault(purpose: Purpose, options?: FaultOptions): void;
  /** Adds one of these edits, with a time in this range until the next item. */
  edit(names: readonly string[], gapMs?: readonly [min: number, max: number]): void;
}

interface Episode {
  readonly weight: number;
  /** Whether it restarts all instances, which a round does at most once. */
  readonly isCostly?: boolean;
  readonly suits?: (shape: Shape) => boolean;
  readonly write: (author: Author) => void;
}

const TRANSFER: readonly EventName[] = ['sending', 'sending', 'receiving', 'received', 'sent'];

function hasFollowers({ replicas }: Shape): boolean {
  return replicas > 1;
}

/** A fault meets a commit that is not yet acknowledged. */
function strike(author: Author): void {
  const { random } = author;
  for (let left = 1 + random.integer(2); left > 0; left--)
    author.fault(random.pick(['depose', 'silence', 'any']), { event: 'commit', gapMs: 3000 });
}

/** The power fails in the middle of a commit. */
function cutPower(author: Author): void {
  author.fault('cut', { event: 'commit', gapMs: 6000 });
}

/** A follower falls behind, and then its leader is lost, before or after it has left the in-sync set. */
function leaveBehind(author: Author): void {
  const event = author.random.pick(['commit', 'commit', 'lag'] as const);
  author.fault('hinder', { gapMs: event === 'lag' ? 0 : 800 });
  author.fault('depose', { isOnSameSet: true, event });
}

/** A second fault meets the failover that the first has caused. */
function failTwice(author: Author): void {
  const { random } = author;
  author.fault('depose', { event: 'commit', gapMs: 0 });
  const event = random.pick(['promise', 'appointment', 'appointment'] as const);
  const isDeposing = event === 'appointment' && random.chance(0.6);
  author.fault(isDeposing ? 'depose' : 'any', { isOnSameSet: true, event });
}

/** A leader is lost while something else is wrong, such as etcd, a disk or a clock. */
function overlap(author: Author): void {
  author.fault('any', { gapMs: 2500 });
  author.fault('depose', { isOnSameSet: true, event: 'commit' });
}

/** A replica set is added or removed, and faults meet the transfers. */
function move(author: Author): void {
  const { random } = author;
  // The only replica set cannot be removed, so another comes first, and goes while it is still being filled or soon after.
  if (author.shape.sets === 1 && random.chance(0.4)) author.edit(['sets'], [2000, 6000]);
  author.edit(['sets']);
  author.fault(random.pick(['depose', 'depose', 'depose', 'darken', 'darken', 'any']), {
    event: random.pick(TRANSFER),
  });
  if (random.chance(0.4))
    author.fault(random.pick(['depose', 'hinder']), { event: random.pick(TRANSFER) });
}

/** Returns an episode in which a fault meets one of the edits. */
function during(edits: readonly string[], event: EventName): Episode['write'] {
  return (author) => {
    author.edit(edits);
    author.fault(author.random.pick(['depose', 'any']), { event });
  };
}

/** The edit starts after the fault, so it meets a cluster that is already in trouble. */
function editInTrouble(author: Author): void {
  author.fault(author.random.pick(['depose', 'hinder', 'darken', 'any']), { gapMs: 2500 });
  author.edit(['sets', 'replicas', 'config', 'setting', 'backup', 'mutate'], [0, 1000]);
}

export const EPISODES: readonly Episode[] = [
  { weight: 5, write: strike },
  { weight: 6, write: cutPower },
  { weight: 6, write: leaveBehind, suits: hasFollowers },
  { weight: 3, write: failTwice, suits: hasFollowers },
  { weight: 3, write: overlap },
  { weight: 6, write: move },
  { weight: 2, write: editInTrouble },
  { weight: 1, write: during(['replicas'], 'join') },
  { weight: 1, write: during(['setting'], 'prepare') },
  {
    weight: 1.2,
    isCostly: true,
    write: during(['rollout', 'declare', 'resize', 'migrate', 'evolve', 'nap'], 'stop'),
  },
];
