/** Reads what is really the case from the simulated processes and volumes, whatever the operator or gossip believe. */

import { LABELS, RESOURCES } from '@tonearm/operator/internal/api';
import type { Issue } from '@tonearm/runtime/internal/contract';
import { topologyOf } from '../../../../runtime/src/config/core/read-sections.ts';
import type { StorageService } from '../../../../runtime/src/replication/storage-service.ts';
import { CLUSTER } from '../../../lifecycle/manifest.ts';
import type { Condition } from '../../../lifecycle/operated-cluster.ts';
import type { InstanceProcess } from '../../world/machine/instance-process.ts';
import { ROWS_MARKER } from '../../world/machine/mounted-volume.ts';
import type { Damage } from '../../world/machine/volume.ts';
import type { Run } from '../run.ts';

export const HISTORY_FILES =
  /^(events\.jsonl|(aside|expelled|lost|config\.history|config\.backup)\/)|\.damaged$/;

/** An instance that has opened its data, and is neither dead nor paused. */
export interface Member {
  readonly pod: string;
  readonly container: InstanceProcess;
  readonly storage: StorageService;
  /** Whether its pod is terminating, or its node is shutting down. */
  readonly isStopping: boolean;
}

export interface SetTruth {
  readonly name: string;
  readonly isStorage: boolean;
  /** The pods that the spec asks for. */
  readonly pods: readonly string[];
  readonly members: readonly Member[];
  readonly leader: Member | undefined;
}

export function setsOf(run: Run): readonly SetTruth[] {
  return run.kube.list(RESOURCES.replicaSets).map(({ metadata, spec, status }) => {
    const { name, labels } = metadata;
    const length = Math.max(spec.replicas, status?.replicas ?? 0);
    const pods = Array.from({ length }, (_, ordinal) => `${name}-${ordinal}`);
    const members = pods.flatMap((pod) => memberOf(run, pod) ?? []);
    return {
      name,
      isStorage: labels?.[LABELS.template] !== 'router',
      pods: pods.slice(0, spec.replicas),
      members,
      leader: members.find(({ storage }) => storage.isWritable),
    };
  });
}

function memberOf({ kube }: Run, pod: string): Member | undefined {
  const container = kube.processOf(pod);
  if (container?.isRunning !== true || container.isPaused) return undefined;
  const storage = container.instance?.replicaSet?.storage;
  const isDeleted = kube.get(RESOURCES.pods, pod)?.metadata.deletionTimestamp !== undefined;
  return storage && { pod, container, storage, isStopping: isDeleted || !container.machine.isUp };
}

/** An instance that hangs or dies meanwhile has no issues. */
export async function issuesOf({ time }: Run, { container }: Member): Promise<readonly Issue[]> {
  const status = container.process.run(() => container.instance?.status());
  const timeout = time.root.clock.sleep(500).then(() => undefined);
  return (await Promise.race([status, timeout]))?.issues ?? [];
}

export function membersOf(run: Run): readonly Member[] {
  return setsOf(run).flatMap(({ members }) => members);
}

/** Counts the rows of a space, acknowledged or not. A space that does not exist has none. */
export function countOf({ container, storage }: Member, space: string): number {
  return container.process.run(() =>
    storage.copies.store.look((reader) =>
      reader.space(space) ? reader.select(space, []).length : 0,
    ),
  );
}

export function hadWrongClock({ time }: Run): boolean {
  return Object.keys(time.counts).some((name) => name.includes('clock-'));
}

export function isJoining({ storage }: Member): boolean {
  return !storage.isWritable && !storage.term.isInSync && storage.position.sequence === 0;
}

/** Returns the followers that are in the in-sync set, and whose own WAL confirms it. */
export function successorsOf({ leader, members }: SetTruth): readonly Member[] {
  if (leader === undefined) return [];
  const { inSyncMembers = '', inSyncEnd } = leader.storage.copies;
  return members.filter(
    ({ pod, container, storage, isStopping }) =>
      pod !== leader.pod &&
      !isStopping &&
      inSyncMembers.includes(container.instance?.identity.uuid ?? pod) &&
      storage.position.term === leader.storage.position.term &&
      storage.position.sequence >= inSyncEnd,
  );
}

/** A member that is new, or may have lost the tail of its WAL, votes only once it has recorded that it has caught up. */
export function mayVote({ container, storage }: Member): boolean {
  const record = new TextDecoder().decode(container.volume.read('raft.json'));
  return new RegExp(`"soundIncarnation":${storage.seat.incarnation}\\b`).test(record);
}

/** Whether these in-sync followers can replace their leader. In mode `raft`, that takes a majority of the enabled members. */
export function canTakeOver({ settings }: Run, successors: readonly Member[]): boolean {
  if (settings.mode !== 'raft' || successors.length === 0) return successors.length > 0;
  const votes = successors.filter(mayVote).length;
  return successors.every(({ container, storage }) => {
    const voters = Object.values(topologyOf(container.instance?.config.active).servers).filter(
      (one) =>
        one !== 'expelled' && one.replicaset_uuid === storage.replicaSetUuid && !one.disabled,
    );
    return votes * 2 > voters.length;
  });
}

/** Says what keeps a replica set from having a leader and every copy that its spec asks for. */
export function missingCopiesOf(set: SetTruth): readonly string[] {
  const { name, pods, members, leader } = set;
  if (pods.length > 0 && leader === undefined) return [`${name} has no leader`];
  const copies = [leader, ...successorsOf(set)];
  return pods
    .filter((pod) => !copies.some((copy) => copy?.pod === pod && !copy.isStopping))
    .map(
      (pod) =>
        `${pod} is ${members.some((one) => one.pod === pod && !one.isStopping) ? 'not in sync' : 'down'}`,
    );
}

/** Returns the damage that a restart or a copy would meet. A damaged entry of a history is only skipped. */
export function damageOf({ container }: Member): readonly Damage[] {
  // A stop rewrites the marker of the row database. After a crash, a damaged one only makes the start refill that database.
  return container.volume
    .damage()
    .filter(({ path }) => !HISTORY_FILES.test(path) && path !== ROWS_MARKER);
}

export function conditionsOf({ kube }: Run): readonly Condition[] {
  return kube.get(RESOURCES.clusters, CLUSTER)?.status?.conditions ?? [];
}

export function conditionOf(run: Run, type: string): Condition | undefined {
  return conditionsOf(run).find((one) => one.type === type);
}

/** Whether an instance warns of lost writes after a fault that may have lost some. Only a person can end that warning. */
export function warnsOfPossibleLoss(run: Run): boolean {
  return (
    run.lifecycle.workload.mayLoseWrites &&
    membersOf(run)
      .flatMap(({ container }) => container.instance?.replicaSet?.issues() ?? [])
      .some(({ message }) => message.includes(' dismiss-loss '))
  );
}

/** Whether a replica set owns a bucket again that it had sent away, after a fault that may have lost writes. */
export function hasDoubledBuckets(run: Run): boolean {
  if (!run.lifecycle.workload.mayLoseWrites) return false;
  const ids = setsOf(run).flatMap(({ leader }) => leader?.storage.buckets.idsOf('active') ?? []);
  return new Set(ids).size < ids.length;
}
