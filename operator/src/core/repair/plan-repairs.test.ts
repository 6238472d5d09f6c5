import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { BACKUP_SECTION, type InstanceStatus } from '@tonearm/runtime/internal/contract';
import type { ObjectMeta } from '../../api/kube-object.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import type { ClusterSpec } from '../../api/v1alpha1/cluster.ts';
import { editSetSpec, editStatus, settle, settledWorld, silence } from '../../testing/snapshots.ts';
import { successorsOf } from '../failover/switchover.ts';
import { planCluster } from '../plan-cluster.ts';
import { readSets } from '../rollout/members.ts';
import { expelLastInstances } from '../rules/topology/expel-last-instances.ts';
import { joinInstances } from '../rules/topology/join-instances.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { identifyAction } from '../withhold-refused.ts';
import { findStalledRebuild } from './advice.ts';
import type { VolumeFacts } from './volume-facts.ts';

const SET = 'employees-storage-1';
const [LEADER, POD, THIRD] = [`${SET}-0`, `${SET}-1`, `${SET}-2`];
const COMMAND = `run kubectl tonearm replace -n data ${POD}.`;
const DELETION = [`delete-claim data-${POD}`];
const GONE: VolumeFacts = { reclaim: 'retained', node: { name: 'n2', isGone: true } };
const healthy = settled();
const lost = lose(healthy);

function settled(edit: (spec: ClusterSpec) => Partial<ClusterSpec> = () => ({})): ClusterSnapshot {
  const world = settledWorld();
  world.scale(SET, 3);
  world.editSpec((spec) => ({ ...spec, ...edit(spec) }));
  settle(world);
  const seen = world.snapshot();
  const pods = seen.pods.map((pod) => ({ ...pod, spec: { ...pod.spec, nodeName: 'n2' } }));
  return { ...seen, pods };
}

function withVolume(
  seen: ClusterSnapshot,
  pod: string,
  facts: VolumeFacts,
  metadata: Partial<ObjectMeta> = {},
): ClusterSnapshot {
  const name = `data-${pod}`;
  const claims = seen.claims.map((claim) =>
    claim.metadata.name === name
      ? {
          ...claim,
          metadata: { ...claim.metadata, uid: 'old', ...metadata },
          spec: { ...claim.spec, volumeName: 'pv' },
        }
      : claim,
  );
  return { ...seen, claims, volumes: new Map([...(seen.volumes ?? []), [name, facts]]) };
}

function lose(seen: ClusterSnapshot, pod = POD, facts = GONE): ClusterSnapshot {
  return withVolume(silence(seen, pod), pod, facts);
}

function request(seen: ClusterSnapshot, pod = POD): ClusterSnapshot {
  const annotations = { [ANNOTATIONS.replace]: 'old' };
  return withVolume(seen, pod, { reclaim: 'retained' }, { annotations });
}

function reporting(
  seen: ClusterSnapshot,
  pod: string,
  fields: Partial<InstanceStatus>,
): ClusterSnapshot {
  return editStatus(seen, pod, (status) => ({ ...status, ...fields }));
}

/** The member has joined, and its leader was lost before it had copied a row. */
function emptied(seen: ClusterSnapshot, pod: string): ClusterSnapshot {
  const position = { term: 0, sequence: 0 };
  return editStatus(seen, pod, (status) => ({
    ...status,
    replicaSet: status.replicaSet && { ...status.replicaSet, position, writable: false },
  }));
}

/** Stores the status and takes no action, like an operator that is killed in between. */
function after(seconds: number, seen: ClusterSnapshot): ClusterSnapshot {
  const status = planCluster(seen).status ?? seen.cluster.status;
  return { ...seen, cluster: { ...seen.cluster, status }, nowMs: seen.nowMs + 1000 * seconds };
}

function actions(seen: ClusterSnapshot): readonly string[] {
  return planCluster(seen).actions.flatMap((action) => {
    if (action.kind === 'event') return `event ${action.reason}`;
    return 'name' in action ? `${action.kind} ${action.name}` : [];
  });
}

function condition(seen: ClusterSnapshot, wanted: string): string {
  const found = after(0, seen).cluster.status?.conditions?.find(({ type }) => type === wanted);
  return found === undefined ? '' : `${found.reason}: ${found.message}`;
}

