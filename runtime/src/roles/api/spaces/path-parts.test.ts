import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { partName } from '../../../storage/core/spaces/index-paths.ts';
import { completeDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { defineSpace } from './define-space.ts';
import type { ConditionOf, IndexKeyOf } from './row-types.ts';

type Same<A, B> = [A] extends [B] ? ([B] extends [A] ? true : false) : false;

const address = z.object({ city: z.string(), geo: z.object({ zip: z.int() }).optional() });
const item = z.object({ sku: z.enum(['a', 'b']), 'per kg': z.number().nullable() });
const base = {
  name: 'orders',
  fields: {
    id: 'unsigned',
    address: { type: 'map', schema: address },
    tags: { type: 'array', of: 'string', isNullable: true },
    items: { type: 'array', of: item },
    extra: 'map',
    'a.b': 'string',
  },
  primaryKey: ['id'],
  shardingKey: ['id'],
} as const;

const orders = defineSpace({
  ...base,
  indexes: {
    city: ['address.city', 'id'],
    zip: [{ field: 'address.geo.zip', excludeNull: true }],
    tag: [{ field: 'tags[*]', collation: 'unicode_ci' }],
    line: ['items[*].sku', 'items[*]["per kg"]'],
    first: ['items[1].sku'],
    owner: [{ field: 'extra', path: 'owner', type: 'uuid' }],
    dotted: ['a.b'],
  },
});

describe('paths in defineSpace', () => {
  it('take their types from the declaration', () => {
    const { format, indexes } = completeDefinition(orders);
    const parts = indexes.slice(2).flatMap((index) => index.parts);
    assert.deepEqual(
      parts.map((part) => `${partName(format, part)} ${part.type}${part.isNullable ? '?' : ''}`),
      [
        'address.city string',
        'id unsigned',
        'address.geo.zip number?',
        'tags[*] string',
        'items[*].sku string',
        'items[*]["per kg"] number?',
        'items[1].sku string?',
        'extra.owner uuid',
        'a.b string',
      ],
    );
    type Key<Name extends (typeof orders)['indexes'][number]['name']> = IndexKeyOf<
      typeof orders,
      Name
    >;
    true satisfies Same<Key<'city'>, readonly [string, number]>;
    true satisfies Same<Key<'zip'>, number | null | readonly [number | null]>;
    true satisfies Same<Key<'tag'>, string | readonly [string]>;
    true satisfies Same<Key<'line'>, readonly ['a' | 'b', number | null]>;
    true satisfies Same<Key<'first'>, 'a' | 'b' | null | readonly ['a' | 'b' | null]>;
    true satisfies Same<Key<'owner'>, string | readonly [string]>;
    true satisfies Same<Key<'dotted'>, string | readonly [string]>;
    ['=', 'tag', 'new'] satisfies ConditionOf<typeof orders>;
    // @ts-expect-error A tag is a string.
    ['=', 'tag', 1] satisfies ConditionOf<typeof orders>;
  });

  it('work on a renamed field', () => {
    const fields = {
      id: 'unsigned',
      home: { type: 'map', schema: address, storedAs: 'address' },
    } as const;
    const renamed = defineSpace({ ...base, fields, indexes: { city: ['home.city'] } });
    const { format, indexes } = completeDefinition(renamed);
    assert.equal(partName(format, indexes[2]!.parts[0]!), 'address.city');
  });

  it('fail in the compiler and at run time if they lead to no scalar', () => {
    const typed = { field: 'address', path: 'cty', type: 'string' } as const;
    const mistakes: readonly (readonly [RegExp, () => unknown])[] = [
      [
        /indexes\.i: "address.cty" .* did you mean "city"/,
        // @ts-expect-error The key is misspelled.
        () => defineSpace({ ...base, indexes: { i: ['address.cty'] } }),
      ],
      // @ts-expect-error The key is misspelled, although its type is given.
      [/no key "cty"/, () => defineSpace({ ...base, indexes: { i: [typed] } })],
      // @ts-expect-error The value is a map.
      [/is a map/, () => defineSpace({ ...base, indexes: { i: ['items[*]'] } })],
      // @ts-expect-error The field is not an array.
      [/no such array item/, () => defineSpace({ ...base, indexes: { i: ['address[*]'] } })],
      // @ts-expect-error The map has no schema.
      [/field, path, type/, () => defineSpace({ ...base, indexes: { i: ['extra.owner'] } })],
      // @ts-expect-error A primary key has no paths.
      [/cannot have a path/, () => defineSpace({ ...base, primaryKey: ['id', 'address.city'] })],
    ];
    for (const [message, define] of mistakes) assert.throws(define, message);
  });
});
