import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { editSet, editStatus, settledWorld } from '../../testing/snapshots.ts';
import { explainReplicaSet } from './replica-set-facts.ts';

const SET = 'employees-storage-1';

describe('a replica set with a ready follower', () => {
  const settled = settledWorld().snapshot();
  const cases = [
    ['OperationError', true, 'ReplicaSetNotReady'],
    ['ConfiguringRoles', true, undefined],
    ['ConfiguringRoles', false, 'ReplicaSetStarting'],
    ['RolesConfigured', false, undefined],
  ] as const;
  for (const [state, hasServed, reason] of cases) {
    it(`is ${reason ?? 'ready'} with a leader in ${state}, ${hasServed ? 'after' : 'before'} it has served`, () => {
      const led = editStatus(settled, `${SET}-0`, (status) => ({ ...status, state }));
      const snapshot = hasServed ? led : editSet(led, SET, ({ status: _status, ...set }) => set);
      const set = snapshot.replicaSets.find(({ metadata }) => metadata.name === SET)!;
      assert.equal(explainReplicaSet(snapshot, set)?.reason, reason);
    });
  }
});
