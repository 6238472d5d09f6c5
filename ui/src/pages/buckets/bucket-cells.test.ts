import assert from 'node:assert/strict';
import { it } from 'node:test';
import { cellsOf } from './bucket-cells.ts';

it('counts every bucket in exactly one cell of the map', () => {
  for (const count of [7, 300, 301, 30_000]) {
    const cells = cellsOf(count, [
      {
        uuid: 'a',
        name: 'a',
        ranges: [
          { first: 1, last: 3 },
          { first: count, last: count },
        ],
      },
      { uuid: 'b', name: 'b', ranges: [{ first: 5, last: count - 1 }] },
    ]);
    const owned = (uuid: string): number =>
      cells.reduce((sum, { owners }) => sum + (owners.get(uuid) ?? 0), 0);
    assert.deepEqual([owned('a'), owned('b'), cells.at(-1)?.last], [4, count - 5, count]);
    assert.ok(cells.length <= 300);
  }
});
