import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { decimal } from '../../../net/core/values/decimal.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../../sharding/core/sharding-functions.ts';
import { parseConditions } from '../../../storage/core/conditions.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { ReferenceEngine } from '../../../test-doubles/reference-engine/reference-engine.ts';
import { explainPlan } from './explain-plan.ts';
import { planSelect, type SelectQuery } from './plan-select.ts';

const BUCKET_COUNT = 3000;

function define(): SpaceDefinition {
  const transaction = new ReferenceEngine().begin();
  transaction.createSpace('people', {
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'bucket_id', type: 'unsigned' },
      { name: 'name', type: 'string' },
      { name: 'surname', type: 'string' },
      { name: 'age', type: 'unsigned' },
      { name: 'born', type: 'datetime', isNullable: true },
      { name: 'tags', type: 'array', isNullable: true },
      { name: 'email', type: 'string', isNullable: true },
      { name: 'city', type: 'string', isNullable: true, collation: 'unicode_ci' },
      { name: 'badge', type: 'string' },
      { name: 'nick', type: 'string', isNullable: true },
      { name: 'more', type: 'map', isNullable: true },
      { name: 'number', type: 'unsigned' },
    ],
  });
  transaction.createIndex('people', { name: 'pk', parts: ['id'] });
  transaction.createIndex('people', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
  transaction.createIndex('people', { name: 'code', parts: ['id', 'age'], type: 'hash' });
  transaction.createIndex('people', { name: 'by_badge', parts: ['badge'], type: 'hash' });
  transaction.createIndex('people', { name: 'by_number', parts: ['number'], type: 'hash' });
  transaction.createIndex('people', { name: 'who', parts: ['name', 'surname'], unique: false });
  transaction.createIndex('people', {
    name: 'mail',
    parts: [{ field: 'email', excludeNull: true }],
  });
  transaction.createIndex('people', {
    name: 'place',
    parts: [{ field: 'city', collation: 'binary' }],
    unique: false,
  });
  transaction.createIndex('people', {
    name: 'by_nick',
    parts: [{ field: 'nick', collation: 'unicode_ci' }],
    unique: false,
  });
  return transaction.space('people') as SpaceDefinition;
}

const definition = define();

interface Query extends Omit<SelectQuery, 'conditions'> {
  readonly conditions?: unknown;
  readonly shardingKey?: readonly string[];
}

function plan({ conditions, shardingKey, ...query }: Query): ReturnType<typeof planSelect> {
  const sharding = { key: shardingKey ?? ['id'], func: DEFAULT_SHARDING_FUNCTION };
  const space = { definition, sharding };
  return planSelect(space, { ...query, conditions: parseConditions(conditions) }, BUCKET_COUNT);
}

/** Returns the index and iterator, the key, the filters and the bucket of the plan. */
function told(query: Query): readonly unknown[] {
  const { index, iterator, key, filters, bucketId } = explainPlan(definition, plan(query));
  return [`${index} ${iterator}`, key, filters, bucketId];
}

