/** Requires that a replica set never has two writable leaders, and that a bucket never has two owners. */
import assert from 'node:assert/strict';
import type { Run } from '../run.ts';
import type { SetTruth } from './truth.ts';

export function requireSingleOwners({ settings, lifecycle }: Run, sets: readonly SetTruth[]): void {
  // The manual allows two leaders in the other modes, and a loss of writes can undo a transfer.
  if (!['stateful', 'raft'].includes(settings.mode) || lifecycle.workload.mayLoseWrites) return;
  if (lifecycle.shape.edited?.['mode'] !== undefined) return;
  const owners = new Map<number, string>();
  for (const { name, members, leader } of sets) {
    const writable = members.filter(({ storage }) => storage.isWritable).map(({ pod }) => pod);
    assert.ok(writable.length <= 1, `${writable.join(' and ')} accept writes at the same time.`);
    for (const id of leader?.storage.buckets.idsOf('active', 'pinned') ?? []) {
      assert.ok(!owners.has(id), `Bucket ${id} is active in ${owners.get(id)} and in ${name}.`);
      owners.set(id, name);
    }
  }
}
