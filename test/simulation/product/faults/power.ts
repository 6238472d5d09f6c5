/**
 * Power cuts of one member, of a replica set and of everything. Each waits for a step of a commit, and tears what the
 * disks had not synced. None may lose an acknowledged write or need a person.
 */
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { KubeNode } from '../../world/kubernetes/kube-node.ts';
import { type Member, setsOf } from '../checks/truth.ts';
import type { Fault, Heal, Run } from '../run.ts';
import type { Situation } from '../situations.ts';
import {
  type Aim,
  aimed,
  BRIEF,
  hasFailover,
  hasSpareNode,
  isSound,
  LASTING,
  STORAGES,
  type Target,
  targetsOf,
} from './targets.ts';

/** How far a member has got with the rows. */
interface Progress {
  readonly written: number;
  readonly synced: number;
  readonly acknowledged: number;
}

interface CommitStep {
  readonly situation: Situation;
  /** Whose syncs are delayed, so that the step lasts. */
  readonly slow: readonly ('leader' | 'followers')[];
  readonly isNow: (leader: Progress, followers: readonly Progress[]) => boolean;
}

const STEPS: readonly CommitStep[] = [
  {
    situation: 'the power fails before a written row has reached a follower',
    slow: ['leader'],
    isNow: (leader, followers) =>
      leader.written > leader.synced && followers.every(({ written }) => written < leader.written),
  },
  {
    situation: 'the power fails while the leader and a follower sync',
    slow: ['leader', 'followers'],
    isNow: (leader, followers) =>
      leader.written > leader.synced && followers.some(({ written, synced }) => written > synced),
  },
  {
    situation: "the power fails while a follower is ahead of its leader's disk",
    slow: ['leader'],
    isNow: (leader, followers) => followers.some(({ synced }) => synced > leader.synced),
  },
  {
    situation: 'the power fails while only the leader has synced a row',
    slow: ['followers'],
    isNow: (leader, followers) => followers.every(({ synced }) => synced < leader.synced),
  },
  {
    situation: 'the power fails between the last sync and the acknowledgement',
    slow: [],
    isNow: (leader, followers) =>
      [leader, ...followers].every(({ synced }) => synced > leader.acknowledged),
  },
];

/** It is far below the delays at which a follower is dropped or a disk counts as slow. */
const SLOW_SYNC_MS = 40;
const STEP_PATIENCE_MS = 300;
const POLL_MS = 0.1;
/** A node may return later than a lease lasts, so that the others go on without it. */
const LATE_MS = 8000;

function progressOf({ storage }: Member): Progress {
  const { written, syncedSequence: synced } = storage.copies.store.log;
  return { written: written.sequence, synced, acknowledged: storage.term.acknowledged.sequence };
}

async function awaitStep({ set }: Target, run: Run, random: SeededRandom): Promise<void> {
  const { leader, members } = set;
  if (leader === undefined) return;
  const followers = members.filter((one) => one !== leader);
  const { situation, slow, isNow } = followers.length === 0 ? STEPS[0]! : random.pick(STEPS);
  const disks = slow
    .flatMap((role) => (role === 'leader' ? [leader] : followers))
    .map(({ container }) => container.volume.faults)
    .filter(({ slowMs }) => slowMs === 0);
  for (const disk of disks) disk.slowMs = SLOW_SYNC_MS;
  const { time } = run;
  // By then, the replies that did not wait for the slow disks have reached their clients.
  await time.root.clock.sleep(random.fraction() * SLOW_SYNC_MS);
  const hasCome = (): boolean => isNow(progressOf(leader), followers.map(progressOf));
  for (const endMs = time.nowMs + STEP_PATIENCE_MS; !hasCome() && time.nowMs < endMs;)
    await time.root.clock.sleep(POLL_MS);
  if (hasCome()) run.reach(situation);
  for (const disk of disks) if (disk.slowMs === SLOW_SYNC_MS) disk.slowMs = 0;
}

/** Usually the node of the replica set's shortest WAL returns first, because it may then lead. */
async function cutPower(
  nodesOf: () => readonly KubeNode[],
  target: Target,
  run: Run,
  random: SeededRandom,
): Promise<Heal> {
  await awaitStep(target, run, random);
  const nodes = [...new Set(nodesOf())].filter(({ isUp }) => isUp);
  const [shortest] = target.set.members.toSorted(
    (a, b) => progressOf(a).synced - progressOf(b).synced,
  );
  const others = target.set.pods.filter((pod) => pod !== shortest?.pod);
  const late = new Set(others.map((pod) => run.kube.nodeOf(pod)));
  const isOrdered = nodes.length > 1 && random.chance(0.7);
  const delayOf = (node: KubeNode): number => {
    if (isOrdered) return late.has(node) ? LATE_MS : 0;
    return nodes.length > 1 ? random.fraction() * LATE_MS : 0;
  };
  for (const node of nodes) node.cutPower();
  return async () => {
    const boot = async (node: KubeNode): Promise<void> => {
      await run.time.root.clock.sleep(delayOf(node));
      node.boot();
    };
    await Promise.all(nodes.map(boot));
  };
}

function nodesOfSet({ set }: Target, { kube }: Run): readonly KubeNode[] {
  return set.pods.flatMap((pod) => kube.nodeOf(pod) ?? []);
}

/** A restart would meet the damage that other faults have left. */
function areAllSound(_: Target, run: Run): boolean {
  const storages = targetsOf(run).filter(({ set }) => set.isStorage);
  return (
    setsOf(run).every(({ isStorage, members }) => !isStorage || members.length > 0) &&
    storages.every((target) => isSound(target, run))
  );
}

const spare: Aim = { weight: 3, forMs: LASTING, suits: hasFailover, where: hasSpareNode };
const whole: Aim = { weight: 3, forMs: BRIEF, where: areAllSound };

export const powerFaults: readonly Fault[] = [
  ...aimed('power-cut-*-node', STORAGES, spare, (target, run, random) =>
    cutPower(() => [target.node], target, run, random),
  ),
  ...aimed('power-cut-nodes-of-set', ['leader'], whole, (target, run, random) =>
    cutPower(() => nodesOfSet(target, run), target, run, random),
  ),
  ...aimed('power-cut-all-nodes', ['leader'], whole, async (target, run, random) => {
    const { kube, world } = run;
    const boot = await cutPower(() => kube.nodes, target, run, random);
    // The machines of etcd and of the API server are not simulated, so they only fall silent.
    const heals = [world.etcd.host, kube.apiHost].map((host) => world.network.cut(host, '*'));
    return () => {
      for (const heal of heals) heal();
      return boot();
    };
  }),
];
