/**
 * Tests the types that are inferred from a space's declaration. Most checks happen at compile time: a line under
 * `@ts-expect-error` must fail to compile for the stated reason.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decimal } from '../../../net/core/values/decimal.ts';
import type { SpaceDefinition } from '../role-context.ts';
import { defineSpace } from './define-space.ts';
import type { ConditionOf, KeyOf, NewRowOf, OperationOf, RowOf } from './row-types.ts';

const accounts = defineSpace({
  name: 'account',
  format: [
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'id', type: 'uuid' },
    { name: 'owner', type: 'string' },
    { name: 'cents', type: 'integer', isBigint: true },
    { name: 'rate', type: 'decimal' },
    { name: 'note', type: 'string', isNullable: true },
    { name: 'tags', type: 'any' },
  ],
  indexes: [
    { name: 'primary', parts: ['id'] },
    { name: 'bucket_id', unique: false, parts: ['bucket_id'] },
    { name: 'owner', unique: false, parts: ['owner', { field: 'cents' }] },
  ],
  shardingKey: ['id'],
});
type Account = typeof accounts;

const entries = defineSpace({
  name: 'entry',
  format: [
    { name: 'bucket_id', type: 'unsigned' },
    { name: 'number', type: 'unsigned' },
    { name: 'text', type: 'string' },
  ],
  indexes: [
    { name: 'primary', parts: ['bucket_id', 'number'] },
    { name: 'bucket_id', unique: false, parts: ['bucket_id'] },
  ],
});

/** True if the two types are assignable to each other. */
type Same<A, B> = [A] extends [B] ? ([B] extends [A] ? true : false) : false;

describe('defineSpace', () => {
  it('returns a definition that createSpace accepts', () => {
    const definition: SpaceDefinition = accounts;
    assert.deepEqual(definition.shardingKey, ['id']);
    assert.equal(accounts.indexes[2].parts[0], 'owner');
  });

  it('rejects unknown field names and types', () => {
    const format = [{ name: 'id', type: 'uuid' }] as const;
    // @ts-expect-error There is no field "key".
    defineSpace({ name: 'a', format, indexes: [{ name: 'primary', parts: ['key'] }] });
    const indexes = [{ name: 'primary', parts: ['id'] }] as const;
    // @ts-expect-error There is no field "key".
    defineSpace({ name: 'a', format, indexes, shardingKey: ['key'] });
    // @ts-expect-error There is no type "guid".
    defineSpace({ name: 'a', format: [{ name: 'id', type: 'guid' }], indexes });
  });

  it('rejects misspelled options', () => {
    const format = [{ name: 'id', type: 'uuid' }] as const;
    const indexes = [{ name: 'primary', parts: ['id'] }] as const;
    // @ts-expect-error It is "isNullable".
    defineSpace({ name: 'a', format: [{ name: 'id', type: 'uuid', is_nullable: true }], indexes });
    // @ts-expect-error It is "unique".
    defineSpace({ name: 'a', format, indexes: [{ name: 'pk', parts: ['id'], uniqe: true }] });
  });

  it('infers the type of a row that is read', () => {
    type Read = RowOf<Account>;
    const claims: [
      Same<Read['id'], string>,
      Same<Read['cents'], number | bigint>,
      Same<Read['note'], string | null>,
      Same<Read['tags'], unknown>,
      Same<Read['bucket_id'], number>,
      Same<Read['cents'], number>,
    ] = [true, true, true, true, true, false];
    assert.equal(claims.length, accounts.format.length - 1);
  });

  it('infers the type of a new row, in which nullable fields and bucket_id are optional', () => {
    const id = '00000000-0000-4000-8000-000000000001';
    const least: NewRowOf<Account> = { id, owner: 'jane', cents: 1n, rate: decimal('0.5') };
    const full: NewRowOf<Account> = { ...least, bucket_id: 1, note: null, tags: ['a'] };
    // @ts-expect-error "owner" is missing.
    const partial: NewRowOf<Account> = { id, cents: 1, rate: decimal('0.5') };
    // @ts-expect-error A decimal field does not accept a number, which could lose digits.
    const rough: NewRowOf<Account> = { ...least, rate: 0.5 };
    // @ts-expect-error There is no field "colour".
    const strange: NewRowOf<Account> = { ...least, colour: 'red' };
    assert.equal([full, partial, rough, strange].length, 4);
  });

  it('infers the primary key, as a single value or a list', () => {
    const isText: Same<KeyOf<Account>, string | readonly [string]> = true;
    const keys: KeyOf<typeof entries>[] = [
      [1, 5],
      [null, 5],
      // @ts-expect-error The key lacks its second part.
      [1],
    ];
    assert.equal(keys.length, entries.format.length);
    assert.ok(isText);
  });

  it('infers conditions on full index keys, partial index keys and field values', () => {
    const conditions: ConditionOf<Account>[] = [
      ['=', 'owner', 'jane'],
      ['=', 'owner', ['jane', 5]],
      ['>=', 'owner', []],
      ['=', 'note', null],
      ['<', 'rate', decimal('1')],
      ['=', 'tags[1].name', 'new'],
      // @ts-expect-error A string has no nested fields.
      ['=', 'owner.first', 'jane'],
      // @ts-expect-error The owner is a string.
      ['=', 'owner', 5],
      // @ts-expect-error The second part of the index is a number.
      ['=', 'owner', ['jane', 'doe']],
      // @ts-expect-error There is neither an index nor a field "age".
      ['=', 'age', 5],
      ['!=', 'owner', 'jane'],
      ['in', 'owner', ['jane', ['john']]],
      ['in', 'note', ['x', null]],
      ['in', 'tags[*]', ['new']],
      // @ts-expect-error "in" takes a list.
      ['in', 'note', 'x'],
      // @ts-expect-error The owner is a string.
      ['in', 'owner', [5]],
      // @ts-expect-error There is no operator "~".
      ['~', 'owner', 'jane'],
    ];
    assert.equal(conditions.length, 17);
  });

  it('infers the update operations that each field accepts', () => {
    const operations: OperationOf<Account>[] = [
      ['=', 'note', null],
      ['+', 'cents', 10n],
      ['-', 'rate', decimal('0.1')],
      [':', 'owner', 0, 4, 'John'],
      ['=', 'tags[1]', 'new'],
      ['+', 'tags[2].count', 1],
      // @ts-expect-error A string has no nested fields.
      ['=', 'owner.first', 'John'],
      // @ts-expect-error "+" does not apply to a string.
      ['+', 'owner', 1],
      // @ts-expect-error The owner is not nullable.
      ['=', 'owner', null],
      // @ts-expect-error Bitwise operators apply only to integers.
      ['&', 'rate', 1],
    ];
    assert.equal(operations.length, 10);
  });
});