describe('a volume whose Node is gone', () => {
  it('is replaced after ten minutes, which start again if the Node returns', () => {
    assert.ok(condition(lost, 'Degraded').includes(COMMAND));
    assert.deepEqual(actions(after(599, lost)), []);
    assert.deepEqual(actions(after(1, after(599, lost))), DELETION);
    const back = lose(after(599, lost), POD, { ...GONE, node: { name: 'n2', isGone: false } });
    assert.deepEqual(actions(after(3600, back)), []);
    assert.deepEqual(actions(lose(after(3600, back))), []);
  });

  it('keeps its PVC until it is seen to be retained', () => {
    const due = after(600, lose(healthy, POD, { ...GONE, reclaim: 'deleted' }));
    assert.deepEqual(actions(after(1, due)), ['retain-volume pv']);
    const action = identifyAction({ kind: 'retain-volume', name: 'pv' });
    const refusedActions = [{ action, by: 'kubernetes', message: '', again: false }] as const;
    assert.deepEqual(actions({ ...due, refusedActions }), []);
    assert.ok(condition({ ...due, refusedActions }, 'Stalled').endsWith(COMMAND));
  });

  it('is replaced in one member at a time, with an event at the start and the end', () => {
    const due = after(600, lose(lost, THIRD));
    assert.deepEqual(actions(due), DELETION);
    const deleted = withVolume(after(1, due), POD, GONE, { deletionTimestamp: 'now' });
    assert.deepEqual(actions(deleted), ['event ReplacingVolume']);
    assert.deepEqual(actions(after(1, deleted)), [`delete-pod ${POD}`]);
    const { cluster, nowMs } = after(1, deleted);
    const back = withVolume(
      { ...lose(healthy, THIRD), cluster, nowMs },
      POD,
      { reclaim: 'deleted' },
      { uid: 'new' },
    );
    assert.deepEqual(actions(silence(back, POD)), []);
    assert.match(condition(after(600, silence(back, POD)), 'Stalled'), /has not started on a new/);
    assert.deepEqual(actions(back), ['event VolumeReplaced', `delete-claim data-${THIRD}`]);
  });

  it('is replaced later each time, and stalls after three attempts', () => {
    let seen = lost;
    for (const seconds of [600, 900, 1500]) {
      assert.deepEqual(actions(after(seconds - 1, seen)), []);
      assert.deepEqual(actions(after(seconds, seen)), DELETION);
      const uid = { uid: `after-${seconds}` };
      const replaced = withVolume(after(0, after(seconds, seen)), POD, { reclaim: 'deleted' }, uid);
      seen = withVolume(after(0, replaced), POD, GONE, uid);
    }
    assert.match(condition(after(600, seen), 'Stalled'), /^RepairStalled: .*last 3 volumes/);
    assert.deepEqual(actions(after(86_400, seen)), []);
  });

  it('passes pruneAside on to the instances', () => {
    const repair = { enabled: true, nodeGoneSeconds: 600, pruneAside: true };
    const { config } = settled(() => ({ repair }));
    assert.deepEqual(config?.sections['tonearm.repair'], { enabled: true, prune_aside: true });
  });

  it('is left to a person in mode eventual, with repairs off, and after a forced promotion', () => {
    const off = settled(() => ({ repair: { enabled: false, nodeGoneSeconds: 600 } }));
    assert.deepEqual(off.config?.sections['tonearm.repair'], { enabled: false });
    const eventual = settled(({ failover }) => ({ failover: { ...failover, mode: 'Eventual' } }));
    const issues = [{ level: 'critical' as const, topic: 'forced-promotion', message: 'Forced.' }];
    for (const seen of [off, eventual, reporting(healthy, LEADER, { issues })]) {
      const due = after(600, lose(seen));
      assert.deepEqual(actions(due), []);
      assert.ok(condition(due, 'Stalled').endsWith(COMMAND), condition(due, 'Stalled'));
      assert.deepEqual(actions(request(due)), DELETION);
    }
  });

  it("stays after a possible loss of writes by the issue's code, whatever its wording", () => {
    const wording = 'The most recent writes may be missing; run dismiss-loss.';
    const due = (code: string, topic: string, message: string) =>
      actions(
        after(
          600,
          lose(
            reporting(healthy, LEADER, { issues: [{ level: 'warning', topic, message, code }] }),
          ),
        ),
      );
    assert.deepEqual(due('lost-tail', 'failover', 'Other words.'), []);
    assert.deepEqual(due('of-a-newer-version', 'copies-differ', 'Other words.'), []);
    assert.deepEqual(due('role-reported', 'copies-differ', wording), DELETION);
  });

  it('stays without a leader, during a rebuild, while it responds, and as a last copy', () => {
    const repair = { state: 'rebuilding', reason: 'Copying', message: 'It copies.' };
    const last = lose(lose(lost, THIRD), LEADER);
    const running = withVolume(healthy, POD, GONE);
    for (const seen of [silence(lost, LEADER), reporting(lost, THIRD, { repair }), running, last])
      assert.deepEqual(actions(after(3600, seen)), []);
    assert.match(condition(after(600, last), 'Stalled'), /Bring the node back/);
    const besideEmpty = [LEADER, THIRD].reduce(emptied, lost);
    assert.match(condition(after(600, besideEmpty), 'Stalled'), /Bring the node back/);
  });
});

