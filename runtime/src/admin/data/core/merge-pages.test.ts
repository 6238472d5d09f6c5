import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { mergePages, splitRows } from './merge-pages.ts';
import { commonDefinition, planScan } from './plan-scan.ts';

const id = { type: 'unsigned', isNullable: false } as const;
const primary = { id: 0, name: 'primary', unique: true, parts: [{ ...id, field: 0 }] };
const space: SpaceDefinition = {
  ...{ id: 512, name: 'post' },
  format: [{ ...id, name: 'id' }],
  indexes: [primary],
};

/** Each page is its ids, and the id at which its scan stopped. */
function merge(limit: number, ...pages: (readonly [readonly number[], number?])[]): unknown {
  const scanned = pages.map(([ids, stop]) => ({
    rows: Buffer.concat(ids.map((one) => encode([one]))),
    next: stop === undefined ? null : encode([stop]),
  }));
  const { rows, next } = mergePages(planScan(space, []), scanned, limit);
  return [splitRows(rows).flatMap(({ start }) => decode(rows, start)), next && decode(next)];
}

describe('a page from several replica sets', () => {
  it('ends at its limit, and has a next one only if rows are left', () => {
    assert.deepEqual(merge(3, [[1, 4]], [[2, 3]]), [[1, 2, 3], [3]]);
    assert.deepEqual(merge(4, [[1, 4]], [[2, 3]]), [[1, 2, 3, 4], null]);
  });

  it('ends where the slowest scan has stopped', () => {
    assert.deepEqual(merge(9, [[1, 8]], [[2], 5], [[], 7]), [[1, 2], [5]]);
    assert.deepEqual(merge(9, [[8]], [[], 5]), [[], [5]]);
  });

  it('keeps the rows with one key together', () => {
    assert.deepEqual(merge(2, [[1, 2, 3]], [[2]]), [[1, 2, 2], [2]]);
  });

  it('uses the widest format and the common indexes, and leaves out a schema that does not fit', () => {
    const format = [...space.format, { ...id, name: 'score', isNullable: true }];
    const score = { ...primary, id: 1, name: 'score', parts: [{ ...id, field: 1 }] };
    const other = { ...space, format: [{ ...id, name: 'id', type: 'string' } as const] };
    const common = commonDefinition([
      space,
      other,
      { ...space, format, indexes: [primary, score] },
    ]);
    assert.deepEqual(common, { definition: { ...space, format }, unfit: [1] });
  });
});
