import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { SpaceDefinition } from '../../roles/api/role-context.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import { tuplesOf } from '../../test-doubles/storages/crud-tuples.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import type { CrudRouter } from './crud-router.ts';

const format = [
  { name: 'id', type: 'unsigned' },
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'email', type: 'string', isNullable: true },
] as const;

const people: SpaceDefinition = {
  name: 'people',
  format,
  indexes: [
    { name: 'pk', parts: ['id'] },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
    { name: 'by_email', parts: [{ field: 'email', excludeNull: true }], unique: false },
  ],
};

const sessions: SpaceDefinition = {
  name: 'sessions',
  format,
  indexes: [
    { name: 'pk', parts: ['id'], type: 'hash' },
    { name: 'bucket_id', parts: ['bucket_id'], unique: false },
  ],
};

/** Starts storages with nine rows in each of two spaces. Every third row has nil as its email address. */
async function start(): Promise<CrudRouter> {
  const { crud } = await ShardedStorages.start([people, sessions]);
  for (const name of ['people', 'sessions']) {
    for (let id = 1; id <= 9; id++) {
      const email = id % 3 === 0 ? null : `${id % 3}@b`;
      await crud.rows.put('insert', name, [id, null, email], {});
    }
  }
  return crud;
}

describe('a count', () => {
  const cases: readonly (readonly [string, string, unknown, number])[] = [
    ['includes all rows', 'people', null, 9],
    ['includes only the rows in an index', 'people', [['>=', 'by_email']], 6],
    [
      'includes only the rows in an index while it scans another',
      'people',
      [
        ['>', 'id', 0],
        ['<', 'by_email', 'z'],
      ],
      6,
    ],
    [
      'includes all rows in an index while it scans another',
      'people',
      [
        ['>', 'id', 0],
        ['>=', 'by_email'],
      ],
      6,
    ],
    ['includes all rows when they are ordered by a field', 'people', [['>=', 'email']], 9],
    ['includes all rows of a space whose primary index is a hash', 'sessions', null, 9],
    ['includes the one row that a hash index finds', 'sessions', [['=', 'pk', 5]], 1],
    ['is zero for a key that a hash index cannot hold', 'sessions', [['=', 'pk', -1]], 0],
    [
      'includes the matching rows of a space with a hash index',
      'sessions',
      [['=', 'email', '1@b']],
      3,
    ],
  ];
  for (const [name, space, given, wanted] of cases) {
    it(`${name}, and equals the number of selected rows`, async () => {
      const crud = await start();
      const conditions = parseConditions(given);
      const rows = tuplesOf(await crud.selects.select(space, conditions, { batchSize: 2 }));
      assert.equal(new Set(rows.map(([id]) => id)).size, wanted);
      assert.equal(await crud.whole.count(space, conditions, {}), wanted);
    });
  }

  it('of a space with a hash index is matched by paging through it', async () => {
    const crud = await start();
    const seen: unknown[] = [];
    let after: readonly unknown[] | undefined;
    for (let page = 0; page < 3; page++) {
      const options = { first: 3, ...(after === undefined ? {} : { after }) };
      const rows = tuplesOf(await crud.selects.select('sessions', [], options));
      seen.push(...rows.map(([id]) => id));
      after = rows.at(-1);
    }
    assert.equal(new Set(seen).size, 9);
  });

  it('fails with a clear error when its time runs out', async () => {
    const crud = await start();
    // No index can count the rows that pass this filter.
    const conditions = parseConditions([['!=', 'id', 0]]);
    for (let id = 10; id <= 3000; id++)
      await crud.rows.put('insert', 'people', [id, null, null], {});
    assert.equal(await crud.whole.count('people', conditions, {}), 3000);
    // The scan pauses for a timer after every row, so it cannot finish in time. A busy machine still begins it in time.
    const options = { timeoutMs: 500, yieldEvery: 1 };
    await assert.rejects(crud.whole.count('people', conditions, options), {
      code: 'REQUEST_INVALID',
      field: 'timeout',
    });
  });
});
