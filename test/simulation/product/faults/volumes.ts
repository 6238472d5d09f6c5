/** Mistakes with volumes: two pods get each other's, or one gets a clone of another's. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import { setsOf } from '../checks/truth.ts';
import {
  noteWrongVolumes,
  uuidOnVolumeOf,
  type WrongVolume,
  warningOfVolumes,
  whileStopped,
} from '../checks/wrong-volumes.ts';
import type { Fault, Heal, Run } from '../run.ts';
import { expectThat } from './expectations.ts';
import {
  aimed,
  BRIEF,
  comesTrue,
  hasFailover,
  hasSpareCopy,
  isSound,
  STORAGES,
  type Target,
  targetsOf,
} from './targets.ts';

type Outcome = Promise<Heal | undefined>;

function othersThan({ pod }: Target, run: Run): readonly Target[] {
  return targetsOf(run).filter((one) => one.set.isStorage && one.pod !== pod && isSound(one, run));
}

async function swap(target: Target, run: Run, random: SeededRandom): Outcome {
  const others = othersThan(target, run);
  if (others.length === 0) return undefined;
  const other = random.pick(others);
  run.time.trace(`it swaps volumes with ${other.pod}`);
  const pairs = [
    [target, other],
    [other, target],
  ] as const;
  return whileStopped(run, [target.pod, other.pod], () => {
    const wrong = pairs.map(([one, owner]) => describe(one, owner, run));
    const copies = pairs.map(([one, owner]) => [one, owner.container.volume.copy()] as const);
    for (const [{ container }, copy] of copies) container.volume.restore(copy);
    return expectAlarm(run, wrong, 'a swapped volume raises WrongVolume');
  });
}

/** The clone takes the place of a copy that its replica set can do without. */
async function clone(source: Target, run: Run, random: SeededRandom): Outcome {
  const spare = othersThan(source, run).filter(
    (one) =>
      hasSpareCopy(one, run) && (hasFailover(run.settings) || one.set.leader?.pod !== one.pod),
  );
  if (spare.length === 0) return undefined;
  const victim = random.pick(spare);
  const { volume } = victim.container;
  run.time.trace(`${victim.pod} gets the clone`);
  return whileStopped(run, [victim.pod], async () => {
    const isLed = (): boolean =>
      setsOf(run).some(({ name, leader }) => name === victim.set.name && leader !== undefined);
    if (!(await comesTrue(run, isLed))) return undefined;
    const wrong = { ...describe(victim, source, run), detached: volume.copy() };
    volume.restore(source.container.volume.copy());
    return expectAlarm(run, [wrong], 'a cloned volume raises WrongVolume');
  });
}

function describe({ pod }: Target, owner: Target, run: Run): WrongVolume {
  return { pod, owner: owner.pod, uuid: uuidOnVolumeOf(run, owner.pod) };
}

/** The volumes stay where they are after the fault, until the person of Unattended acts. */
function expectAlarm(
  run: Run,
  wrong: readonly WrongVolume[],
  situation: `a ${'swapped' | 'cloned'} volume raises WrongVolume`,
): Heal {
  noteWrongVolumes(run, wrong);
  const isNamed = ({ pod, owner }: WrongVolume): boolean =>
    new RegExp(`Pod ${pod} has (a copy of )?the volume of ${owner}\\b`).test(warningOfVolumes(run));
  const runsOnIt = ({ pod, uuid }: WrongVolume): boolean =>
    run.kube.processOf(pod) !== undefined && uuidOnVolumeOf(run, pod) === uuid;
  return () =>
    expectThat(run, situation, {
      isMet: () => wrong.every(isNamed),
      isDue: () => wrong.every(runsOnIt),
    });
}

const AIM = { weight: 1, forMs: BRIEF, where: isSound };

export const volumeFaults: readonly Fault[] = [
  ...aimed(
    'swap-*-volume',
    STORAGES,
    { ...AIM, suits: (one) => one.sets * one.replicas > 1 },
    swap,
  ),
  ...aimed('clone-*-volume', STORAGES, { ...AIM, suits: ({ replicas }) => replicas > 1 }, clone),
];
