import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LABELS } from '../../api/names.ts';
import { settledWorld } from '../../testing/snapshots.ts';
import { isLeaving, ownershipOf } from './wanted-sets.ts';

const SET = 'employees-storage-1';
const settled = settledWorld().snapshot();
const storage = settled.replicaSets.find(({ metadata }) => metadata.name === SET);
assert.ok(storage !== undefined);

describe('ownershipOf', () => {
  it('recognises an object by its owner when its labels were overwritten', () => {
    const found = settled.statefulSets.find(({ metadata }) => metadata.name === SET);
    assert.ok(found !== undefined);
    const labels = { ...found.metadata.labels, [LABELS.managedBy]: 'somebody' };
    const relabelled = { ...found, metadata: { ...found.metadata, labels } };
    assert.equal(ownershipOf(relabelled, 'employees', storage.metadata.uid), 'ours');
    const orphaned = { ...relabelled, metadata: { ...relabelled.metadata, ownerReferences: [] } };
    assert.equal(ownershipOf(orphaned, 'employees', storage.metadata.uid), 'foreign');
  });
});

describe('isLeaving', () => {
  function named(name: string): typeof storage & object {
    return { ...storage!, metadata: { ...storage!.metadata, name } };
  }

  it('is true for a set beyond the count of its template', () => {
    assert.equal(isLeaving(settled, named('employees-storage-3')), true);
    assert.equal(isLeaving(settled, named(SET)), false);
  });

  it('is false for a copy that a user has made under another name', () => {
    for (const name of ['mine', 'employees-storage-copy', 'employees-storage-1-b']) {
      assert.equal(isLeaving(settled, named(name)), false, name);
    }
  });
});
