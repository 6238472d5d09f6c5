import assert from 'node:assert/strict';
import { it } from 'node:test';
import { settledWorld } from '../../testing/snapshots.ts';
import { statusForInstances } from './status-for-instances.ts';

it('names the replica sets whose failover priority the manifest declares', () => {
  const snapshot = settledWorld().snapshot();
  assert.deepEqual(statusForInstances(snapshot, {}).prioritized, []);
  const replicaSets = snapshot.replicaSets.map((set, at) =>
    at === 0 ? { ...set, spec: { ...set.spec, failoverPriority: [0] } } : set,
  );
  assert.deepEqual(statusForInstances({ ...snapshot, replicaSets }, {}).prioritized, [
    replicaSets[0]?.metadata.name,
  ]);
});
