import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../../testing/model-world.ts';
import {
  blankWorld,
  editInstance,
  editSetSpec,
  editStatus,
  joinedAfter,
  settledWorld,
  silence,
  tell,
  topologyAfter,
} from '../../../testing/snapshots.ts';
import { confirmAlarms } from '../../alarms/confirm-alarms.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { buildClusterStatus } from '../../status/build-cluster-status.ts';
import type { Verdict } from '../../verdict.ts';
import { joinInstances } from './join-instances.ts';

const SET = 'employees-storage-1';
const ROUTER = 'employees-router-1-0';

/** Returns a model cluster whose replica set `SET` was scaled to four. The new pods run, but have not joined yet. */
function scaledWorld(): ModelWorld {
  const world = settledWorld();
  world.scale(SET, 4);
  for (let round = 0; round < 10 && !world.pods.has(`${SET}-3`); round++) world.reconcile(2);
  return world;
}

const scaled = scaledWorld().snapshot();

function aged(snapshot: ClusterSnapshot, ageMs: number): ClusterSnapshot {
  return [2, 3].reduce(
    (edited, ordinal) =>
      editInstance(edited, `${SET}-${ordinal}`, (instance) => ({
        ...instance,
        createdMs: snapshot.nowMs - ageMs,
      })),
    snapshot,
  );
}

describe('joinInstances, new instances', () => {
  const late = silence(scaled, `${SET}-3`, 'its pod is Pending');
  const cases: readonly {
    readonly name: string;
    readonly snapshot: ClusterSnapshot;
    readonly want: readonly string[];
  }[] = [
    {
      name: 'has nothing to do when all have joined',
      snapshot: settledWorld().snapshot(),
      want: [],
    },
    {
      name: 'joins all instances that have started, in one change',
      snapshot: scaled,
      want: [
        `edit JoiningInstance: Joining instance ${SET}-2.`,
        `edit JoiningInstance: Joining instance ${SET}-3.`,
      ],
    },
    {
      name: 'waits briefly for the other instances of the same scale-up',
      snapshot: aged(late, 29_000),
      want: [
        `wait WaitingForInstances: Waiting for instance ${SET}-3 to start, so that it can join.`,
      ],
    },
    {
      name: 'waits for them only for a limited time',
      snapshot: aged(late, 30_000),
      want: [
        `edit JoiningInstance: Joining instance ${SET}-2.`,
        `wait WaitingForInstances: Instance ${SET}-3 cannot join yet, because it does not respond.`,
      ],
    },
    {
      name: 'joins no instance that is terminating',
      snapshot: editInstance(scaled, `${SET}-3`, (instance) => ({
        ...instance,
        terminating: true,
      })),
      want: [`edit JoiningInstance: Joining instance ${SET}-2.`],
    },
    {
      name: 'joins the instances of a known set with the roles of that set',
      snapshot: editSetSpec(scaled, SET, { roles: ['app.roles.storage', 'app.roles.gone'] }),
      want: [
        `refuse RoleUnknown: ReplicaSet ${SET} specifies role app.roles.gone, which its instances do not have; they have app.roles.api, app.roles.storage, failover-coordinator, vshard-router, vshard-storage.`,
        `edit JoiningInstance: Joining instance ${SET}-2.`,
        `edit JoiningInstance: Joining instance ${SET}-3.`,
      ],
    },
    {
      name: 'does not check the group of a set that has already joined',
      snapshot: editSetSpec(scaled, SET, { vshardGroup: 'hot' }),
      want: [
        `edit JoiningInstance: Joining instance ${SET}-2.`,
        `edit JoiningInstance: Joining instance ${SET}-3.`,
      ],
    },
  ];

  for (const { name, snapshot, want } of cases) {
    it(name, () => assert.deepEqual(tell(joinInstances(snapshot)), want));
  }

  it('bootstraps a cluster with all instances and their replica sets', () => {
    const blank = blankWorld().snapshot();
    assert.deepEqual(
      joinedAfter(blank, joinInstances(blank)),
      blank.instances.map(({ podName }) => podName),
    );
  });

  it('joins no instance to a new set with a role that the application does not have', () => {
    const blank = editSetSpec(blankWorld().snapshot(), SET, { roles: ['app.roles.gone'] });
    const verdicts = joinInstances(blank);
    assert.equal(verdicts.filter(({ reason }) => reason === 'RoleUnknown').length, 1);
    assert.ok(!joinedAfter(blank, verdicts).some((name) => name.startsWith(SET)));
  });

  it('locks a new replica set before it could get any buckets', () => {
    const blank = editSetSpec(blankWorld().snapshot(), SET, { locked: true });
    const { replicasets } = topologyAfter(blank, joinInstances(blank));
    const locked = Object.values(replicasets).filter((one) => one.locked === true);
    assert.deepEqual(
      locked.map(({ alias }) => alias),
      [SET],
    );
  });

  it('does not join an instance whose UUID the config has expelled', () => {
    const status = scaled.instances.find(({ podName }) => podName === `${SET}-2`)?.answer;
    assert.ok(status?.kind === 'status' && scaled.config !== undefined);
    const topology = scaled.config.sections['topology'] as { servers: Record<string, unknown> };
    const servers = { ...topology.servers, [status.status.uuid]: 'expelled' };
    const sections = { ...scaled.config.sections, topology: { ...topology, servers } as never };
    const known = { ...scaled, config: { ...scaled.config, sections } };
    assert.deepEqual(tell(joinInstances(known)), [
      `edit JoiningInstance: Joining instance ${SET}-3.`,
    ]);
  });
});

