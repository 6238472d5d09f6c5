/** Tests declared totals in a cluster: against a recomputation, through every interface, and through changes of the code. */
import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientSpace, connect } from '@tonearm/runtime/client';
import type { SpacesOverview } from '@tonearm/runtime/internal/contract';
import {
  AppError,
  BatchError,
  type ClusterError,
  Decimal,
  decimal,
  defineMigration,
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  type NewRowOf,
  query,
  queryAll,
  type RoleContext,
  type RowOf,
  type SpaceWriter,
  type Transaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { eventually } from '../../support/wait-until.ts';
import { startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const DAY_MS = 86_400_000;
const CUSTOMERS = ['ann', 'bob', 'cy', 'di', 'ed'];
const declaration = {
  name: 'event',
  fields: {
    customer: 'string',
    id: 'unsigned',
    meter: { type: 'string', isNullable: true },
    at: 'unsigned',
    quantity: { type: 'integer', storedAs: 'units' },
    amount: 'decimal',
  },
  primaryKey: ['customer', 'id'],
  shardingKey: ['customer'],
  indexes: { at: ['at'] },
} as const;
const events = defineSpace({
  ...declaration,
  totals: {
    daily: {
      by: ['customer', 'meter', { field: 'at', per: 'day' }],
      sum: ['quantity', 'amount'],
      indexes: { quantity: ['quantity'] },
    },
  },
});
const { daily } = events.totals;
/** Its name looks like that of a total, but the grant for `event` must not cover it. */
const secrets = defineSpace({ ...declaration, name: 'event.secret' });
type Event = RowOf<typeof events>;
type Group = RowOf<typeof daily>;

const byRow = { input: events.validator, by: 'customer' } as const;
const byCustomer = { input: z.string(), by: (customer: string) => customer };
const countOf = (groups: readonly Group[]): number =>
  groups.reduce((all, { count }) => all + count, 0);
function putRow(tx: Transaction, row: NewRowOf<typeof events>): void {
  tx(events).replace(row);
  assert.equal(countOf(tx(daily).select()), tx(events).count());
  if (row.quantity === 0) throw new AppError('ROLLED_BACK');
}
const put = mutation({ ...byRow, run: putRow });
const putLater = mutationJob({ name: 'put', ...byRow, run: putRow });
const meters = defineRole({
  name: 'meters',
  dependencies: ['crud-storage', 'crud-router', 'expiration'],
  spaces: [events, secrets],
  jobs: [putLater],
  steps: { putStep: put },
  functions: {
    put: mutation({ ...byRow, run: putRow }),
    putInStep: mutation({
      input: events.validator,
      by: () => 'other',
      run: (tx, row) => tx.call(put, row),
    }),
    putInJob: mutation({
      ...byRow,
      run: (tx, row) => void tx.enqueue(putLater, { ...row, quantity: 1 }),
    }),
    erase: mutation({ ...byCustomer, run: (tx) => tx.erase([events]) }),
    eraseTotal: mutation({ ...byCustomer, run: (tx) => tx.erase([daily]) }),
    write: mutation({
      ...byCustomer,
      run: (tx, customer) => (tx(daily) as SpaceWriter<typeof daily>).delete([customer, null, 0]),
    }),
    groups: query({ ...byCustomer, run: (tx) => tx(daily).select() }),
    used: query({ ...byCustomer, run: (tx) => tx(daily).select([['>', 'quantity', 0]]) }),
    all: queryAll({
      sliced: true,
      run: (tx) => tx(daily).select(),
      merge: (parts) => parts.flat(),
    }),
  },
});

const reports = defineRole({
  name: 'reports',
  dependencies: ['crud-router'],
  rpc: { groups: ({ crud }: RoleContext) => crud.space(daily).select([], { timeoutMs: 500 }) },
});

async function open(t: TestContext) {
  const cluster = await startCluster(
    { appName: 'meters', roles: [meters, reports] },
    {
      replicaSets: [
        { name: 'router', roles: ['failover-coordinator', 'reports'] },
        ...['a', 'b'].map((name) => ({ name, roles: ['meters'] })),
      ],
      bucketCount: 30,
    },
  );
  const { addresses, password } = cluster;
  const client = await connect({ addresses, password, timeoutMs: 20_000 });
  t.after(async () => {
    await client.close();
    await cluster.stop();
  });
  return { cluster, client, role: client.role<typeof meters>('meters') };
}

const keyOf = ({ customer, meter, at }: Group | Event): string => `${customer} ${meter} ${at}`;
const shown = (groups: readonly Group[]): string[] =>
  groups
    .map((one) => `${keyOf(one)}: ${one.count} ${one.quantity} ${Number(String(one.amount))}`)
    .sort();

function recompute(rows: readonly Event[]): readonly Group[] {
  const days = rows.map((row) => ({ ...row, at: row.at - (row.at % DAY_MS) }));
  return Array.from(Map.groupBy(days, keyOf).values(), (same) => ({
    ...same[0]!,
    count: same.length,
    quantity: same.reduce((all, { quantity }) => all + quantity, 0),
    amount: same.reduce((all, { amount }) => all.add(amount), decimal('0')),
  }));
}

const anEvent = (customer: string, id = 1): Event => ({
  ...{ customer, id, meter: null, at: DAY_MS + id },
  ...{ quantity: 2, amount: decimal('0.1') },
});

describeSimulated('a total', () => {
  it('equals a recomputation after random writes, however it is read', async (t) => {
    const { cluster, client, role } = await open(t);
    const random = new SeededRandom(Math.floor(Math.random() * 2 ** 32));
    const [rows, groups] = [client.space(events), client.space(daily)];
    const next = (): Event => ({
      customer: random.pick(CUSTOMERS),
      id: random.integer(12),
      meter: random.pick([null, 'api', 'disk']),
      at: Date.now() + (random.integer(4) - 1) * DAY_MS,
      quantity: random.integer(9) - 3,
      amount: Decimal.parse(`${random.integer(100)}.${random.integer(10)}`)!,
    });
    const stored = ({ quantity, amount, ...row }: Event) => ({
      ...row,
      units: quantity,
      amount: String(amount),
    });
    using folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-totals-'));
    const file = path.join(folder.path, 'event.jsonl');
    const writes: readonly ((row: Event) => Promise<unknown>)[] = [
      (row) => role.put(row),
      (row) => role.putInStep(row),
      (row) => role.putInJob(row, { waitFor: 'mutationJobs' }),
      (row) => rows.insert(row),
      async (row) => {
        writeFileSync(file, JSON.stringify(stored(row)));
        outputOf(await runTonearm(cluster, ['import', 'event', file, '--on-conflict', 'replace']));
      },
      (row) => rows.upsert(row, [['+', 'amount', row.amount]]),
      ({ customer, id, at }) =>
        rows.update(
          [customer, id],
          [
            ['=', 'at', at],
            ['-', 'quantity', 1],
          ],
        ),
      ({ customer, id }) => rows.delete([customer, id]),
      (row) => rows.replaceMany([row, next(), next(), next(), next()]),
      (row) => rows.insertMany([row, next(), next()], { rollbackOnError: true, stopOnError: true }),
      async (row) =>
        bodyOf(
          await cluster.request('POST', '/crud/replace_object', {
            space: 'event',
            object: stored(row),
          }),
        ),
    ];
    const expire = async (): Promise<void> => {
      const spaces = { event: { field: 'at', unit: 'milliseconds' } };
      await cluster.patchConfig({ expiration: { interval: 1, spaces } });
      await sleep(3000);
      await cluster.patchConfig({ expiration: null });
    };
    const removals = [
      expire,
      () => role.erase(random.pick(CUSTOMERS)),
      async () => outputOf(await runTonearm(cluster, ['key', 'erase', 'ann', '--yes'])),
      () => rows.truncate(),
    ];
    for (const remove of [...removals, async () => undefined]) {
      for (const write of [...writes, ...writes].toSorted(() => random.fraction() - 0.5))
        await write(next()).catch((error: unknown) => {
          if (
            !(error instanceof BatchError) &&
            !/DUPLICATE_KEY|ROLLED_BACK/.test((error as ClusterError).code)
          )
            throw error;
        });
      await remove();
      const expected = recompute(await rows.select());
      assert.deepEqual(shown(await groups.select()), shown(expected));
      assert.deepEqual(shown(await role.all()), shown(expected));
      assert.equal(await groups.len(), expected.length);
      const quantities = expected.map(({ quantity }) => quantity).sort((a, b) => a - b);
      assert.equal(
        await groups.count([['>', 'quantity', 1]]),
        quantities.filter((one) => one > 1).length,
      );
      assert.equal((await groups.min('quantity'))?.quantity, quantities[0]);
      assert.equal((await groups.max('quantity'))?.quantity, quantities.at(-1));
      for (const customer of CUSTOMERS) {
        const own = expected.filter((one) => one.customer === customer);
        assert.deepEqual(shown(await role.groups(customer)), shown(own));
        assert.deepEqual(
          shown(await groups.select([['=', 'customer', customer]], { first: 50 })),
          shown(own),
        );
        const found = await groups.getMany(
          own.map(({ meter, at }) => [customer, meter, at] as const),
        );
        assert.deepEqual(shown(found as Group[]), shown(own));
      }
      const paged: Group[] = [];
      for await (const group of groups.pairs([['>=', 'quantity', -99]], { batchSize: 3 }))
        paged.push(group);
      assert.deepEqual(shown(paged), shown(expected));
    }
  });
});

describeSimulated('a scan of a total', () => {
  it("has each group once over many steps, and stays within a function's key", async (t) => {
    const { client, role } = await open(t);
    const many = Array.from({ length: 700 }, (_, id) => ({
      ...anEvent(CUSTOMERS[id % 5]!, id),
      ...{ at: id * DAY_MS, quantity: 700 - id },
    }));
    await client.space(events).insertMany(many);
    const groups = client.space(daily);
    const expected = shown(recompute(many));
    assert.deepEqual(shown(await groups.select()), expected);
    assert.deepEqual(shown(await groups.select([['>', 'quantity', 0]])), expected);
    assert.deepEqual(shown((await groups.page([], { first: 900 })).rows), expected);
    assert.equal(await groups.count([['>=', 'count', 1]]), many.length);
    // The index on the quantities of all customers has the opposite order.
    const own = many.filter(({ customer }) => customer === 'ann').map(({ at }) => at);
    assert.deepEqual(
      (await role.used('ann')).map(({ at }) => at),
      own,
    );
  });
});

describeSimulated('the interfaces of a total', () => {
  it('watch, list and grant it like its space, and reject every write', async (t) => {
    const { cluster, client, role } = await open(t);
    const watch = role.groups.watch('ann')[Symbol.asyncIterator]();
    assert.deepEqual((await watch.next()).value, []);
    await client.space(events).insertMany([anEvent('ann'), anEvent('ann', 2)]);
    await eventually('the watch has both rows', async () =>
      assert.deepEqual(shown((await watch.next()).value as Group[]), [
        `ann null ${DAY_MS}: 2 4 0.2`,
      ]),
    );
    await watch.return?.();

    const refusal = {
      code: 'NOT_SUPPORTED',
      message: /"event.daily" is a total, which cannot be changed/,
    };
    await assert.rejects(role.write('ann'), refusal);
    await assert.rejects(role.eraseTotal('ann'), refusal);
    const [space, key] = ['event.daily', ['ann', null, DAY_MS]];
    const untyped = client.space(daily) as ClientSpace<typeof daily>;
    const group = (await untyped.select())[0]!;
    const writes = [
      () => untyped.insert(group),
      () => untyped.upsert(group, []),
      () => untyped.update(['ann', null, DAY_MS], [['+', 'count', 1]]),
      () => untyped.delete(['ann', null, DAY_MS]),
      () => untyped.replaceMany([group]),
      () => untyped.truncate(),
    ];
    for (const write of writes) await assert.rejects(write, refusal);
    const posted = await cluster.request('POST', '/crud/replace_object', {
      space,
      object: { customer: 'ann' },
    });
    assert.match(JSON.stringify(posted.body), /is a total/);
    assert.equal(await client.space(events).len(), 2);

    const grants = { read: ['event'] };
    const token = bodyOf(
      await cluster.request('POST', '/admin/auth/tokens', {
        name: 'reader',
        role: 'viewer',
        grants,
      }),
    );
    const headers = { authorization: `Bearer ${(token as { token: string }).token}` };
    const read = (route: string, body?: object) =>
      cluster.request(body ? 'POST' : 'GET', route, body, { headers });
    assert.match(JSON.stringify(bodyOf(await read('/crud/get', { space, key }))), /"0\.2"/);
    assert.equal((await read('/crud/len', { space: secrets.name })).status, 403);
    const page = bodyOf(await read('/admin/spaces/rows', { space })) as { rows: unknown[] };
    assert.equal(page.rows.length, 1);
    const { spaces } = bodyOf(await read('/admin/spaces')) as SpacesOverview;
    assert.deepEqual(
      spaces.map(({ name, totalOf, isReadable }) => [name, totalOf, isReadable]),
      [
        ['event', undefined, true],
        [space, 'event', true],
        [secrets.name, undefined, false],
      ],
    );
    const user = { name: 'reader', password: 'a long password', grants };
    bodyOf(await cluster.request('POST', '/admin/database-users', user));
    await using reader = await connect({
      addresses: cluster.addresses,
      user: user.name,
      password: user.password,
    });
    assert.equal((await reader.space(daily).get(['ann', null, DAY_MS]))?.count, 2);
    await assert.rejects(reader.space(secrets).len(), { code: 'UNAUTHORIZED' });
    assert.match(outputOf(await runTonearm(cluster, ['events', '-o', 'json'])), /event\.daily/);
    assert.doesNotMatch(outputOf(await runTonearm(cluster, ['key', 'show', 'ann'])), /daily/);
  });
});

describeSimulated('a changed total', () => {
  it('is never read by code that declares other periods', async (t) => {
    const { cluster, client, role } = await open(t);
    await client.space(events).insertMany(CUSTOMERS.map((customer) => anEvent(customer)));
    assert.equal(((await client.call('reports.groups', [])) as Group[]).length, CUSTOMERS.length);
    const by = ['customer', 'meter', { field: 'at', per: 'year' }] as const;
    const yearly = defineSpace({
      ...declaration,
      totals: { daily: { by, sum: ['quantity', 'amount'] } },
    });
    const migrations = [
      defineMigration({ name: '1-yearly', up: (context) => context.dropTotal('event', 'daily') }),
    ];
    const roles = [{ ...meters, spaces: [yearly, secrets] }, reports];
    for (const instance of [cluster.instance('a-0'), cluster.instance('b-0')]) {
      await instance.stop();
      instance.application = { appName: 'meters', roles, migrations };
      instance.start();
    }
    await cluster.waitUntilHealthy();
    await assert.rejects(client.call('reports.groups', []), { code: /SCHEMA_(STALE|MISSING)/ });
    await eventually('the total is built again', async () =>
      assert.equal((await client.space(yearly.totals.daily).get(['ann', null, 0]))?.count, 1),
    );
    const stale = {
      code: 'SCHEMA_STALE',
      message: /groups by \(customer, meter, year of at in UTC\) in the database/,
    };
    await assert.rejects(role.groups('ann', { timeoutMs: 500 }), stale);
    await assert.rejects(client.call('reports.groups', []), stale);
  });
});
