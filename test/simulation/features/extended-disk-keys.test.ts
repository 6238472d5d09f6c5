/** Tests each way to give a disk space an index on a datetime, while an instance reports the level of 0.6.0 and afterwards. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { OLDEST_LEVEL } from '@tonearm/runtime/internal/contract';
import { DateTime, decimal, defineMigration, defineRole, defineSpace } from '@tonearm/runtime/role';
import { CAPABILITY_LEVEL } from '../../../runtime/src/contract/capabilities.ts';
import { LEVEL_KEY } from '../../../runtime/src/membership/core/capability-level.ts';
import { eventually } from '../../support/wait-until.ts';
import { type Release, ReleaseCluster } from './support/release-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const TOO_EARLY = /has the datetime field "at".* Finish the upgrade without this index/;
const base = {
  name: 'event',
  engine: 'disk',
  fields: { id: 'unsigned', at: 'datetime', amount: 'decimal' },
  primaryKey: ['id'],
  shardingKey: ['id'],
} as const;
const plain = defineSpace(base);
const indexed = defineSpace({ ...base, indexes: { at: ['at', 'amount'] } });
const LOG = {
  name: 'log',
  engine: 'disk',
  format: [{ name: 'at', type: 'datetime' }],
  indexes: [{ name: 'primary', parts: ['at'] }],
} as const;
const schema = {
  spaces: {
    log: {
      engine: 'vinyl',
      format: [{ name: 'at', type: 'datetime', is_nullable: false }],
      indexes: [{ name: 'primary', type: 'TREE', unique: true, parts: [{ path: 'at' }] }],
    },
  },
};

function release(space: typeof plain | typeof indexed = plain): Release {
  return {
    roles: [defineRole({ name: 'store', dependencies: ['crud-storage'], spaces: [space] })],
  };
}

/** Makes the router advertise a level, and waits until the storages have heard. */
async function advertise(cluster: ReleaseCluster, level: number): Promise<void> {
  cluster.instance(0).inside!.membership.service.setPayload(LEVEL_KEY, String(level));
  await eventually('the level spreads', async () => {
    const storages = [1, 2].flatMap((set) => [cluster.instance(set), cluster.instance(set, 1)]);
    for (const { inside } of [cluster.instance(0), ...storages])
      assert.equal(inside!.membership.capabilities.shared.length, level);
  });
}

async function startMixed(): Promise<ReleaseCluster> {
  const cluster = await ReleaseCluster.start(release(), { copies: 2 });
  await advertise(cluster, OLDEST_LEVEL);
  return cluster;
}

async function hasIndex(cluster: ReleaseCluster): Promise<boolean | undefined> {
  const space = await cluster.on(1).space('event').describe();
  return space?.indexes.some(({ name }) => name === 'at');
}

describeSimulated('an index of a disk space on a datetime', () => {
  it('is created in a new cluster without an error, and serves crud in order', async () => {
    await using cluster = await ReleaseCluster.start(release(indexed), {
      copies: 2,
      sections: { schema },
    });
    for (const set of [0, 1, 2]) assert.doesNotMatch(cluster.instance(set).log(), /OperationError/);
    const events = cluster.on(0).crud.space(indexed);
    const rows = [
      ['2027-01-01T02:00:00+03:00', '5'],
      ['2027-01-01T00:00:00Z', '-1.50'],
      ['2026-12-31T19:00:00-05:00', '1'],
      ['2027-01-01T00:00:00.000000001Z', '-9'],
    ] as const;
    for (const [id, [at, amount]] of rows.entries())
      await events.insert({ id: 9 - id, at: DateTime.parse(at)!, amount: decimal(amount) });
    await cluster.update(1, release(indexed));
    const from = DateTime.parse('2026-12-31T23:30:00Z')!;
    const found = await events.select([['>=', 'at', from]], { first: 9, mode: 'write' });
    assert.deepEqual(
      found.map(({ id }) => id),
      [8, 7, 6],
    );
  });

  it('is rejected in the schema section and by createSpace beside an older instance', async () => {
    await using cluster = await startMixed();
    const patch = () =>
      cluster.instance(1).request('PATCH', '/admin/config', { sections: { schema } });
    assert.match(((await patch()).body as { message: string }).message, TOO_EARLY);
    await assert.rejects(cluster.on(1).createSpace(LOG), {
      code: 'NOT_SUPPORTED',
      message: TOO_EARLY,
    });
    await advertise(cluster, CAPABILITY_LEVEL);
    assert.equal((await patch()).status, 200);
    await cluster.on(1).createSpace({ ...LOG, name: 'other' });
  });

  it('stops a rollout that declares it at the first follower, until the older instance is gone', async () => {
    await using cluster = await startMixed();
    await cluster.restart(1, 1, release(indexed));
    const { error } = await cluster.instance(1, 1).comesTo('OperationError');
    assert.match(error ?? '', TOO_EARLY);
    assert.equal(await hasIndex(cluster), false);
    await advertise(cluster, CAPABILITY_LEVEL);
    await cluster.healthy();
    assert.equal(await hasIndex(cluster), true);
  });

  it('fails a migration, which succeeds once the older instance is gone', async () => {
    await using cluster = await startMixed();
    const migration = defineMigration({
      name: '0001-log',
      up: (context) => context.createSpace(LOG),
    });
    const next = { ...release(), migrations: [migration] };
    for (const at of [1, 0]) await cluster.restart(1, at, next);
    await eventually('the migration fails', async () => {
      const { issues } = await cluster.instance(1).status();
      assert.match(issues.map(({ message }) => message).join(), TOO_EARLY);
    });
    assert.equal('log' in (await cluster.spaces(1)), false);
    await advertise(cluster, CAPABILITY_LEVEL);
    await cluster.restart(1, 0, next);
    await cluster.healthy();
    await eventually('the space exists', async () => assert.ok('log' in (await cluster.spaces(1))));
  });
});
