/** Aims an effect at an instance. Each kind of target makes a fault of its own. */
import { RESOURCES } from '@tonearm/operator/internal/api';
import type { SeededRandom } from '@tonearm/runtime/testing';
import type { KubeNode } from '../../world/kubernetes/kube-node.ts';
import { hasDifferingRow } from '../checks/differing-rows.ts';
import { podsInRepair } from '../checks/repairs.ts';
import {
  damageOf,
  type Member,
  mayVote,
  missingCopiesOf,
  type SetTruth,
  setsOf,
} from '../checks/truth.ts';
import type { Fault, Run } from '../run.ts';

export interface Target extends Member {
  readonly set: SetTruth;
  readonly node: KubeNode;
}

type Role = 'leader' | 'follower' | 'router';
export type Effect = (
  target: Target,
  run: Run,
  random: SeededRandom,
) => ReturnType<Fault['inject']>;

export interface Aim extends Omit<Fault, 'name' | 'inject'> {
  readonly where?: (target: Target, run: Run) => boolean;
}

export const STORAGES: readonly Role[] = ['leader', 'follower'];
export const ALL_ROLES: readonly Role[] = [...STORAGES, 'router'];
/** For a fault that is over at once. */
export const BRIEF = [500, 4000] as const;
/** For a fault that should sometimes outlast the time by which an alarm may be late. */
export const LASTING = [1000, 35_000] as const;

const RESTARTS_MAX = 2;

export function healsItself(): void {}

export function isStateful({ mode }: Run['settings']): boolean {
  return mode === 'stateful';
}

export function hasFailover({ mode, replicas }: Run['settings']): boolean {
  return mode !== 'disabled' && replicas > 1;
}

/** Returns one fault for each role, which replaces the `*` in the name. */
export function aimed(name: string, roles: readonly Role[], aim: Aim, effect: Effect): Fault[] {
  const { where = () => true, ...fields } = aim;
  return roles.map((role) => ({
    ...fields,
    name: name.replace('*', role),
    suits: (settings) =>
      (role !== 'follower' || settings.replicas > 1) && aim.suits?.(settings) !== false,
    inject(run, random, sights) {
      const targets = targetsOf(run)
        .filter(({ set }) => !set.isStorage || set.name === (sights.set ?? set.name))
        .filter((one) => roleOf(one) === role && where(one, run));
      if (targets.length === 0) return undefined;
      const target = random.pick(targets);
      run.time.trace(`the target is ${target.pod} on ${target.node.name}`);
      sights.onTarget(target);
      return effect(target, run, random);
    },
  }));
}

export function targetsOf(run: Run): readonly Target[] {
  return setsOf(run).flatMap((set) =>
    set.members.flatMap((member) => {
      const node = run.kube.nodeOf(member.pod);
      return node?.isUp === true ? [{ ...member, set, node }] : [];
    }),
  );
}

/** The kubelet doubles its delay after each restart, so a run would soon do nothing but wait. */
export function restartsSoon({ pod }: Target, { kube }: Run): boolean {
  const [container] = kube.get(RESOURCES.pods, pod)?.status?.containerStatuses ?? [];
  return (container?.restartCount ?? 0) < RESTARTS_MAX;
}

function roleOf({ set, pod }: Target): Role {
  if (!set.isStorage) return 'router';
  return set.leader?.pod === pod ? 'leader' : 'follower';
}

/** Whether the replica set is whole, and would still have a leader and every write without the given members. */
function canSpare(run: Run, set: SetTruth, lost: number): boolean {
  const { settings } = run;
  const { pods, members } = set;
  const needed = settings.mode === 'raft' ? pods.length / 2 : 0;
  const isIntact = members.flatMap(damageOf).length === 0 && !hasDifferingRow(set);
  const canElect = settings.mode !== 'raft' || !set.isStorage || members.every(mayVote);
  return hasAllCopies(run, set) && isIntact && canElect && pods.length - lost > needed;
}

function hasAllCopies(run: Run, set: SetTruth): boolean {
  const lacks = [...missingCopiesOf(set), ...podsInRepair(run, set)];
  return set.members.length === set.pods.length && lacks.length === 0;
}

export function isWhole(run: Run): boolean {
  return setsOf(run).every((set) => hasAllCopies(run, set));
}

export function isSound({ set }: Target, run: Run): boolean {
  return canSpare(run, set, 0);
}

export function hasSpareCopy({ set }: Target, run: Run): boolean {
  return canSpare(run, set, 1);
}

export function mayLoseProcess(target: Target, run: Run): boolean {
  return hasSpareCopy(target, run) && restartsSoon(target, run);
}

export function hasSpareNode(target: Target, run: Run): boolean {
  return (
    hasSpareCopy(target, run) &&
    setsOf(run).every((set) => {
      const lost = set.pods.filter((pod) => run.kube.nodeOf(pod) === target.node).length;
      return lost === 0 || !set.isStorage || canSpare(run, set, lost);
    })
  );
}

/** Whether every storage is whole and has more than one member. */
export function isRedundant(_: Target, run: Run): boolean {
  return setsOf(run).every((set) => !set.isStorage || canSpare(run, set, 1));
}

/** Waits for a state that a fault has set out to cause. Another fault may prevent it, and the result is then false. */
export async function comesTrue(
  { time }: Run,
  isTrue: () => boolean,
  withinMs = 5000,
): Promise<boolean> {
  const endMs = time.nowMs + withinMs;
  while (!isTrue() && time.nowMs < endMs) await time.root.clock.sleep(20);
  return isTrue();
}
