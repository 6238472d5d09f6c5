/**
 * What follows from the declaration of a space. Most of it are types, so this file tests by being compiled: a line under
 * `@ts-expect-error` must be refused, for the reason that it gives.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decimal } from '../../net/core/values/decimal.ts';
import { defineSpace } from './define-space.ts';
import type { SpaceDefinition } from './role-context.ts';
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

/** Does each type admit what the other does? */
type Same<A, B> = [A] extends [B] ? ([B] extends [A] ? true : false) : false;

describe('defineSpace', () => {
  it('gives what a role creates the space from', () => {
    const definition: SpaceDefinition = accounts;
    assert.deepEqual(definition.shardingKey, ['id']);
    assert.equal(accounts.indexes[2].parts[0], 'owner');
  });

  it('refuses names that are no fields', () => {
    const format = [{ name: 'id', type: 'uuid' }] as const;
    // @ts-expect-error There is no field "key".
    defineSpace({ name: 'a', format, indexes: [{ name: 'primary', parts: ['key'] }] });
    const indexes = [{ name: 'primary', parts: ['id'] }] as const;
    // @ts-expect-error There is no field "key".
    defineSpace({ name: 'a', format, indexes, shardingKey: ['key'] });
    // @ts-expect-error There is no type "guid".
    defineSpace({ name: 'a', format: [{ name: 'id', type: 'guid' }], indexes });
  });

  it('refuses what it would overlook', () => {
    const format = [{ name: 'id', type: 'uuid' }] as const;
    const indexes = [{ name: 'primary', parts: ['id'] }] as const;
    // @ts-expect-error It is "isNullable".
    defineSpace({ name: 'a', format: [{ name: 'id', type: 'uuid', is_nullable: true }], indexes });
    // @ts-expect-error It is "unique".
    defineSpace({ name: 'a', format, indexes: [{ name: 'pk', parts: ['id'], uniqe: true }] });
  });

  it('tells what is read', () => {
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

  it('tells what is written: nullable fields and the bucket may be left out', () => {
    const id = '00000000-0000-4000-8000-000000000001';
    const least: NewRowOf<Account> = { id, owner: 'jane', cents: 1n, rate: decimal('0.5') };
    const full: NewRowOf<Account> = { ...least, bucket_id: 1, note: null, tags: ['a'] };
    // @ts-expect-error "owner" is missing.
    const partial: NewRowOf<Account> = { id, cents: 1, rate: decimal('0.5') };
    // @ts-expect-error A decimal is no number: it would lose digits.
    const rough: NewRowOf<Account> = { ...least, rate: 0.5 };
    // @ts-expect-error "colour" is no field.
    const strange: NewRowOf<Account> = { ...least, colour: 'red' };
    assert.equal([full, partial, rough, strange].length, 4);
  });

  it('knows the primary key, alone or as a list', () => {
    const isText: Same<KeyOf<Account>, string | readonly [string]> = true;
    const keys: KeyOf<typeof entries>[] = [
      [1, 5],
      [null, 5],
      // @ts-expect-error A key has all its parts.
      [1],
    ];
    assert.equal(keys.length, entries.format.length);
    assert.ok(isText);
  });

  it('knows conditions: keys of indexes or their beginnings, and values of fields', () => {
    const conditions: ConditionOf<Account>[] = [
      ['=', 'owner', 'jane'],
      ['=', 'owner', ['jane', 5]],
      ['>=', 'owner', []],
      ['=', 'note', null],
      ['<', 'rate', decimal('1')],
      ['=', 'tags[1].name', 'new'],
      // @ts-expect-error A text has nothing within.
      ['=', 'owner.first', 'jane'],
      // @ts-expect-error The owner is a text.
      ['=', 'owner', 5],
      // @ts-expect-error The second part of the index is a number.
      ['=', 'owner', ['jane', 'doe']],
      // @ts-expect-error There is neither an index nor a field "age".
      ['=', 'age', 5],
      // @ts-expect-error "!=" is no operator.
      ['!=', 'owner', 'jane'],
    ];
    assert.equal(conditions.length, 11);
  });

  it('knows which changes a field takes', () => {
    const operations: OperationOf<Account>[] = [
      ['=', 'note', null],
      ['+', 'cents', 10n],
      ['-', 'rate', decimal('0.1')],
      [':', 'owner', 0, 4, 'John'],
      ['=', 'tags[1]', 'new'],
      ['+', 'tags[2].count', 1],
      // @ts-expect-error A text has nothing within.
      ['=', 'owner.first', 'John'],
      // @ts-expect-error Nothing can be added to a text.
      ['+', 'owner', 1],
      // @ts-expect-error The owner is never nil.
      ['=', 'owner', null],
      // @ts-expect-error Bits are those of integers.
      ['&', 'rate', 1],
    ];
    assert.equal(operations.length, 10);
  });
});