describe('a volume that cannot be mounted', () => {
  const NEWER = { name: 'n2', isGone: false, isNewer: true };

  /** The kubelet's last failure was `agoSeconds` ago, and its first one at the start of the test. */
  function failing(
    seen: ClusterSnapshot,
    { node = NEWER, blamesDisk = true, agoSeconds = 0, sinceMs = healthy.nowMs, pod = POD } = {},
  ): ClusterSnapshot {
    const lastMs = seen.nowMs - 1000 * agoSeconds;
    const mountFailure = { sinceMs, lastMs, message: 'no such path', blamesDisk };
    return lose(seen, pod, { reclaim: 'retained', node, mountFailure });
  }

  it('is replaced on a newer Node by the first failure after ten minutes', () => {
    const first = failing(healthy);
    assert.match(condition(first, 'Degraded'), /^VolumeNotMounted: .*\(no such path\)/);
    assert.ok(condition(first, 'Degraded').includes(COMMAND));
    assert.deepEqual(actions(failing(after(599, first))), []);
    assert.deepEqual(actions(failing(after(700, first), { agoSeconds: 101 })), []);
    assert.deepEqual(actions(failing(after(700, first), { agoSeconds: 100 })), DELETION);
  });

  it('gets the whole delay after its Node was gone', () => {
    const back = after(599, lost);
    assert.deepEqual(actions(failing(after(599, back), { sinceMs: back.nowMs })), []);
    assert.deepEqual(actions(failing(after(600, back), { sinceMs: back.nowMs })), DELETION);
  });

  it('stays if its Node is not newer, the disk is not at fault, or no mount fails', () => {
    const late = after(3600, failing(healthy));
    const old = failing(late, { node: { ...NEWER, isNewer: false } });
    const withoutDriver = failing(late, { blamesDisk: false });
    const slow = lose(late, POD, { reclaim: 'retained', node: NEWER });
    for (const seen of [old, withoutDriver, slow]) assert.deepEqual(actions(seen), []);
    assert.ok(condition(old, 'Degraded').includes(`permanently lost, ${COMMAND}`));
    assert.match(condition(withoutDriver, 'Degraded'), /^VolumeNotMounted: (?!.*tonearm replace)/);
  });

  it('stays without a leader, and as a last copy', () => {
    const all = (seen: ClusterSnapshot): ClusterSnapshot =>
      [LEADER, POD, THIRD].reduce((each, pod) => failing(each, { pod }), seen);
    const last = all(after(600, all(healthy)));
    assert.deepEqual(actions(silence(failing(after(600, failing(healthy))), LEADER)), []);
    assert.deepEqual(actions(last), []);
    assert.match(condition(last, 'Stalled'), /Bring the disk back/);
  });
});

