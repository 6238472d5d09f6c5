import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  BACKUP_SECTION,
  type InstanceStateName,
  RESTORED_SETS_SECTION,
  type SetRestore,
} from '@tonearm/runtime/internal/contract';
import { ANNOTATIONS } from '../../api/names.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { editStatus, settledWorld, silence, tell } from '../../testing/snapshots.ts';
import { joinInstances } from '../rules/topology/join-instances.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Action } from '../verdict.ts';
import { restoreLostSets } from './restore-lost-sets.ts';

const SET = 'employees-storage-1';
const PODS = [`${SET}-0`, `${SET}-1`];
const TIME = '2026-01-31T14:05:00.000Z';

function open(lost: readonly string[], isAnnotated = true): { world: ModelWorld; uuid: string } {
  const world = settledWorld();
  const uuid = world.replicaSets.get(SET)!.status!.uuid!;
  for (const pod of lost) world.loseDisk(pod);
  if (isAnnotated) world.annotate(SET, { [ANNOTATIONS.restoreFromBackup]: uuid });
  return { world, uuid };
}

function withDestination(snapshot: ClusterSnapshot): ClusterSnapshot {
  const { meta, sections } = snapshot.config!;
  const settings = { destination: { kind: 'directory', path: '/backups' } };
  return { ...snapshot, config: { meta, sections: { ...sections, [BACKUP_SECTION]: settings } } };
}

function observe(world: ModelWorld): ClusterSnapshot {
  return withDestination(world.snapshot());
}

function actionsOf(snapshot: ClusterSnapshot): readonly Action[] {
  return restoreLostSets(snapshot).flatMap((verdict) =>
    verdict.kind === 'act' ? verdict.actions : [],
  );
}

describe('a replica set that has lost all its volumes', () => {
  it('is offered a restore only with a destination', () => {
    const { world, uuid } = open(PODS, false);
    const command = `kubectl annotate --overwrite -n data trs/${SET} tonearm.dev/restore-from-backup=${uuid} restores it`;
    assert.ok(
      tell(joinInstances(observe(world)))
        .join()
        .includes(command),
    );
    assert.deepEqual(restoreLostSets(observe(world)), []);
    const advice = tell(joinInstances(world.snapshot())).join();
    assert.match(advice, /^complain InstanceLostData/);
    assert.doesNotMatch(advice, /restore-from-backup/);
  });

  it('is restored through an instance of another set, and shows progress and failures', () => {
    const { world, uuid } = open(PODS);
    const snapshot = observe(world);
    const [action] = actionsOf(snapshot);
    assert.ok(action?.kind === 'restore-sets');
    assert.deepEqual(action.replicaSets, [uuid]);
    const through = snapshot.instances.find(({ address }) => address === action.address);
    assert.ok(!PODS.includes(through!.podName));
    assert.deepEqual(joinInstances(snapshot), []);

    const { wish } = action;
    const progress = {
      state: 'downloading',
      objects: 1,
      totalObjects: 3,
      replicaSets: [{ time: TIME }],
    };
    const running = { kind: 'running', wish, restore: progress as SetRestore } as const;
    assert.equal(
      tell(restoreLostSets({ ...snapshot, setRestore: running }))[1],
      `complain RestoringReplicaSet: ReplicaSet ${SET} has lost its data, and is being restored up to ${TIME}: 30%.`,
    );
    const failed = { kind: 'failed', wish, message: 'x is missing.', mayRetry: false } as const;
    assert.match(
      tell(restoreLostSets({ ...snapshot, setRestore: failed })).join('\n'),
      /^wait .*\ncomplain ReplicaSetRestoreFailed: .*x is missing\.$/,
    );
    assert.deepEqual(actionsOf({ ...snapshot, setRestore: { ...failed, mayRetry: true } }), [
      action,
    ]);
    assert.deepEqual(actionsOf({ ...snapshot, setRestore: { ...failed, wish: 'earlier' } }), [
      action,
    ]);
  });

  it('is not restored while a member is unresponsive, or with the UUID of another set', () => {
    const { world } = open(PODS);
    assert.deepEqual(tell(restoreLostSets(silence(observe(world), PODS[1]!))), [
      `wait RestoringReplicaSet: The restore of ReplicaSet ${SET} waits for instance ${PODS[1]} to respond.`,
    ]);
    world.annotate(SET, { [ANNOTATIONS.restoreFromBackup]: 'true' });
    assert.deepEqual(actionsOf(observe(world)), []);
    assert.match(tell(restoreLostSets(observe(world))).join(), /is ignored.*kubectl annotate/);
  });
});

