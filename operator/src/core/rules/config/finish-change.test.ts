import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { editStatus, settledWorld, tell } from '../../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { finishChange } from './finish-change.ts';

const settled = settledWorld().snapshot();
const COMMITTED = settled.config?.meta.changeId ?? '';

function locked(locks: Readonly<Record<string, string>>): ClusterSnapshot {
  return Object.entries(locks).reduce(
    (snapshot, [podName, changeId]) =>
      editStatus(snapshot, podName, (status) => ({ ...status, preparedChangeId: changeId })),
    settled,
  );
}

describe('finishChange', () => {
  it('does nothing while no instance holds a lock', () => {
    assert.deepEqual(finishChange(settled), []);
  });

  it('sends the commit to exactly the instances that still hold its lock', () => {
    const snapshot = locked({
      'employees-storage-1-0': COMMITTED,
      'employees-storage-2-1': COMMITTED,
      'employees-router-1-0': 'another',
    });
    assert.deepEqual(finishChange(snapshot), [
      {
        kind: 'act',
        actions: [
          {
            kind: 'finish-change',
            changeId: COMMITTED,
            addresses: ['employees-storage-1-0:8081', 'employees-storage-2-1:8081'],
          },
        ],
        reason: 'FinishingChange',
        message: `Telling employees-storage-1-0, employees-storage-2-1 that config version ${settled.config?.meta.version} is committed.`,
      },
    ]);
  });

  it('leaves the lock of an uncommitted change alone', () => {
    const want = [
      'wait ConfigLocked: Instance employees-storage-1-0 is locked by a config change that has not been decided yet.',
    ];
    const snapshot = locked({ 'employees-storage-1-0': 'another' });
    assert.deepEqual(tell(finishChange(snapshot)), want);
    assert.deepEqual(tell(finishChange({ ...snapshot, config: undefined })), want);
  });
});
