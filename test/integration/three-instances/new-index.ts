import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { eventually } from '../../support/wait-until.ts';

export function describeNewIndex(started: () => ReplicaSet): void {
  describe('a new index of a disk space', () => {
    it('has every row on every member', async () => {
      const set = started();
      // The lease of this replica set is short, so the leader may change on a busy machine.
      await eventually('the index is added', async () => {
        const leader = await set.settled();
        const { status, body } = await leader.request('POST', '/admin/functions/addIndex', {
          args: {},
        });
        assert.equal(status, 200, JSON.stringify(body));
      });
      await set.settled();
      const expected = Array.from({ length: 2000 }, (_, at) => [1999 - at, at + 1]);
      for (const member of set.instances)
        assert.deepEqual(await set.rowsAt(member, 'ranked', 1), expected);
    });
  });
}