describe('a new replica set', () => {
  it('has lost no data while the others have committed its join, and its members have not', () => {
    const snapshot = PODS.reduce(
      (joining, pod) =>
        editStatus(joining, pod, (status) => ({
          ...status,
          state: 'Unconfigured',
          config: { ...status.config, version: 0 },
        })),
      observe(settledWorld()),
    );
    assert.deepEqual(tell(joinInstances(snapshot)), []);
  });
});

describe('a member that has joined but never synced', () => {
  const empty = (snapshot: ClusterSnapshot, state: InstanceStateName = 'RolesConfigured') =>
    editStatus(snapshot, PODS[1]!, (status) => ({
      ...status,
      state,
      replicaSet: { ...status.replicaSet!, writable: false, position: { term: 0, sequence: 0 } },
    }));

  it('does not keep the restore from being offered, and is never offered as the survivor', () => {
    const { world, uuid } = open([PODS[0]!], false);
    assert.match(
      tell(joinInstances(empty(observe(world)))).join(),
      new RegExp(`^complain InstanceLostData: .*restore-from-backup=${uuid} restores it`),
    );
    assert.doesNotMatch(tell(joinInstances(empty(world.snapshot()))).join(), /the others have/);
  });

  it('does not keep a requested restore from starting', () => {
    const snapshot = empty(observe(open([PODS[0]!]).world));
    assert.deepEqual(
      actionsOf(snapshot).map(({ kind }) => kind),
      ['restore-sets'],
    );
    assert.deepEqual(joinInstances(snapshot), []);
  });

  it('is not mistaken for one that is still reading its files', () => {
    const snapshot = empty(observe(open([PODS[0]!]).world), 'RecoveringSnapshot');
    assert.match(tell(restoreLostSets(snapshot)).join(), /^act DataNotLost/);
  });
});

describe('the restore annotation', () => {
  it('is removed with a warning if an instance still has its data', () => {
    const snapshot = observe(open([PODS[1]!]).world);
    assert.deepEqual(
      actionsOf(snapshot).map(({ kind }) => kind),
      ['withdraw-restore', 'event'],
    );
    assert.match(tell(restoreLostSets(snapshot)).join(), /^act DataNotLost/);
  });

  it('is removed after the restore, with an event that names the time and the lost buckets', () => {
    const { world, uuid } = open([]);
    const snapshot = observe(world);
    const record = {
      ...{ uuid, name: SET, id: 'x', backup: 'b', time: TIME, restoredAt: TIME, term: 1 },
      ...{
        buckets: 5,
        movedBuckets: 0,
        lostBuckets: [
          [3, 4],
          [9, 9],
        ],
      },
      instances: PODS.map((pod) => world.disks.get(pod)!.uuid),
    };
    const { meta, sections } = snapshot.config!;
    const config = { meta, sections: { ...sections, [RESTORED_SETS_SECTION]: [record] } };
    const [withdrawal, event] = actionsOf({ ...snapshot, config });
    assert.deepEqual(withdrawal, { kind: 'withdraw-restore', name: SET });
    assert.ok(event?.kind === 'event' && event.type === 'Warning');
    assert.match(event.note, new RegExp(`up to ${TIME}\\. 3 buckets are lost, .*: 3-4, 9\\.`));
  });
});
