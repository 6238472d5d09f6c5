/** Tests what `helm --wait` and Flux conclude from the status, in the operator's model. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { crds } from '../../api/crds.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { type Kstatus, kstatusOf } from '../../testing/kstatus.ts';
import { BROKEN_IMAGE, RolloutWorld } from '../../testing/rollout-world.ts';
import { editStatus, planLasting, silence } from '../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { reportInvalidCluster } from './report-invalid-cluster.ts';

const OLD = 'employees:1';
const NEW = 'employees:2';
const SET = 'employees-storage-1';
const TEMPLATES = EMPLOYEES.map((template) => ({ ...template, initialReplicas: 2 }));

function installed(): RolloutWorld {
  return new RolloutWorld(buildCluster({ replicaSets: TEMPLATES }));
}

/** Reconciles until the first result, at which a pipeline stops waiting. */
function outcome(world: RolloutWorld, of = (): Kstatus => kstatusOf(world.cluster)): Kstatus {
  for (let round = 0; round < 100 && of() === 'InProgress'; round++) world.reconcile();
  return of();
}

function judge(snapshot: ClusterSnapshot): Kstatus {
  const { status = snapshot.cluster.status } = planLasting(snapshot);
  return kstatusOf({ ...snapshot.cluster, status });
}

function withRole(world: RolloutWorld, role: string): RolloutWorld {
  const replicaSets = world.cluster.spec.replicaSets.map((one) =>
    one.name === 'storage' ? { ...one, roles: ['app.roles.storage', role] } : one,
  );
  return world.declare({ replicaSets });
}

describe('a pipeline that waits for a Cluster', () => {
  it('finds a status before the operator has written one', () => {
    const defaults = crds().map(({ spec }) =>
      JSON.stringify(spec).includes('"default":{"observedGeneration":0}'),
    );
    assert.deepEqual(defaults, [true, true, false, false]);
  });

  it('finishes an installation when the cluster serves', () => {
    const world = installed();
    assert.equal(outcome(world), 'Current');
    assert.equal(world.cluster.status?.readyInstances, 6);
    assert.equal(world.buckets.all().length, 100);
    assert.equal(world.condition('Reconciling') ?? world.condition('Stalled'), undefined);
  });

  it('waits for the pod of a follower that has joined but is not ready', () => {
    const snapshot = installed().run().snapshot();
    const instances = snapshot.instances.map((one) => ({
      ...one,
      ready: one.podName !== `${SET}-1`,
    }));
    assert.equal(judge(snapshot), 'Current');
    assert.equal(judge({ ...snapshot, instances }), 'InProgress');
  });

  it('fails an installation whose image cannot be pulled', () => {
    const snapshot = installed().declare({ image: BROKEN_IMAGE }).run().snapshot();
    const state = { waiting: { reason: 'ImagePullBackOff' } };
    const containerStatuses = [{ name: 'instance', ready: false, restartCount: 0, state }];
    const pods = snapshot.pods.map((pod) => ({ ...pod, status: { containerStatuses } }));
    assert.equal(judge({ ...snapshot, pods }), 'Failed');
  });

  it('finishes an upgrade only when every pod runs the new image and is ready', () => {
    const world = installed().run().declare({ image: NEW });
    assert.equal(outcome(world), 'Current');
    assert.equal(world.podsWith(NEW).length, 6);
    assert.equal(world.cluster.status?.readyInstances, 6);
  });

  it('fails an upgrade to a broken image, and then succeeds in rolling back', () => {
    const world = installed().run().declare({ image: BROKEN_IMAGE });
    assert.equal(outcome(world), 'Failed');
    assert.equal(world.condition('Stalled')?.reason, 'RolloutFailed');
    assert.equal(world.condition('Reconciling'), undefined);
    assert.equal(outcome(world.declare({ image: OLD })), 'Current');
    assert.equal(world.podsWith(OLD).length, 6);
  });

  it('fails an upgrade that the operator has rolled back', () => {
    const world = installed().run();
    world.declare({ image: BROKEN_IMAGE, rollout: { autoRollback: true } }).run();
    assert.equal(kstatusOf(world.cluster), 'Failed');
    assert.equal(world.condition('Stalled')?.reason, 'RolledBack');
  });

  it('fails on a rejected template, and does not blame the corrected one for it', () => {
    const world = installed().run();
    assert.equal(outcome(withRole(world, 'mistyped')), 'Failed');
    assert.equal(world.condition('Stalled')?.reason, 'RoleUnknown');
    assert.equal(outcome(withRole(world, 'vshard-router')), 'Current');
  });

  it('does not fail on a config that only the old image rejects', () => {
    const world = installed().run();
    world.refuses = ({ sections }) => 'added' in sections && world.podsWith(OLD).length > 0;
    world.declare({ image: NEW, config: { added: { value: 1 } } });
    for (let round = 0; round < 60 && world.podsWith(OLD).length > 0; round++) {
      world.reconcile();
      assert.equal(kstatusOf(world.cluster), 'InProgress');
    }
    assert.deepEqual(world.podsWith(OLD), []);
  });

  it('keeps waiting for an approval, and while the operator is paused', () => {
    const world = installed().run();
    world.declare({ image: NEW, rollout: { canary: SET } }).run();
    assert.equal(world.condition('Reconciling')?.reason, 'AwaitingCanaryApproval');
    world.annotateCluster({ [ANNOTATIONS.paused]: '' }).run();
    assert.equal(world.condition('Reconciling')?.reason, 'Paused');
  });

  it('waits for an instance that is down, but not for an issue that a deployment cannot cure', () => {
    const snapshot = installed().run().snapshot();
    assert.equal(judge(silence(snapshot, `${SET}-1`)), 'InProgress');
    const issues = [{ level: 'critical', topic: 'memory', message: 'Memory is low.' } as const];
    assert.equal(judge(editStatus(snapshot, `${SET}-1`, (one) => ({ ...one, issues }))), 'Current');
  });

  it('fails on a Cluster that the operator cannot read, and keeps what was recorded', () => {
    const { cluster } = installed().run().declare({ image: NEW });
    const status = reportInvalidCluster(cluster, 'spec.image: too long', 0);
    assert.equal(kstatusOf({ ...cluster, status }), 'Failed');
    assert.equal(status?.uuid, cluster.status?.uuid);
    assert.equal(
      reportInvalidCluster({ ...cluster, status }, 'spec.image: too long', 1000),
      undefined,
    );
  });
});

describe('a pipeline that waits for a ReplicaSet', () => {
  const of = (world: RolloutWorld, name: string) => (): Kstatus =>
    kstatusOf(world.replicaSets.get(name) ?? assert.fail(name));

  it('finishes when its new instances have joined, and the others stay current', () => {
    const world = installed().run();
    world.scale(SET, 3);
    world.reconcile();
    assert.equal(of(world, 'employees-storage-2')(), 'Current');
    assert.equal(outcome(world, of(world, SET)), 'Current');
    assert.ok(world.joined().includes(`${SET}-2`));
  });

  it('fails when its spec is rejected', () => {
    const world = withRole(installed().run(), 'mistyped');
    world.reconcile();
    assert.equal(outcome(world, of(world, SET)), 'Failed');
  });
});
