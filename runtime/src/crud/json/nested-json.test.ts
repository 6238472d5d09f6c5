import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal, decimal } from '../../net/core/values/decimal.ts';
import type { Value } from '../../net/core/values/values.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { typedSpace } from '../../roles/api/spaces/typed-space.ts';
import {
  bigIntegerSchema,
  binarySchema,
  dateTimeSchema,
  decimalSchema,
} from '../../roles/api/spaces/value-schemas.ts';
import { completeDefinition } from '../../storage/core/spaces/space-definition.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import { crudContext } from '../router/crud-context.ts';
import { argumentsFromJson } from './crud-json-arguments.ts';
import { valueToJson } from './crud-json-values.ts';

const event = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('paid'), value: dateTimeSchema }),
  z.object({ kind: z.literal('noted'), value: z.string() }),
]);
const terms = z.object({
  sum: decimalSchema.optional(),
  serial: bigIntegerSchema,
  seal: binarySchema,
  fee: z.custom<Decimal>((value) => value instanceof Decimal),
  either: z.union([z.string(), dateTimeSchema]),
  rates: z.array(z.union([z.number(), decimalSchema])),
});
const invoices = defineSpace({
  name: 'invoice',
  fields: {
    id: 'unsigned',
    lines: { type: 'array', of: z.object({ at: dateTimeSchema, price: decimalSchema }) },
    agreed: { type: 'map', schema: terms, storedAs: 'terms' },
    events: { type: 'array', of: event },
    taxes: { type: 'map', of: 'decimal' },
    free: 'map',
  },
  primaryKey: ['id'],
  shardingKey: ['id'],
  indexes: {
    line: ['lines[*].at', 'lines[*].price'],
    due: [{ field: 'free', path: 'due', type: 'datetime' }],
  },
});
const definition = completeDefinition(invoices);
const slow = { timeoutMs: 60_000 };
const day = (id: number): string => `2026-03-0${id}T00:00:00Z`;
const read = (name: string, json: unknown): never =>
  argumentsFromJson(definition, { [name]: json }, invoices)[name] as never;

function invoice(id: number) {
  const [at, sum] = [DateTime.parse(day(id))!, decimal(`${id * 5}.50`)];
  const [serial, seal] = [id === 1 ? 7 : 2n ** 60n + BigInt(id), Uint8Array.of(id * 80)];
  return {
    id,
    lines: [{ at, price: sum }],
    terms: { sum, serial, seal, fee: sum, either: day(id), rates: [1.5, sum] },
    events: [
      { kind: 'paid', value: at },
      { kind: 'noted', value: day(id) },
    ],
    taxes: { vat: sum },
    free: { due: at, text: day(id) },
  };
}

async function start() {
  const storages = await ShardedStorages.start([invoices], { sets: 2, bucketCount: 10 });
  const crud = crudContext(storages.crud);
  for (const row of [1, 2, 3].map(invoice)) {
    const free = { ...row.free, ...row.terms, times: [row.free.due] };
    await crud.insert('invoice', { ...row, free }, slow);
  }
  return async (conditions: unknown, opts = {}): Promise<string> => {
    const options = { ...(read('opts', opts) as object), ...slow };
    const rows = await crud.select('invoice', read('conditions', conditions), options);
    return rows
      .map((row) => Number(row['id']))
      .sort((a, b) => a - b)
      .join('');
  };
}

describe('nested values in JSON', () => {
  it('get their indexed or declared types back in rows and update operations', () => {
    const row = invoice(2);
    const operations = [
      ['=', 'terms', row.terms],
      ['=', 3, row.lines],
      ['!', 'lines[2]', row.lines[0]!],
      ['+', 'taxes["vat"]', row.taxes.vat],
      ['=', '[7].due', row.free.due],
      ['=', 'free.text', day(1)],
    ];
    const all: Readonly<Record<string, Value>> = {
      object: row,
      tuples: [[null, ...Object.values(row)]],
      operations,
      objects_operation_data: [[row, operations]],
    };
    for (const [name, value] of Object.entries(all))
      assert.deepEqual(read(name, valueToJson(value)), value, name);
  });

  it('are compared as their stored types, with or without an index or a declaration', async () => {
    const select = await start();
    const operands = [
      ['2026-03-02T03:00:00+03:00', 'lines[*].at', 'lines[1].at', 'free["due"]', 'free.times[*]'],
      ['10.5', 'lines[*].price', 'terms.sum', 'taxes.vat', 'free.sum'],
      [String(2n ** 60n + 2n), 'terms.serial', 'free.serial'],
      ['oA==', 'terms.seal', 'free.seal'],
      [day(2), 'free.text', 'terms.either', 'events[*].value'],
    ];
    const expected = { '=': '2', '!=': '13', '<': '1', '>=': '23', in: '2' };
    for (const [text, ...paths] of operands)
      for (const path of paths)
        for (const [operator, ids] of Object.entries(expected)) {
          const condition = [operator, path, operator === 'in' ? [text] : text];
          assert.equal(await select([condition]), ids, condition.join(' '));
        }
    assert.equal(await select([['in', 'free.sum', ['15.5', 'none', '5.5', '100']]]), '13');
    assert.equal(await select([['=', 'lines[*].at', [day(2), '10.5']]]), '2');
    assert.equal(await select([['=', 'terms.serial', '7']]), '1');
    assert.equal(await select([['=', 'free.serial', '7']]), '');
    assert.equal(await select([['=', 'free.text', '2026-03-02']]), '');
    await assert.rejects(select([['<', 'terms.sum', 'much']]), { field: 'conditions[0]' });
  });

  it('continue a listing after a returned row', async () => {
    const select = await start();
    for (const index of ['due', 'line'])
      assert.equal(await select([], { index, after: valueToJson(invoice(1)) }), '23');
  });
});

describe('a string in a typed condition on a nested value', () => {
  it('is parsed if the declaration has a decimal or datetime there', async () => {
    const storages = await ShardedStorages.start([invoices], { sets: 2, bucketCount: 10 });
    const crud = crudContext(storages.crud);
    await crud.insertMany('invoice', [1, 2, 3].map(invoice), slow);
    const count = async (...condition: unknown[]) =>
      typedSpace(crud, invoices).count([condition as never], slow);
    assert.equal(await count('<', 'agreed.sum', '9'), 1);
    assert.equal(await count('in', 'taxes.vat', ['5.5', '15.50']), 2);
    assert.equal(await count('>', 'lines[1].at', day(1)), 2);
    assert.equal(await count('=', 'agreed.either', day(1)), 1);
    await assert.rejects(count('<', 'agreed.sum', 'nine'), { field: 'conditions[0]' });
  });
});