describe('joinInstances, instances that have lost their data', () => {
  function lost(pods: readonly string[], hasLeader = true): ClusterSnapshot {
    const world = settledWorld();
    for (const pod of pods) world.loseDisk(pod);
    const snapshot = world.snapshot();
    if (hasLeader) return snapshot;
    return snapshot.instances.reduce(
      (edited, { podName }) =>
        editStatus(edited, podName, (status) => ({
          ...status,
          replicaSet: status.replicaSet && { ...status.replicaSet, writable: false },
        })),
      snapshot,
    );
  }

  const replaced = (name: string): string =>
    `edit ReplacingInstance: Instance ${name} has lost its data, so it is being expelled and joined again as a new instance.`;

  it('replaces one while another of its replica set is writable', () => {
    const snapshot = lost([`${SET}-1`]);
    const verdicts = joinInstances(snapshot);
    assert.deepEqual(tell(verdicts), [replaced(`${SET}-1`)]);
    assert.deepEqual(
      joinedAfter(snapshot, verdicts),
      snapshot.instances.map(({ podName }) => podName),
    );
  });

  it('replaces no instance while no other one can have the rows, and says what to do', () => {
    const snapshot = lost([`${SET}-0`, `${SET}-1`], false);
    const { replicasets } = topologyAfter(snapshot, []);
    const [uuid] = Object.entries(replicasets).find(([, { alias }]) => alias === SET) ?? [];
    assert.deepEqual(tell(joinInstances(snapshot)), [
      `complain InstanceLostData: ${SET}-0, ${SET}-1 of ReplicaSet ${SET} came back without data, and no other instance of the replica set is writable: bring back one that has the rows; kubectl get pods -l tonearm.dev/replica-set=${SET} lists them. If the rows are permanently lost, run kubectl annotate --overwrite trs/${SET} tonearm.dev/accept-data-loss=${uuid} and then kubectl delete trs/${SET} to remove the replica set, and tonearm rebalance remake --group default to recreate its buckets empty.`,
    ]);
  });

  it('reports the lost data first, however many other problems follow from it', () => {
    const snapshot = lost([`${SET}-0`, `${SET}-1`], false);
    const missed = ['a', 'b', 'c'].map(
      (message): Verdict => ({ kind: 'complain', reason: 'CriticalIssue', message }),
    );
    const { conditions = [] } =
      buildClusterStatus(
        snapshot,
        confirmAlarms(snapshot, [...missed, ...joinInstances(snapshot)]),
      ) ?? {};
    assert.equal(conditions.find(({ type }) => type === 'Degraded')?.reason, 'InstanceLostData');
  });

  it('replaces a leader that the config names once a user accepts the loss and the others are present', () => {
    const world = settledWorld(buildCluster({ failover: { mode: 'Disabled' } }));
    world.loseDisk(`${SET}-0`);
    const following = (): ClusterSnapshot =>
      editStatus(world.snapshot(), `${SET}-1`, (status) => {
        const replicaSet = status.replicaSet && { ...status.replicaSet, writable: false };
        return { ...status, replicaSet };
      });
    const told = tell(joinInstances(following())).join();
    const [, name = '', uuid = ''] = /^complain .* (\S+)=(\S+) to continue with/.exec(told) ?? [];
    world.annotate(SET, { [name]: uuid });
    assert.deepEqual(tell(joinInstances(following())), [replaced(`${SET}-0`)]);
    const alone = silence(following(), `${SET}-1`);
    assert.match(tell(joinInstances(alone)).join(), /^complain InstanceLostData/);
  });

  it('replaces a router immediately, because it has no rows to lose', () => {
    assert.deepEqual(tell(joinInstances(lost([ROUTER], false))), [
      `edit ReplacingInstance: Instance ${ROUTER} keeps no data across restarts, so it is joining again as a new instance.`,
    ]);
  });
});
