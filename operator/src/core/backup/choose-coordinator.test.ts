import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import { buildReplicaSetObject } from '../../testing/cluster-objects.ts';
import { chooseCoordinator } from './choose-coordinator.ts';

const volume = { size: '1Gi' };
const SETS = [
  { ...buildReplicaSetObject('data', { volume }), status: { leader: 'data-0', bucketCount: 9 } },
  { ...buildReplicaSetObject('gate', { volume }), status: { leader: 'gate-0' } },
  { ...buildReplicaSetObject('router', {}), status: { leader: 'router-0' } },
];

function chosen(...ready: readonly string[]): string | undefined {
  const pods = ['data-0', 'data-1', 'gate-0', 'router-0'].map((name) => ({
    metadata: { name, labels: { [LABELS.replicaSet]: name.slice(0, -2) } },
    status: { conditions: [{ type: 'Ready', status: ready.includes(name) ? 'True' : 'False' }] },
  }));
  return chooseCoordinator(pods as unknown as Pod[], SETS)?.metadata.name;
}

describe('the coordinator of a backup', () => {
  it('leads a storage only if no other instance is ready', () => {
    assert.equal(chosen('data-0', 'data-1', 'gate-0', 'router-0'), 'router-0');
    assert.equal(chosen('data-0', 'data-1', 'gate-0'), 'data-1');
    assert.equal(chosen('data-0', 'gate-0'), 'gate-0');
    assert.equal(chosen('data-0'), 'data-0');
    assert.equal(chosen(), undefined);
  });
});
