/** Faults that start a rebuild or the replacement of a volume, and second faults, which have a target only during one. */
import type { SeededRandom } from '@tonearm/runtime/testing';
import { messageOf } from '../../../lifecycle/patience.ts';
import { runKubectl } from '../../world/kubernetes/kubectl.ts';
import type { Volume } from '../../world/machine/volume.ts';
import { isBeingReplaced, noteRepair, noteStranded, podsInRepair } from '../checks/repairs.ts';
import { isJoining, setsOf, successorsOf } from '../checks/truth.ts';
import type { Fault, Heal, Run, Settings } from '../run.ts';
import type { Situation } from '../situations.ts';
import {
  type Aim,
  aimed,
  BRIEF,
  comesTrue,
  type Effect,
  healsItself,
  mayLoseProcess,
  restartsSoon,
  STORAGES,
  type Target,
} from './targets.ts';

/** A restart and a small copy take about this long. */
const REBUILD_MS = 500;
/** The member of a lost node has a new pod within this time after its replacement has begun. */
const NEW_POD_MS = 20_000;

/** In the other modes, a person takes part in the repair itself, or in the failover. */
function repairsItself({ mode, replicas }: Settings): boolean {
  return (mode === 'stateful' || mode === 'raft') && replicas > 1;
}

function hasFollowers({ replicas }: Settings): boolean {
  return replicas > 1;
}

function flipIn(volume: Volume, files: RegExp, random: SeededRandom): number {
  const paths = volume.files().filter(({ path }) => files.test(path));
  return paths.flatMap(({ path }) => volume.flipBit(random, path) ?? []).length;
}

/** Damages every file of rows, so that the instance has nothing to fall back on. */
function ruin({ container }: Target, random: SeededRandom): void {
  container.kill();
  flipIn(container.volume, /^(log\/|snapshot\/)/, random);
}

/** The command may be rejected, or wait for long, because of the second fault. */
function request(command: string, { pod }: Target, run: Run): Heal {
  const line = `kubectl tonearm ${command} -n default ${pod}`;
  void runKubectl(run, line)
    .then(() => 'success', messageOf)
    .then((outcome) => run.time.trace(`"${line}" ends with: ${outcome}`));
  return healsItself;
}

const first: Aim = { weight: 1, forMs: BRIEF, where: mayLoseProcess };

const firstFaults: readonly Fault[] = [
  ...aimed('ruin-*-copy', STORAGES, { ...first, suits: repairsItself }, (target, run, random) => {
    noteRepair(run, target.set);
    ruin(target, random);
    return healsItself;
  }),
  ...aimed('rebuild-*', ['follower'], first, (target, run) => {
    noteRepair(run, target.set, true);
    return request('repair rebuild', target, run);
  }),
  ...aimed('replace-*-volume', ['follower'], first, (target, run) => {
    noteRepair(run, target.set);
    return request('replace', target, run);
  }),
];

/** Returns a fault that aims at the leader of a replica set in which a repair is under way. */
function second(name: string, situation: Situation, aim: Partial<Aim>, effect: Effect): Fault[] {
  const where = (target: Target, run: Run): boolean =>
    podsInRepair(run, target.set).length > 0 && aim.where?.(target, run) !== false;
  const fields = { weight: 1, forMs: BRIEF, suits: hasFollowers, ...aim, where };
  return aimed(`mid-repair-${name}`, ['leader'], fields, async (target, run, random) => {
    const heal = await effect(target, run, random);
    if (heal !== undefined) run.reach(situation);
    return heal;
  });
}

/** The leader's copy is destroyed, which only an in-sync follower with a say of its own makes up for. */
function destroying(destroy: (target: Target, random: SeededRandom) => void): Effect {
  return (target, run, random) => {
    const { set } = target;
    const repaired = podsInRepair(run, set);
    const left = successorsOf(set).filter(({ pod }) => !repaired.includes(pod)).length;
    if (left <= (run.settings.mode === 'raft' ? set.pods.length / 2 : 0)) noteStranded(run, set);
    destroy(target, random);
    return healsItself;
  };
}

async function killRepaired({ set }: Target, run: Run, random: SeededRandom) {
  const [pod = ''] = podsInRepair(run, set);
  await run.time.root.clock.sleep(REBUILD_MS * random.fraction() ** 2);
  const isInRepair = (): boolean => setsOf(run).some((one) => podsInRepair(run, one).includes(pod));
  await comesTrue(run, () => !isInRepair() || run.kube.processOf(pod) !== undefined, NEW_POD_MS);
  const container = isInRepair() ? run.kube.processOf(pod) : undefined;
  container?.kill();
  return container && healsItself;
}

/** In mode `raft`, the config cannot change without two members, so nothing but a restore follows the loss of two volumes. */
function mayDestroy(target: Target, run: Run): boolean {
  const { pods, members } = target.set;
  const isJoined = (pod: string): boolean =>
    !isBeingReplaced(run, pod) || members.some((one) => one.pod === pod && isJoining(one));
  return restartsSoon(target, run) && (run.settings.mode !== 'raft' || pods.every(isJoined));
}

const fatal = { suits: repairsItself, where: mayDestroy };

const secondFaults: readonly Fault[] = [
  ...second('kill-leader', 'a leader is killed during a repair', { where: restartsSoon }, (one) => {
    one.container.kill();
    return healsItself;
  }),
  ...second('kill-member', 'a member is killed during its repair', {}, killRepaired),
  ...second('restart-operator', 'the operator restarts during a repair', {}, (_, { kube }) => {
    if (!kube.operator.isRunning) return undefined;
    kube.operator.kill();
    return () => kube.operator.start();
  }),
  ...second('damage-leader', 'a leader is damaged during a repair', {}, (one, _, random) =>
    flipIn(one.container.volume, /^snapshot\//, random) > 0 ? healsItself : undefined,
  ),
  ...second('ruin-leader', 'a leader is damaged during a repair', fatal, destroying(ruin)),
  ...second(
    'lose-leader-volume',
    'a leader loses its volume during a repair',
    fatal,
    destroying(({ container }) => {
      container.kill();
      container.volume.lose();
    }),
  ),
];

export const repairFaults: readonly Fault[] = [...firstFaults, ...secondFaults];
