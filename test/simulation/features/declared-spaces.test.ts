/**
 * Tests rolling out application releases that change their declared spaces. The cluster has two storage replica sets of
 * two instances each, and is under load.
 */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type DeclaredSpace,
  defineMigration,
  defineRole,
  defineSpace,
  type Migration,
} from '@tonearm/runtime/role';
import { onlyInSoak } from '../../support/soak.ts';
import { eventually, waitUntil } from '../../support/wait-until.ts';
import { type Release, ReleaseCluster } from './support/release-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const base = { name: 'wallet', primaryKey: ['id'], shardingKey: ['id'] } as const;
const first = defineSpace({
  ...base,
  fields: { id: 'unsigned', city: 'string', balance: 'unsigned' },
});
const fields = {
  id: 'unsigned',
  phone: { type: 'string', isNullable: true },
  city: 'string',
  balance: 'integer',
  points: { type: 'unsigned', default: 5 },
} as const;
const indexes = { city: ['city'] } as const;
const second = defineSpace({ ...base, fields, indexes });
const third = defineSpace({
  ...base,
  fields: { ...fields, currency: { type: 'string', default: () => 'EUR' } },
  indexes,
});

function release(space: DeclaredSpace, ...migrations: readonly Migration[]): Release {
  return {
    roles: [defineRole({ name: 'store', dependencies: ['crud-storage'], spaces: [space] })],
    migrations,
  };
}

/** With this many rows, a storage needs several steps to build an index, and serves other requests between them. */
const ROWS = 3000;
const patient = { timeoutMs: 20_000 };

describeSimulated('a rollout of declared spaces', () => {
  let cluster: ReleaseCluster;
  let isLoading = true;
  let load = Promise.resolve();
  let written = ROWS;
  const failures: unknown[] = [];

  /** Writes and reads rows until the load is stopped, through the router, which stays on the first release. */
  async function keepWriting(): Promise<void> {
    const wallets = cluster.on(0).crud.space(first);
    while (isLoading) {
      try {
        const row = await wallets.insert({ id: written++, city: 'Ulm', balance: 1 }, patient);
        assert.equal((await wallets.get(row.id, { ...patient, mode: 'write' }))?.balance, 1);
        await wallets.select([['>=', 'primary', row.id]], { ...patient, first: 2, mode: 'write' });
      } catch (error) {
        failures.push(error);
      }
      await sleep(10);
    }
  }

  async function keepsServing(): Promise<void> {
    const from = written;
    await waitUntil('more rows are written', () => written > from + 10);
    assert.deepEqual(failures, []);
  }

  async function refusalOf(next: Release): Promise<string> {
    await cluster.restart(1, 1, next);
    const { error, replicaSet } = await cluster.instance(1, 1).comesTo('OperationError');
    assert.notEqual(replicaSet?.writable, true);
    assert.equal((await cluster.instance(1, 1).request('GET', '/health/ready')).status, 503);
    await keepsServing();
    return error ?? '';
  }

  before(async () => {
    cluster = await ReleaseCluster.start(release(first), { copies: 2 });
    const rows = Array.from({ length: ROWS }, (_, id) => ({ id, city: 'Ulm', balance: 1 }));
    assert.deepEqual((await cluster.on(0).crud.space(first).insertMany(rows, patient)).errors, []);
    load = keepWriting();
  });
  after(async () => {
    isLoading = false;
    await load;
    await cluster[Symbol.asyncDispose]();
  });

  it('adds a field and an index before the first follower is ready', async () => {
    await cluster.restart(1, 1, release(second));
    await cluster.healthy();
    const stored = await cluster.on(1).space('wallet').describe();
    assert.deepEqual(
      stored?.format.map(({ name, type }) => `${name} ${type}`),
      [
        'bucket_id unsigned',
        'id unsigned',
        'city string',
        'balance integer',
        'phone string',
        'points unsigned',
      ],
    );
    await eventually('the other replica set has the fields too', async () => {
      assert.deepEqual((await cluster.on(2).space('wallet').describe())?.format, stored.format);
    });
    assert.deepEqual(
      stored.indexes.map(({ name }) => name),
      ['primary', 'bucket_id', 'city'],
    );
  });

  it('keeps them when old code leads again', async () => {
    const extended = await cluster.spaces(1);
    await cluster.switchOver(1);
    await cluster.switchOver(1);
    assert.deepEqual(await cluster.spaces(1), extended);
    await eventually('the leader reports its old code', async () => {
      const { issues } = await cluster.instance(1).status();
      assert.match(
        issues.find(({ topic }) => topic === 'schema')?.message ?? '',
        /newer than the code.*field "phone"/,
      );
    });
  });

  it('finishes with one schema and no failed request', async () => {
    for (const set of [1, 2]) await cluster.update(set, release(second));
    assert.deepEqual(await cluster.spaces(2), await cluster.spaces(1));
    const { crud } = cluster.on(0);
    await crud.space(second).update(
      7,
      [
        ['=', 'phone', '555'],
        ['=', 'city', 'Bonn'],
        ['+', 'points', 1],
      ],
      patient,
    );
    const old = await crud.space(first).get(7, { ...patient, mode: 'write' });
    await crud.space(first).replace({ ...old!, balance: 9 }, patient);
    await crud.space(first).replace({ id: 7, city: 'Bonn', balance: 8 }, patient);
    await crud.space(first).replaceMany([{ id: 7, city: 'Bonn', balance: 9 }], patient);
    const found = await crud
      .space(second)
      .select([['=', 'city', 'Bonn']], { ...patient, mode: 'write' });
    assert.deepEqual(found, [{ id: 7, city: 'Bonn', balance: 9, phone: '555', points: 6 }]);
    await keepsServing();
  });

  it('stops at the first follower if a change needs a migration', async () => {
    const stored = await cluster.spaces(1);
    const message = await refusalOf(release(third));
    assert.match(message, /field "currency" is absent in the database and string in the code/);
    assert.match(message, /defineMigration\(\{ name: '0001-change-wallet'.*context\.remakeSpace\(/);
    assert.deepEqual(await cluster.spaces(1), stored);
  });

  it('stops there if a unique index cannot be built', async () => {
    const unique = { parts: ['balance'], unique: 'per-replica-set' } as const;
    const space = defineSpace({ ...base, fields, indexes: { ...indexes, balance: unique } });
    assert.match(await refusalOf(release(space)), /Space "wallet" cannot be changed.*balance/);
  });

  it(
    'applies the change with its migration, and gives a new replica set the result',
    onlyInSoak,
    async () => {
      const up: Migration['up'] = (context) => context.remakeSpace(third, (row) => row);
      const next = release(third, defineMigration({ name: '0001-change-wallet', up }));
      isLoading = false;
      await load;
      for (const set of [1, 2]) await cluster.update(set, next);
      const added = await cluster.addStorage(next);
      await waitUntil(
        'buckets have moved',
        async () => (await cluster.on(added).space('wallet').count()) > 0,
      );
      for (const set of [2, added])
        assert.deepEqual(await cluster.spaces(set), await cluster.spaces(1));
      const wallets = cluster.on(0).crud.space(third);
      assert.equal(
        await wallets.count([['=', 'currency', 'EUR']], {
          ...patient,
          fullscan: true,
          mode: 'write',
        }),
        written,
      );
      assert.deepEqual(failures, []);
    },
  );
});
