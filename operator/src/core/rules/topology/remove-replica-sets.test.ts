import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FINALIZER } from '../../../api/names.ts';
import type { ModelWorld } from '../../../testing/model-world.ts';
import {
  editInstance,
  editSet,
  editSetSpec,
  joinedAfter,
  settledWorld,
  silence,
  tell,
} from '../../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { removeReplicaSets } from './remove-replica-sets.ts';

const ROUTER = 'employees-router-1';
const STORAGE = 'employees-storage-1';

function counting(world: ModelWorld, template: string, count: number): ModelWorld {
  world.editSpec((spec) => ({
    ...spec,
    replicaSets: spec.replicaSets.map((one) => (one.name === template ? { ...one, count } : one)),
  }));
  return world;
}

function deleted(snapshot: ClusterSnapshot, name: string, finalizers: string[]): ClusterSnapshot {
  return editSet(snapshot, name, (set) => ({
    ...set,
    metadata: { ...set.metadata, deletionTimestamp: '2026-01-01T00:00:00Z', finalizers },
  }));
}

const uncounted = counting(settledWorld(), 'router', 0).snapshot();

/** A snapshot in which the router has been expelled from the config, but its ReplicaSet and its pod still exist. */
const expelled: ClusterSnapshot = (() => {
  const world = counting(settledWorld(), 'router', 0);
  for (let round = 0; round < 10; round++) {
    if (!world.joined().some((name) => name.startsWith(ROUTER))) break;
    world.reconcile();
  }
  return world.snapshot();
})();

/** The router has been expelled from the config, but the Cluster's template asks for it again. */
const stayingRouter: ClusterSnapshot = { ...expelled, cluster: settledWorld().snapshot().cluster };

describe('removeReplicaSets', () => {
  const cases: readonly {
    readonly name: string;
    readonly snapshot: ClusterSnapshot;
    readonly want: readonly string[];
  }[] = [
    { name: 'removes nothing that is wanted', snapshot: settledWorld().snapshot(), want: [] },
    {
      name: 'expels the instances first',
      snapshot: uncounted,
      want: [`edit ExpellingReplicaSet: Expelling the 1 instances of ReplicaSet ${ROUTER}.`],
    },
    {
      name: 'waits for the config to show whether there is anything to expel',
      snapshot: { ...uncounted, config: undefined },
      want: [
        `wait ConfigUnknown: ReplicaSet ${ROUTER} will be removed once an instance reports the cluster config.`,
      ],
    },
    {
      name: 'drains a storage before anything else',
      snapshot: counting(settledWorld(), 'storage', 1).snapshot(),
      want: [
        'edit Draining: Setting the weight of ReplicaSet employees-storage-2 to 0, so that its buckets move to the others.',
      ],
    },
    {
      name: 'does the same for a set that was deleted or scaled to zero',
      snapshot: deleted(settledWorld().snapshot(), STORAGE, [FINALIZER]),
      want: [
        `edit Draining: Setting the weight of ReplicaSet ${STORAGE} to 0, so that its buckets move to the others.`,
      ],
    },
    {
      name: 'expels a router that is scaled to zero, and keeps the object',
      snapshot: editSetSpec(settledWorld().snapshot(), ROUTER, { replicas: 0 }),
      want: [`edit ExpellingReplicaSet: Expelling the 1 instances of ReplicaSet ${ROUTER}.`],
    },
    {
      name: 'has nothing more to do for a set without instances that stays',
      snapshot: editSetSpec(stayingRouter, ROUTER, { replicas: 0 }),
      want: [],
    },
    {
      name: 'waits until all know that it is expelled',
      snapshot: editInstance(silence(expelled, `${STORAGE}-0`), `${STORAGE}-0`, (instance) => ({
        ...instance,
        ready: true,
      })),
      want: [
        `wait ConfigNotSettled: ReplicaSet ${ROUTER} will be removed once all instances know that it was expelled.`,
      ],
    },
    {
      name: 'deletes the object when it owns nothing any more',
      snapshot: expelled,
      want: [
        `act RemovingReplicaSet: Removing ReplicaSet ${ROUTER}, which no longer owns anything.`,
      ],
    },
    {
      name: 'removes the finalizer from a deleted set',
      snapshot: deleted(expelled, ROUTER, ['other', FINALIZER]),
      want: [
        `act RemovingReplicaSet: Removing ReplicaSet ${ROUTER}, which no longer owns anything.`,
      ],
    },
    {
      name: 'waits for the server once the finalizer is removed',
      snapshot: deleted(expelled, ROUTER, ['other']),
      want: [`wait RemovingReplicaSet: ReplicaSet ${ROUTER} is being removed.`],
    },
  ];

  for (const { name, snapshot, want } of cases) {
    it(name, () => assert.deepEqual(tell(removeReplicaSets(snapshot)), want));
  }

  it('expels all instances of the set together, and no others', () => {
    const { instances } = uncounted;
    assert.deepEqual(
      joinedAfter(uncounted, removeReplicaSets(uncounted)),
      instances.map(({ podName }) => podName).filter((name) => !name.startsWith(ROUTER)),
    );
  });

  it('deletes exactly the object that was observed, or only removes the finalizer', () => {
    const actionsOf = (snapshot: ClusterSnapshot): unknown =>
      removeReplicaSets(snapshot).flatMap((verdict) =>
        verdict.kind === 'act' ? verdict.actions : [],
      );
    const uid = expelled.replicaSets.find(({ metadata }) => metadata.name === ROUTER)?.metadata.uid;
    assert.deepEqual(actionsOf(expelled), [
      { kind: 'delete', resource: 'replicaSets', name: ROUTER, uid },
    ]);
    assert.deepEqual(actionsOf(deleted(expelled, ROUTER, [FINALIZER])), [
      { kind: 'drop-finalizer', name: ROUTER },
    ]);
  });

  it('does not wait for an instance of the set that is already gone', () => {
    const gone = editInstance(expelled, `${ROUTER}-0`, (instance) => ({
      ...instance,
      answer: { kind: 'silent', reason: 'its pod is Succeeded' },
    }));
    assert.deepEqual(
      removeReplicaSets(gone).map(({ kind }) => kind),
      ['act'],
    );
  });
});