describe('a requested replacement', () => {
  it('is rejected for a leader, without one, and for a voter that the majority needs', () => {
    const raft = settled(({ failover }) => ({ failover: { ...failover, mode: 'Raft' } }));
    assert.deepEqual(actions(request(raft)), DELETION);
    for (const seen of [
      request(healthy, LEADER),
      request(silence(healthy, LEADER)),
      request(silence(raft, THIRD)),
    ]) {
      assert.deepEqual(actions(seen), []);
      assert.equal(planCluster(seen).status?.repairs?.[0]?.phase, 'Blocked');
    }
  });

  it('waits out a missed poll of the leader, until the alarm is raised', () => {
    const silent = request(silence(healthy, LEADER));
    const seen = { ...silent, instances: silent.instances.map((one) => ({ ...one, ready: true })) };
    assert.deepEqual(actions(seen), []);
    assert.equal(planCluster(seen).status?.repairs?.[0]?.phase, 'Waiting');
    const raised = { firstSeenMs: 0, lastSeenMs: 0, lastedMs: 0, isRaised: true };
    const lasting = { ...seen, symptoms: new Map([[LEADER, raised]]) };
    assert.equal(planCluster(lasting).status?.repairs?.[0]?.phase, 'Blocked');
  });

  it('does not apply to a recreated PVC', () => {
    const copied = withVolume(request(healthy), POD, { reclaim: 'retained' }, { uid: 'new' });
    assert.deepEqual(actions(copied), []);
  });

  it('waits until the user has retained a volume that the operator may not read', () => {
    const unread = withVolume(request(healthy), POD, { reclaim: 'forbidden' });
    assert.deepEqual(actions(unread), []);
    assert.equal(planCluster(unread).status?.repairs?.[0]?.phase, 'AwaitingRetain');
    const annotations = { [ANNOTATIONS.replace]: 'old', [ANNOTATIONS.volumeRetained]: 'old' };
    assert.deepEqual(
      actions(withVolume(unread, POD, { reclaim: 'forbidden' }, { annotations })),
      DELETION,
    );
  });

  it('keeps the pod if the leader fails after the PVC was deleted', () => {
    const started = after(1, request(healthy));
    const deleted = after(
      1,
      withVolume(started, POD, { reclaim: 'retained' }, { deletionTimestamp: 'now' }),
    );
    assert.deepEqual(actions(deleted), [`delete-pod ${POD}`]);
    assert.deepEqual(actions(silence(deleted, LEADER)), []);
  });
});

describe('two members of a set without a state provider', () => {
  const eventual = (spec: ClusterSpec): ClusterSpec => ({
    ...spec,
    failover: { ...spec.failover, mode: 'Eventual' },
  });
  const both = settled(eventual);
  const raised = { firstSeenMs: 0, lastSeenMs: 0, lastedMs: 0, isRaised: true };

  /** `POD` runs on a new volume without a config, and `THIRD` is as in `seen`. */
  function afterFirst(seen: ClusterSnapshot): ClusterSnapshot {
    const config = { version: 0, checksum: '' };
    const started = after(1, request(lose(both)));
    const blank = reporting({ ...seen, cluster: started.cluster }, POD, {
      uuid: '00000000-0000-4000-8000-00000000ffff',
      state: 'Unconfigured',
      config,
      replicaSet: null,
    });
    return after(1, withVolume(blank, POD, { reclaim: 'deleted' }, { uid: 'new' }));
  }

  it('are replaced together if they stay down, because neither can join alone', () => {
    assert.match(condition(lose(lose(both), THIRD), 'Degraded'), /-1 --no-wait\./);
    const waiting = afterFirst(lose(both, THIRD));
    assert.match(condition(waiting, 'Degraded'), /replace -n data \S+-2\./);
    assert.match(
      planCluster(waiting).status?.repairs?.[0]?.message ?? '',
      /cannot join without a state provider until you bring back or replace \S+-2\.$/,
    );
    assert.ok(actions(lose(request(waiting, THIRD), THIRD)).includes(`delete-claim data-${THIRD}`));
  });

  it('take turns if the second one runs, or has only just stopped', () => {
    const deletes = (seen: ClusterSnapshot): boolean =>
      actions(request(seen, THIRD)).includes(`delete-claim data-${THIRD}`);
    const stopped = silence(afterFirst(both), THIRD);
    const lasting = { ...stopped, symptoms: new Map([[THIRD, raised]]) };
    assert.deepEqual([afterFirst(both), stopped, lasting].map(deletes), [false, false, true]);
  });

  it('join in one change, which otherwise would need the other one', () => {
    const replaced = (edit: (spec: ClusterSpec) => ClusterSpec): number => {
      const world = settledWorld();
      world.scale(SET, 3);
      world.editSpec(edit);
      settle(world);
      for (const pod of [POD, THIRD]) world.loseDisk(pod);
      const { length } = joinInstances(world.snapshot()).filter(({ kind }) => kind === 'edit');
      settle(world);
      return length;
    };
    assert.deepEqual([replaced(eventual), replaced((spec) => spec)], [2, 1]);
  });

  it('join in the change that leaves a lost state provider', () => {
    const world = settledWorld();
    world.scale(SET, 3);
    settle(world);
    for (const pod of [POD, THIRD]) world.loseDisk(pod);
    world.editSpec(eventual);
    const lastChange = { kind: 'undecided', wish: '', reason: 'The provider is lost.' } as const;
    const verdicts = joinInstances({ ...world.snapshot(), lastChange });
    assert.equal(verdicts.filter(({ kind }) => kind === 'edit').length, 2);
  });
});

