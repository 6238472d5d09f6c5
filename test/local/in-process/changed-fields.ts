/** Restarts one instance with releases that rename, add and retire fields, and uses the rows from outside. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import {
  type DeclaredSpace,
  defineMigration,
  defineRole,
  defineSpace,
  mutation,
  stream,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { COOKIE, OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { Transfers } from '../../support/clients/transfer.ts';
import { ignoring, waitUntil } from '../../support/wait-until.ts';

const base = { name: 'user', primaryKey: ['id'], shardingKey: ['id'] } as const;
const first = defineSpace({
  ...base,
  fields: { id: 'unsigned', credit: 'unsigned', legacy: 'string' },
});
const second = defineSpace({
  ...base,
  fields: {
    id: 'unsigned',
    balance: { type: 'unsigned', storedAs: 'credit' },
    legacy: { type: 'string', default: '', isRetired: true },
    points: { type: 'unsigned', default: 5 },
  },
});
const third = defineSpace({
  ...base,
  fields: { id: 'unsigned', cents: 'unsigned', points: 'unsigned' },
});
const toCents = defineMigration({
  name: '0001-cents',
  up: (context) =>
    context.remakeSpace(third, ({ id, credit, points }) => ({
      id,
      cents: Number(credit) * 100,
      points,
    })),
});
const notes = defineSpace({ ...base, name: 'note', fields: { id: 'unsigned' } });
const stale = { code: 'SCHEMA_STALE' };

/** Writes a note, and ignores the error of reading a user as the third release declares it. */
const careless = mutation({
  input: z.int(),
  by: (id) => id,
  run(tx, id) {
    tx(notes).insert({ id });
    try {
      return tx(third).getOrThrow(id).cents;
    } catch {
      return -1;
    }
  },
});

describe('releases that change fields', () => {
  it('show each consumer the rows that it declares, or nothing', async () => {
    const handled: unknown[] = [];
    const roleOf = (users: DeclaredSpace) =>
      defineRole({
        name: 'app',
        dependencies: ['crud-storage', 'crud-router'],
        spaces: [users, notes],
        functions: { careless },
        streams: [
          stream({ name: 'outside', spaces: [users], from: 'now' }),
          stream({
            name: 'inside',
            spaces: [users],
            from: 'now',
            run: (_, events) => handled.push(...events.map(({ after }) => after)),
          }),
        ],
      });
    await using one = await OneInstance.start([roleOf(first)], ['app']);
    const open = () =>
      connect({ addresses: [`127.0.0.1:${one.port}`], password: COOKIE, timeoutMs: 30_000 });
    await using client = await open();
    const ann = { id: 1, credit: 500, legacy: 'kept' };
    await client.space(first).insert(ann);
    await assert.rejects(client.space(second).get(1), stale);
    await assert.rejects(client.space(second).insert({ id: 2, balance: 1 }), stale);
    await assert.rejects(client.space(second).delete(1), stale);
    const app = client.role<ReturnType<typeof roleOf>>('app');
    const key = { idempotencyKey: 'once' };
    // A starved instance may not answer in time.
    await assert.rejects(app.careless(1, { ...key, timeoutMs: 500 }), {
      code: /^(SCHEMA_STALE|OUTCOME_UNKNOWN|REQUEST_EXPIRED|OVERLOADED)$/,
    });
    assert.equal(await client.space(notes).get(1), undefined);

    // The second restart reads the added field from the WAL.
    for (const users of [second, first]) {
      await one.runRelease({ roles: [roleOf(users)] });
      await one.comesTo('RolesConfigured');
      await using later = await open();
      const read = () =>
        later
          .space(second)
          .get(1)
          .catch(ignoring(/\bSCHEMA_STALE\b/));
      assert.deepEqual(await waitUntil('the field is added', read), {
        id: 1,
        balance: 500,
        points: 5,
      });
    }
    await one.runRelease({ roles: [roleOf(second)] });
    await one.comesTo('RolesConfigured');
    await using newer = await open();
    await newer.space(first).insert({ ...ann, id: 2 });
    const row = await waitUntil('the handler has the row', () =>
      handled.find((each) => (each as { id: number }).id === 2),
    );
    assert.deepEqual(row, { id: 2, balance: 500, points: 5 });
    await newer.space(second).replace({ id: 1, balance: 7 });
    assert.deepEqual(await newer.space(first).get(1), { ...ann, credit: 7 });
    await using files = new Transfers({
      url: one.url,
      password: COOKIE,
      stop: async () => undefined,
    });
    assert.match(
      await files.export('user', 'users.jsonl'),
      /"id":2,"credit":500,"legacy":"kept","points":5/,
    );

    await one.runRelease({ roles: [roleOf(third)], migrations: [toCents] });
    await one.comesTo('RolesConfigured');
    await using last = await open();
    assert.equal(await last.role<ReturnType<typeof roleOf>>('app').careless(1, key), 700);
    await assert.rejects(last.space(second).select([['=', 'balance', 7]], { first: 1 }), stale);
    const wait = { waitMs: 30_000 };
    await assert.rejects(last.stream('outside', { spaces: [third] }).read(wait), stale);
    const upgrade = ({ credit, ...row }: Readonly<Record<string, unknown>>) => ({
      ...row,
      cents: Number(credit) * 100,
    });
    const batch = await last.stream('outside', { spaces: [third], upgrade }).read(wait);
    const inserted = batch?.events.find(
      ({ operation, key: id }) => operation === 'insert' && id[0] === 1,
    );
    assert.deepEqual(inserted?.after, { id: 1, cents: 50_000, points: 5 });
  });
});
