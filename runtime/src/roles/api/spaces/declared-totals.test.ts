/** Tests the declaration of totals. A line under `@ts-expect-error` must fail to compile for the stated reason. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import type { DateTime } from '../../../net/core/values/datetime.ts';
import type { Decimal } from '../../../net/core/values/decimal.ts';
import { checkDefinitions } from '../../check-definitions.ts';
import { defineRole, type RoleDefinition } from '../define-role.ts';
import { stream } from '../define-stream.ts';
import type { RoleContext } from '../role-context.ts';
import type { ReadTransaction, Transaction } from '../transaction.ts';
import { defineSpace } from './define-space.ts';
import type { IndexNameOf, KeyOf, RowOf } from './row-types.ts';

const base = {
  name: 'event',
  fields: {
    customer: 'string',
    id: 'unsigned',
    meter: { type: 'string', schema: z.enum(['api', 'disk']), default: 'api' },
    region: { type: 'string', isNullable: true },
    at: 'datetime',
    quantity: { type: 'unsigned', isNullable: true, storedAs: 'units' },
    bytes: { type: 'unsigned', isBigint: true },
    amount: 'decimal',
    ratio: 'double',
    count: 'unsigned',
    legacy: { type: 'unsigned', default: 0, isRetired: true },
  },
  primaryKey: ['customer', 'id'],
  shardingKey: ['customer'],
} as const;

const events = defineSpace({
  ...base,
  totals: {
    monthly: {
      by: ['customer', 'meter', { field: 'at', per: 'month' }],
      sum: ['quantity', 'bytes', 'amount'],
      indexes: { top: ['at', 'amount'], quantity: ['quantity', 'count'] },
    },
    regions: { by: ['customer', 'region'] },
  },
});
const { monthly, regions } = events.totals;

type Same<A, B> = [A] extends [B] ? ([B] extends [A] ? true : false) : false;

describe('a declared total', () => {
  it('has typed rows, keys and indexes, and no writes', () => {
    type Group = { customer: string; meter: 'api' | 'disk'; at: DateTime; count: number };
    type Sums = { quantity: number; bytes: number | bigint; amount: Decimal };
    true satisfies Same<RowOf<typeof monthly>, Group & Sums>;
    true satisfies Same<
      RowOf<typeof regions>,
      { customer: string; region: string | null; count: number }
    >;
    true satisfies Same<KeyOf<typeof regions>, readonly [string, string | null]>;
    true satisfies Same<IndexNameOf<typeof monthly>, 'primary' | 'top' | 'quantity'>;
    const use = (tx: Transaction, { crud }: RoleContext, at: DateTime): unknown[] => [
      tx satisfies ReadTransaction,
      tx(monthly).select([['=', 'meter', 'api']], { index: 'top' })[0]?.amount satisfies
        | Decimal
        | undefined,
      crud.space(monthly).count([['>', 'top', [at]]]),
      // @ts-expect-error A total has only the fields of its groups and sums.
      tx(monthly).select([['=', 'id', 1]]),
      // @ts-expect-error A total cannot be written.
      tx(regions).delete satisfies unknown,
      // @ts-expect-error Nor through crud.
      crud.space(regions).truncate satisfies unknown,
      // @ts-expect-error There is no such total.
      events.totals.daily satisfies unknown,
    ];
    assert.equal(typeof use, 'function');
    assert.deepEqual(regions.validator.parse({ customer: 'a', count: 1 }), {
      customer: 'a',
      count: 1,
    });
  });

  it('is stored with the stored names of its fields', () => {
    assert.equal(monthly.name, 'event.monthly');
    assert.deepEqual(monthly.stored.options.sum, ['units', 'bytes', 'amount']);
    assert.deepEqual(monthly.stored.options.indexes?.[1], {
      name: 'units',
      unique: false,
      parts: ['units', 'count'],
    });
    assert.equal('totals' in defineSpace(base), false);
  });

  it("finds the start of a time's period, in its zone and in its field's type", () => {
    const newYear = Date.parse('2026-12-31T23:30:00Z');
    assert.equal(monthly.startOf('at', newYear).toString(), '2026-12-01T00:00:00Z');
    const by = ['customer', { field: 'id', per: 'month', zone: 'Europe/Berlin' }] as const;
    const { berlin } = defineSpace({ ...base, totals: { berlin: { by } } }).totals;
    assert.equal(berlin.startOf('id', new Date(newYear)), Date.parse('2026-12-31T23:00:00Z'));
    assert.throws(() => berlin.startOf('customer', newYear), /no "per" for a field "customer"/);
    assert.throws(() => berlin.startOf('id', Number.NaN), /needs a Date/);
  });

  it('does not compile with a mistake that the types can show', () => {
    const by = ['customer'] as const;
    // @ts-expect-error Doubles cannot be summed.
    assert.throws(() => defineSpace({ ...base, totals: { t: { by, sum: ['ratio'] } } }));
    // @ts-expect-error The total lacks this field.
    assert.throws(() => defineSpace({ ...base, totals: { t: { by, indexes: { i: ['id'] } } } }));
    // @ts-expect-error There is no such option.
    assert.throws(() => defineSpace({ ...base, totals: { t: { by, max: ['id'] } } }));
  });

  const by = ['customer'];
  const mistakes: readonly (readonly [total: unknown, message: RegExp])[] = [
    [{}, /totals\.t\.by: It must be a list/],
    [{ by: 'customer' }, /totals\.t\.by: It must be a list/],
    [{ by: ['meter', 'customer'] }, /totals\.t\.by: It must start with "customer"/],
    [{ by: [...by, 'metre'] }, /totals\.t\.by: There is no field "metre".*"meter"/],
    [{ by: [...by, 'bucket_id'] }, /no field "bucket_id"/],
    [{ by: [...by, { field: 'at' }] }, /by\[1\]\.per: "per" must be one of/],
    [{ by: [...by, { field: 'at', per: 'week' }] }, /hour, day, month, year, not "week"/],
    [{ by: [...by, { field: 'at', per: 'day', timeZone: 'UTC' }] }, /no option "timeZone".*"zone"/],
    [
      { by: [...by, { field: 'at', per: 'day', zone: 'Berlin' }] },
      /zone: "Berlin" is not a time zone/,
    ],
    [{ by: [...by, { field: 'meter', per: 'day' }] }, /"meter" is of type string/],
    [{ by, sum: ['ratio'] }, /"ratio" is of type double.*drift/],
    [{ by, sum: ['units'] }, /totals\.t\.sum: There is no field "units"/],
    [{ by, sum: ['count'] }, /two fields named "count"/],
    [{ by: [...by, 'quantity'], sum: ['quantity'] }, /two fields named "quantity"/],
    [{ by, sum: ['legacy'] }, /"legacy" is retired/],
    [{ by, sums: ['amount'] }, /no option "sums".*"sum"/],
    [{ by, indexes: [['count']] }, /indexes: Give the indexes by name/],
    [{ by, indexes: { top: ['amount'] } }, /indexes\.top: There is no field "amount"/],
    [{ by, indexes: { primary: ['count'] } }, /already has an index "primary"/],
    [{ by, indexes: { count: ['customer', 'count'] } }, /Give the index another name/],
    [{ by, indexes: { top: { parts: ['customer'], unique: true } } }, /not unique/],
  ];
  it('is rejected with an error that names the mistake', () => {
    for (const [t, message] of mistakes)
      assert.throws(() => defineSpace({ ...base, totals: { t } } as never), {
        name: 'TypeError',
        message,
      });
    for (const shardingKey of ['none', 'everywhere'])
      assert.throws(
        () => defineSpace({ ...base, shardingKey, totals: { t: { by } } } as never),
        /totals\.t: Only a sharded space/,
      );
    assert.throws(() => defineSpace({ ...base, totals: [{ by }] } as never), /totals by name/);
  });

  it('cannot take the place or the name of a space in a role', () => {
    const check = (parts: Partial<RoleDefinition>) => () =>
      checkDefinitions([defineRole({ name: 'r', ...parts }) as RoleDefinition]);
    assert.throws(check({ spaces: [monthly] }), /List only its space, "event"/);
    const twin = defineSpace({ ...base, name: 'event.monthly' });
    assert.throws(check({ spaces: [events, twin] }), /"event.monthly", which is taken/);
    const streams = [stream({ name: 's', spaces: [monthly] })];
    assert.throws(check({ spaces: [events], streams }), /is a total, which has no events/);
  });
});