describe('a copy that cannot be relied on', () => {
  it('holds up a scale-down', () => {
    const step = (seen: ClusterSnapshot): string | undefined =>
      expelLastInstances(editSetSpec(seen, SET, { replicas: 2 }))[0]?.kind;
    const repair = { state: 'stalled', reason: 'NoRoom', message: 'There is no room.' };
    const issues = [{ level: 'critical' as const, topic: 'copies-differ', message: 'They do.' }];
    const deleted = withVolume(healthy, POD, { reclaim: 'retained' }, { deletionTimestamp: 'now' });
    assert.equal(step(healthy), 'edit');
    for (const seen of [
      request(healthy),
      deleted,
      reporting(healthy, POD, { repair }),
      reporting(healthy, LEADER, { issues }),
    ])
      assert.equal(step(seen), 'wait');
  });

  it('holds up a rollout, and is no successor', () => {
    const seen = request(healthy);
    const { members, leader } = readSets(seen).find(({ name }) => name === SET)!;
    assert.equal(members[1]?.problem, 'is about to get a new volume');
    const successors = successorsOf(
      seen,
      members.map(({ slot }) => slot),
      leader!,
    );
    assert.deepEqual(
      successors.map(({ name }) => name),
      [THIRD],
    );
  });
});

describe('the condition Stalled', () => {
  it('appears for a broken copy only once its rebuild has stalled', () => {
    const stalled = (state: string): string => {
      const repair = { state, reason: 'NoRoom', message: 'There is no room.' };
      const broken = reporting(healthy, POD, { state: 'BootError', error: 'damaged', repair });
      return condition(after(3600, broken), 'Stalled');
    };
    assert.equal(stalled('waiting'), '');
    assert.match(stalled('stalled'), /^RepairStalled: .* no room\. .* kubectl tonearm replace /);
  });

  it('leads to a restore only once every copy is damaged', () => {
    const repair = { state: 'stalled', reason: 'NoLeader', message: 'Nobody leads.' };
    const damage = (seen: ClusterSnapshot, pod: string): ClusterSnapshot =>
      withVolume(reporting(seen, pod, { state: 'BootError', error: 'damaged', repair }), pod, {
        reclaim: 'deleted',
      });
    const config = {
      ...healthy.config!,
      sections: {
        ...healthy.config?.sections,
        [BACKUP_SECTION]: { destination: { kind: 'volume', name: 'backup' } },
      },
    };
    const two = [LEADER, POD].reduce(damage, { ...healthy, config });
    assert.match(findStalledRebuild(emptied(two, THIRD))?.message ?? '', /can read its data/);
    assert.doesNotMatch(findStalledRebuild(silence(two, THIRD))!.message, /kubectl/);
    assert.match(
      findStalledRebuild(damage(two, THIRD))!.message,
      /run kubectl patch pv\/.*Retain.* and then kubectl delete( pvc\S+){3}( pod\S+){3},/,
    );
  });

  it('does not blame the spec if one pod crashes with settings that have worked', () => {
    const state = { waiting: { reason: 'CrashLoopBackOff' } };
    const status = {
      containerStatuses: [{ name: 'instance', ready: false, restartCount: 3, state }],
    };
    const pods = healthy.pods.map((pod) => (pod.metadata.name === POD ? { ...pod, status } : pod));
    const message = condition({ ...silence(healthy, POD), pods }, 'Stalled');
    assert.ok(message.endsWith(COMMAND) && !message.includes('spec'), message);
  });
});
