/** Replaces the outdated pods that are down or have failed, which a rolling update would otherwise wait for forever. */
import { hasStoppedPolling } from '../failover/in-sync.ts';
import { act } from '../verdict.ts';
import type { Member } from './members.ts';
import {
  awaitTemplate,
  hasTemplate,
  holdsOnlyCopy,
  isUntested,
  isUntouched,
  type Step,
  type Target,
} from './steps.ts';

/**
 * Replaces outdated pods that are down without waiting for their turn, because they may need the update to recover.
 *
 * Pods that are being rolled back to known-good settings are all replaced at once. Pods that get untested settings are
 * replaced one at a time, and only while all pods updated so far are healthy.
 *
 * There is one exception. A pod that has failed permanently is replaced as soon as the updated pods are running, even
 * if they are not healthy. They may need that pod to elect a leader, and so could never become healthy without it.
 */
export function replaceDownPods(
  open: readonly Target[],
  touched: readonly Target[],
): Step | undefined {
  const down = open.flatMap((set) =>
    set.outdated
      // Such a pod may still recover where it is, whereas its successor could not be scheduled.
      .filter(({ isUnreachable }) => !isUnreachable)
      .filter((member) =>
        member.slot === set.leader
          ? isFailedLeader(set, member)
          : isDown(set, member) && !holdsOnlyCopy(set, member),
      )
      // In a replica set that the rollout has not reached, only a failed pod is replaced early. A pod that is merely
      // restarting, for example after an eviction, waits for its set's turn.
      .filter((member) => !isUntouched(set) || member.hasFailed)
      .map((member) => ({ set, member })),
  );
  const safe = down.filter(({ set }) => !isUntested(set));
  const updated = touched
    .filter(isUntested)
    .flatMap(({ members, outdated }) =>
      members.filter((member) => !outdated.includes(member) || member.slot.instance?.terminating),
    );
  const areHealthy = updated.every(({ problem }) => problem === undefined);
  const untested = down.filter(
    ({ member }) => areHealthy || (member.hasFailed && updated.every(isRunning)),
  );
  const chosen = safe.length > 0 ? safe : untested.slice(0, 1);
  if (chosen.length === 0) return undefined;
  const sets = [...new Set(chosen.map(({ set }) => set))];
  const pending = sets.find((set) => !hasTemplate(set));
  if (pending !== undefined) return { sets, verdicts: [awaitTemplate(pending)] };
  const verdicts = chosen.map(({ member: { slot, pod, problem } }) => {
    const { uid = '', resourceVersion } = pod?.metadata ?? {};
    const action = { kind: 'delete-pod', name: slot.name, uid, resourceVersion } as const;
    return act(
      [action],
      'ReplacingPod',
      `Replacing pod ${slot.name}, which is outdated and ${problem}.`,
    );
  });
  return { sets, verdicts };
}

function isDown({ leader }: Target, { slot, pod }: Member): boolean {
  if (pod?.metadata.deletionTimestamp !== undefined) return false;
  if (slot.instance?.ready !== true) return true;
  // A follower that has stopped polling its leader for WAL also counts as down, because its pod may stay Ready.
  return leader !== undefined && hasStoppedPolling(slot, leader);
}

/**
 * A leader whose roles have failed serves nobody, and a switchover would not help if they fail on every leader. It is
 * replaced once all its followers are in sync, and hands over to one of them as it stops.
 */
function isFailedLeader(set: Target, leader: Member): boolean {
  const followers = set.members.filter((member) => member !== leader);
  if (!leader.hasFailed || followers.some(({ problem }) => problem !== undefined)) return false;
  const hasSuccessor = followers.some(
    ({ slot }) => slot.server?.electable && !slot.server.disabled,
  );
  return hasSuccessor || !holdsOnlyCopy(set, leader);
}

function isRunning({ slot, hasFailed }: Member): boolean {
  return slot.status !== undefined && slot.instance?.terminating === false && !hasFailed;
}