describe('planSelect', () => {
  const cases: readonly (readonly [string, Query, readonly unknown[]])[] = [
    ['scans the primary index if there are no conditions', {}, ['pk GE', [], [], null]],
    [
      'uses the index that the first condition names',
      {
        conditions: [
          ['<', 'who', ['Ann', 'B']],
          ['>', 'id', 5],
        ],
      },
      ['who LT', ['Ann', 'B'], [['>', ['id'], [5]]], null],
    ],
    [
      'uses an index that starts with the named field',
      {
        conditions: [
          ['>=', 'age', 5],
          ['=', 'name', 'Ann'],
        ],
      },
      ['who EQ', ['Ann'], [['>=', ['age'], [5]]], null],
    ],
    [
      'treats a list of values for a field as a key of the index that starts with it',
      { conditions: [['=', 'name', ['Ann', 'B']]] },
      ['who EQ', ['Ann', 'B'], [], null],
    ],
    [
      'looks up a full key in a hash index, and derives the bucket from it',
      {
        conditions: [
          ['=', 'code', [1, 5]],
          ['<', 'name', 'B'],
        ],
      },
      ['code EQ', [1, 5], [['<', ['name'], ['B']]], 477],
    ],
    [
      'looks up a field in a hash index on that field alone',
      { conditions: [['=', 'badge', 'B']] },
      ['by_badge EQ', ['B'], [], null],
    ],
    [
      'uses no hash index for a value that is not a valid key',
      { conditions: [['=', 'number', -1]] },
      ['pk GE', [], [['=', ['number'], [-1]]], null],
    ],
    [
      'uses no hash index for a partial key or a backward read',
      {
        conditions: [
          ['=', 'code', 1],
          ['=', 'badge', 'B'],
        ],
        first: -1,
        after: [9],
      },
      [
        'bucket_id REQ',
        [477],
        [
          ['=', ['id'], [1]],
          ['=', ['badge'], ['B']],
        ],
        477,
      ],
    ],
    [
      'queries one replica set if the sharding key is given',
      {
        conditions: [
          ['>', 'name', 'A'],
          ['=', 'id', 1],
        ],
      },
      ['who GT', ['A'], [['=', ['id'], [1]]], 477],
    ],
    [
      'queries all replica sets if the primary key is not the sharding key',
      { conditions: [['=', 'id', 1]], shardingKey: ['surname'] },
      ['pk EQ', [1], [], null],
    ],
    [
      'scans one bucket if no condition has an index',
      { conditions: [['=', 'surname', 'B']], shardingKey: ['surname'] },
      ['bucket_id EQ', [2430], [['=', ['surname'], ['B']]], 2430],
    ],
    [
      'honours a bucket whatever the conditions say',
      { conditions: [['=', 'id', 1]], bucketId: 7 },
      ['pk EQ', [1], [['=', ['bucket_id'], [7]]], 7],
    ],
    [
      'does not treat a fraction as a bucket id',
      { conditions: [['=', 'bucket_id', 1.5]] },
      ['bucket_id GE', [], [['=', ['bucket_id'], [1.5]]], null],
    ],
    [
      'honours a bucket together with a range of buckets',
      { conditions: [['>=', 'bucket_id', 3]], bucketId: 7 },
      ['bucket_id EQ', [7], [['>=', ['bucket_id'], [3]]], 7],
    ],
    [
      'joins equalities on the leading parts of the index',
      {
        conditions: [
          ['=', 'surname', 'B'],
          ['=', 'name', 'Ann'],
        ],
      },
      ['who EQ', ['Ann', 'B'], [], null],
    ],
    [
      'starts and ends at the bounds of the part after an equality',
      {
        conditions: [
          ['=', 'name', 'Ann'],
          ['<', 'surname', 'M'],
          ['>', 'surname', 'B'],
        ],
      },
      [
        'who GT',
        ['Ann', 'B'],
        [
          ['=', ['name'], ['Ann']],
          ['<', ['name', 'surname'], ['Ann', 'M']],
        ],
        null,
      ],
    ],
    [
      'starts at the tighter of two bounds',
      {
        conditions: [
          ['>', 'id', 5],
          ['>=', 'id', 90],
        ],
      },
      ['pk GE', [90], [['>', ['id'], [5]]], null],
    ],
    [
      'uses an index that excludes nil if nil cannot match',
      { conditions: [['=', 'email', 'a@b']] },
      ['mail EQ', ['a@b'], [], null],
    ],
    [
      'avoids an index that excludes nil if nil can match',
      { conditions: [['<', 'email', 'a@b']] },
      ['pk GE', [], [['<', ['email'], ['a@b']]], null],
    ],
    [
      'avoids an index whose collation differs from that of its field',
      { conditions: [['=', 'city', 'Ulm']] },
      ['pk GE', [], [['=', ['city'], ['Ulm']]], null],
    ],
    [
      'gives a field without a collation that of the index that starts with it',
      { conditions: [['=', 'nick', 'Ann']] },
      ['by_nick EQ', ['Ann'], [], null],
    ],
    [
      'accepts a field position instead of a name, but uses no index for it',
      { conditions: [['=', '[3]', 'Ann']] },
      ['pk GE', [], [['=', ['name'], ['Ann']]], null],
    ],
    [
      'filters by nested values, which do not determine a bucket',
      { conditions: [['=', 'more.id[2]', 5]], shardingKey: ['more'] },
      ['pk GE', [], [['=', ['more["id"][2]'], [5]]], null],
    ],
    [
      'queries all replica sets for a case-insensitive sharding key',
      { conditions: [['=', 'city', 'Ulm']], shardingKey: ['city'] },
      ['pk GE', [], [['=', ['city'], ['Ulm']]], null],
    ],
    ...(
      [
        ['>', 2.5, 'GT', 2],
        ['<=', 2.5, 'LE', 2],
        ['>=', 2.5, 'GE', 3],
        ['<', 2.5, 'LT', 3],
        ['>', decimal('2.50'), 'GT', 2],
        ['<', decimal('2.50'), 'LT', 3],
        ['=', decimal('2.0'), 'EQ', 2],
        ['>=', -0.5, 'GE', 0],
      ] as const
    ).map(([operator, value, iterator, key]): readonly [string, Query, readonly unknown[]] => [
      `begins at the integer that means the same: ${operator} ${String(value)}`,
      { conditions: [[operator, 'bucket_id', value]], forceMapCall: true },
      [`bucket_id ${iterator}`, [key], [], null],
    ]),
    [
      'keeps the order of an index if the value is not a valid key',
      { conditions: [['<', 'id', decimal('1e30')]] },
      ['pk LE', [], [['<', ['id'], [decimal('1e30')]]], null],
    ],
    [
      'does not round a part of a key',
      { conditions: [['>', 'code', [2.5, 1]]] },
      ['pk GE', [], [['>', ['id', 'age'], [2.5, 1]]], null],
    ],
    [
      'compares a non-nullable field with nil by a filter',
      { conditions: [['>', 'id', null]] },
      ['pk GE', [], [['>', ['id'], [null]]], null],
    ],
    [
      'does not look up a key that the index cannot hold',
      { conditions: [['=', 'id', -1]], first: -2, after: [9], shardingKey: ['surname'] },
      ['pk LE', [], [['=', ['id'], [-1]]], null],
    ],
    [
      'queries all replica sets on request',
      { conditions: [['=', 'id', 1]], bucketId: 7, forceMapCall: true },
      ['pk EQ', [1], [], null],
    ],
    [
      'parses strings as datetimes',
      { conditions: [['>', 'born', '2000-01-01']] },
      ['pk GE', [], [['>', ['born'], [DateTime.of(946_684_800)]]], null],
    ],
    [
      'reads backwards from a row to the start of the range',
      { conditions: [['>=', 'id', 5]], first: -2, after: [9] },
      ['pk LE', [], [['>=', ['id'], [5]]], null],
    ],
    [
      'reads an equality backwards',
      { conditions: [['=', 'name', 'A']], first: -2, after: [9, 1, 'A', 'B'] },
      ['who REQ', ['A'], [], null],
    ],
  ];
  for (const [name, query, wanted] of cases) {
    it(name, () => assert.deepEqual(told(query), wanted));
  }

  it('exempts an equality from the limit on scanned rows when a bound narrows it further', () => {
    assert.ok(
      plan({
        conditions: [
          ['=', 'name', 'Ann'],
          ['>', 'surname', 'B'],
        ],
      }).isNarrow,
    );
  });

  it('appends the fields that the next page needs to the requested ones', () => {
    const { fields } = plan({ conditions: [['=', 'who', 'A']], fields: ['age', 'surname'] });
    assert.deepEqual(fields, [4, 3, 2, 0]);
  });

  const refused: readonly (readonly [string, Query, string])[] = [
    ['an unknown field or index', { conditions: [['=', 'x', 1]] }, 'conditions[0]'],
    ['a position beyond the format', { conditions: [['=', '[99]', 1]] }, 'conditions[0]'],
    ['a path into an unknown field', { conditions: [['=', 'x.a', 1]] }, 'conditions[0]'],
    ['more values than parts', { conditions: [['=', 'who', ['a', 'b', 'c']]] }, 'conditions[0]'],
    ['a value of another type', { conditions: [['=', 'age', 'old']] }, 'conditions[0]'],
    [
      'a string that is not a datetime',
      { conditions: [['>=', 'born', '01/02/2024']] },
      'conditions[0]',
    ],
    ['a field whose type has no order', { conditions: [['=', 'tags', 1]] }, 'conditions[0]'],
    ['a negative first without after', { first: -1 }, 'first'],
    ['an after that is not a valid row', { after: ['x'] }, 'after'],
    ['an unknown name in fields', { fields: ['id', 'x'] }, 'fields[1]'],
    ['an invalid bucket id', { bucketId: 0 }, 'bucket_id'],
  ];
  for (const [name, query, field] of refused) {
    it(`rejects ${name}`, () => {
      assert.throws(() => plan(query), { code: 'REQUEST_INVALID', field });
    });
  }
});
