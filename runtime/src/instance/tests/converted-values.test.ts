/** Tests crud calls with values that the storage must convert: they keep their order, and `top` counts them once. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/connect.ts';
import type { BusiestKeys } from '../../contract/admin/support.ts';
import { encodeWith } from '../../net/core/msgpack/encode.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import { defineRole, defineSpace, mutation } from '../../roles/api/index.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

const uuid = (n: number): string => `0000abcd-0000-4000-8000-${String(n).padStart(12, '0')}`;
const typed = (text: string) => new EncodedValue(encodeWith((out) => out.uuid(text)));
const signed = (n: number) => new EncodedValue(Uint8Array.of(0xd3, 0, 0, 0, 0, 0, 0, 0, n));
function double(n: number) {
  const bytes = Buffer.alloc(9, 0xcb);
  bytes.writeDoubleBE(n, 1);
  return new EncodedValue(bytes);
}

function declare(name: string, id: 'uuid' | 'string' | 'unsigned') {
  const fields = { id, owner: 'uuid', n: 'unsigned', text: 'string' } as const;
  return defineSpace({ name, fields, primaryKey: ['id'], shardingKey: ['id'] });
}
const spaces = {
  by_uuid: declare('by_uuid', 'uuid'),
  by_name: declare('by_name', 'string'),
  by_number: declare('by_number', 'unsigned'),
};
type Name = keyof typeof spaces;
const first = { owner: uuid(0), n: 0, text: 'first' };

/** Returns the row that it has found, and overwrites it. */
const swap = mutation({
  input: z.object({ space: z.string(), id: z.union([z.string(), z.int()]) }),
  by: ({ id }) => id,
  run(tx, { space, id }) {
    const rows = tx(spaces[space as Name]);
    const found = rows.get(id) ?? null;
    rows.replace({ id, ...first });
    return found;
  },
});
const app = defineRole({
  name: 'app',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: Object.values(spaces),
  functions: { swap },
});

let one: OneInstance;
let client: Client;
let lastKey = 0;

async function crud(name: string, ...args: unknown[]) {
  const result = (await client.call(`crud.${name}`, args)) as { rows: unknown[][] } | null;
  return result?.rows ?? assert.fail(`${name} was rejected`);
}

async function callsOf(key: unknown): Promise<number[]> {
  const { keys } = (await one.request('GET', '/admin/top/busiest?limit=100')).body as BusiestKeys;
  const text = JSON.stringify(key);
  return keys.filter((each) => each.key.toLowerCase() === text).map(({ calls }) => calls);
}

/** Each entry has a space, the nth key as it is stored, and that key as a caller sends it. */
const keys: Record<string, [Name, (n: number) => string | number, (n: number) => unknown]> = {
  'a UUID as text': ['by_uuid', uuid, uuid],
  'a UUID in upper case': ['by_uuid', uuid, (n) => uuid(n).toUpperCase()],
  'a string': ['by_name', String, String],
  'a UUID for a string': ['by_name', uuid, (n) => typed(uuid(n))],
  'a signed integer': ['by_number', Number, signed],
  'a double': ['by_number', Number, double],
};

describe('crud calls with values that need a conversion', { timeout: 120_000 }, () => {
  before(async () => {
    one = await OneInstance.start([app], ['app']);
    client = await connect({ addresses: `127.0.0.1:${one.port}`, password: COOKIE });
    // A router sends plain requests only for a space that it has used before.
    for (const [space, stored] of Object.values(keys))
      for (let round = 0; round < 3; round++) {
        await client.role<typeof app>('app').swap({ space, id: stored(0) });
        await crud('get', space, [stored(0)]);
      }
  });

  after(async () => {
    await client.close();
    await one[Symbol.asyncDispose]();
  });

  for (const [what, [space, stored, sent]] of Object.entries(keys))
    for (const options of [[], [{ timeout: 30 }]])
      it(`are not overtaken if the key is ${what}${options.length > 0 ? ', with options' : ''}`, async () => {
        lastKey += 1;
        const [id, key] = [stored(lastKey), sent(lastKey)];
        const row = { id: key, owner: uuid(7).toUpperCase(), n: double(3), text: typed(uuid(8)) };
        const written = { id, owner: uuid(7), n: 3, text: uuid(8) };
        const changes = [
          ['=', 'owner', uuid(7)],
          ['+', 'n', double(2)],
          ['|', 'n', signed(1)],
          [':', 'text', double(2), 3, 'a'],
        ];
        const changed = { ...written, text: 'fat' };
        const steps: [string, unknown[], object | null][] = [
          ['insert_object', [row], written],
          ['replace_object', [row], written],
          ['update', [[key], changes], changed],
          ['upsert_object', [row, changes], changed],
          ['get', [[key]], { id, ...first }],
          ['delete', [[key]], null],
        ];
        for (const [name, args, expected] of steps) {
          const [rows, found] = await Promise.all([
            crud(name, space, ...args, ...options),
            client.role<typeof app>('app').swap({ space, id }),
          ]);
          assert.deepEqual(found && { ...found }, expected, name);
          const returned =
            name === 'upsert_object' ? [] : [Object.values(expected ?? { id, ...first })];
          assert.deepEqual(
            rows.map((values) => values.slice(1)),
            returned,
            name,
          );
        }
        const [read] = await Promise.all([
          crud('get', space, [key], ...options),
          crud('delete', space, [id]),
        ]);
        assert.equal(read.length, 1);
        assert.deepEqual(await callsOf(id), [2 * steps.length + 2]);
      });

  it('change nothing if they fail, and are counted once', async () => {
    const row = { id: 'ada', ...first };
    await crud('insert_object', 'by_name', row);
    const toUuid = ['=', 'owner', uuid(1)];
    const wrong: [string, ...unknown[]][] = [
      ['insert_object', row],
      ['replace_object', { ...row, owner: 'nobody' }],
      ['update', 'ada', [toUuid, ['-', 'n', 1]]],
      ['update', 'ada', [toUuid, ['=', 'id', 'eve']]],
    ];
    for (const [name, ...args] of wrong)
      await assert.rejects(crud(name, 'by_name', ...args), /was rejected/);
    assert.deepEqual((await crud('get', 'by_name', 'ada'))[0]?.slice(1), Object.values(row));
    assert.deepEqual(await callsOf('ada'), [wrong.length + 2]);
  });
});
