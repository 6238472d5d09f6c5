import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Condition, ConditionType } from '../../api/v1alpha1/conditions.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';
import { planDrainEvents, planEvents } from './plan-events.ts';
import { STARTING_MS_MAX } from './replica-set-facts.ts';

function condition(type: ConditionType, status: Condition['status'], reason: string): Condition {
  const lastTransitionTime = '2026-01-01T00:00:00Z';
  return { type, status, reason, message: `${reason}.`, lastTransitionTime, observedGeneration: 1 };
}

describe('planEvents', () => {
  const cases: readonly {
    readonly name: string;
    readonly before?: Condition;
    readonly after: Condition;
    readonly want: readonly string[];
  }[] = [
    {
      name: 'reports nothing for a new cluster that is not ready',
      after: condition('Ready', 'False', 'WaitingForInstances'),
      want: [],
    },
    {
      name: 'reports nothing for the steps of a bootstrap',
      before: condition('Ready', 'False', 'WaitingForEtcd'),
      after: condition('Ready', 'False', 'WaitingForInstances'),
      want: [],
    },
    {
      name: 'reports that a cluster is serving',
      before: condition('Ready', 'False', 'WaitingForInstances'),
      after: condition('Ready', 'True', 'Serving'),
      want: ['Normal Serving'],
    },
    {
      name: 'reports that it has stopped serving',
      before: condition('Ready', 'True', 'Serving'),
      after: condition('Ready', 'False', 'NoLeader'),
      want: ['Warning NoLeader'],
    },
    {
      name: 'reports a problem while a new replica set starts',
      before: condition('Ready', 'False', 'ReplicaSetStarting'),
      after: condition('Ready', 'False', 'NoLeader'),
      want: ['Warning NoLeader'],
    },
    {
      name: 'reports a rejection on the first reconcile',
      after: condition('SpecValid', 'False', 'NameTaken'),
      want: ['Warning NameTaken'],
    },
    {
      name: 'reports a different kind of problem',
      before: condition('Degraded', 'True', 'InstanceSilent'),
      after: condition('Degraded', 'True', 'DataLost'),
      want: ['Warning DataLost'],
    },
    {
      name: 'reports that the problem is over',
      before: condition('Degraded', 'True', 'InstanceSilent'),
      after: condition('Degraded', 'False', 'Healthy'),
      want: ['Normal Healthy'],
    },
    {
      name: 'ignores conditions that change all the time',
      before: condition('Progressing', 'True', 'JoiningInstance'),
      after: condition('Progressing', 'False', 'Settled'),
      want: [],
    },
  ];

  for (const { name, before, after, want } of cases) {
    it(name, () => {
      const events = planEvents(before === undefined ? [] : [before], [after]);
      assert.deepEqual(
        events.map(({ type, reason }) => `${type} ${reason}`),
        want,
      );
    });
  }
});

describe('events of a replica set that is added', () => {
  function scaledOut(...silent: readonly string[]): ModelWorld {
    const world = settledWorld();
    for (const pod of silent) world.silent.add(pod);
    world.editSpec((spec) => ({
      ...spec,
      replicaSets: spec.replicaSets.map((template) => ({ ...template, count: 3 })),
    }));
    return world;
  }

  function eventsOf(world: ModelWorld, seconds: number): readonly string[] {
    const told: string[] = [];
    for (let round = 0; round < seconds; round++) {
      const before = world.cluster.status?.conditions;
      const after = world.reconcile().status?.conditions ?? [];
      const events = planEvents(before, after).filter(({ reason }) => reason !== 'InstanceSilent');
      told.push(...events.map(({ type, reason, note }) => `${type} ${reason}: ${note}`));
    }
    return told;
  }

  it('are none while it starts, because the cluster stays ready', () => {
    const world = scaledOut();
    const told = eventsOf(world, 30).map((event) => event.split(':')[0]);
    settle(world);
    assert.deepEqual(told, []);
  });

  const FIRST = ['employees-storage-3-0', 'employees-storage-3-1'];

  it('include a warning if another set stops serving in the meantime', () => {
    const world = scaledOut(...FIRST);
    assert.deepEqual(eventsOf(world, 30), []);
    for (const pod of ['employees-storage-2-0', 'employees-storage-2-1']) world.silent.add(pod);
    assert.match(
      eventsOf(world, 30).join(),
      /^Warning ReplicaSetNotReady: .* employees-storage-2 /,
    );
  });

  it('include a warning if it does not start within minutes', () => {
    const world = scaledOut(...FIRST);
    assert.deepEqual(eventsOf(world, 30), []);
    world.nowMs += STARTING_MS_MAX;
    assert.match(
      eventsOf(world, 3).join(),
      /^Warning ReplicaSetNotReady: .* employees-storage-3 [^,]*$/,
    );
  });
});

describe('planDrainEvents', () => {
  const serving = condition('Ready', 'True', 'Serving');
  const moving = condition('Draining', 'True', 'MovingBuckets');
  const leaving = condition('Draining', 'True', 'Leaving');
  const cases: readonly (readonly [string, Condition[] | undefined, Condition[], string[]])[] = [
    ['reports nothing while no replica set is draining', undefined, [serving], []],
    ['reports the start of a drain', [serving], [serving, moving], ['Draining: MovingBuckets.']],
    ['does not report each step', [moving], [moving], []],
    [
      'reports the end of a drain',
      [moving],
      [leaving],
      ['Drained: The drain has finished, and the instances are being expelled.'],
    ],
    [
      'reports that a drain was cancelled',
      [serving, moving],
      [serving],
      ['DrainCalledOff: The drain was cancelled, and the replica set gets its weight back.'],
    ],
  ];
  for (const [name, before, after, want] of cases) {
    it(name, () => {
      const events = planDrainEvents(before, after);
      assert.deepEqual(
        events.map(({ reason, note }) => `${reason}: ${note}`),
        want,
      );
    });
  }
});
