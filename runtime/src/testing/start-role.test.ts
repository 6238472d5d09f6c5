import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, it } from 'node:test';
import { DateTime, defineRole, defineSpace, mutation } from '../roles/api/index.ts';
import { eventually } from '../test-doubles/wait-until.ts';
import { freePorts } from './free-ports.ts';
import { startRole } from './start-role.ts';

/** Waits until nothing but the test's own work keeps the process alive. */
const nothingIsOpen = (): Promise<void> =>
  eventually('every port is closed', () =>
    assert.deepEqual(
      process.getActiveResourcesInfo().filter((kind) => /TCP|UDP/.test(kind)),
      [],
    ),
  );

it('startRole has the totals of a disk space from its first call on', async () => {
  const visits = defineSpace({
    name: 'visit',
    engine: 'disk',
    fields: {
      site: 'uuid',
      shard: 'unsigned',
      at: 'datetime',
      bytes: { type: 'unsigned', isBigint: true },
    },
    primaryKey: ['site', 'shard', 'at'],
    shardingKey: ['site', 'shard'],
    totals: {
      daily: {
        by: ['site', 'shard', { field: 'at', per: 'day', zone: 'Asia/Tokyo' }],
        sum: ['bytes'],
      },
    },
  });
  const { daily } = visits.totals;
  const add = mutation({
    input: visits.validator,
    by: ({ site, shard }) => [site, shard],
    run(tx, row) {
      tx(visits).insert(row);
      return tx(daily)
        .page([['<=', 'at', row.at]], { first: 1 })
        .rows.map(({ bytes }) => String(bytes));
    },
  });
  await using app = await startRole(
    defineRole({
      name: 'app',
      dependencies: ['crud-storage', 'crud-router'],
      spaces: [visits],
      functions: { add },
    }),
  );
  const row = { site: '00000000-0000-4000-8000-00000000000a', shard: 1, bytes: 2n ** 63n };
  const hour = (of: number): DateTime => DateTime.parse(`2027-01-01T${of}:00:00Z`)!;
  assert.deepEqual(await app.functions.add({ ...row, at: hour(16) }), [String(2n ** 63n)]);
  assert.deepEqual(await app.functions.add({ ...row, at: hour(17) }), [String(2n ** 64n)]);
  const group = await app.context.crud.space(daily).get([row.site, 1, hour(15)]);
  assert.deepEqual([group?.count, String(group?.bytes)], [2, String(2n ** 64n)]);
  assert.equal(await app.context.space(daily.name).count(), 1);
  await assert.rejects(app.context.space(daily.name).delete([row.site, 1, hour(15)]), /is a total/);
});

describe('a startRole that rejects', () => {
  it('leaves nothing open after an invalid definition', async () => {
    const run = (async () => 1) as unknown as () => number;
    const role = defineRole({ name: 'app', functions: { one: mutation({ by: () => 'a', run }) } });
    await assert.rejects(startRole(role), /async/);
    await nothingIsOpen();
  });

  it('leaves nothing open after a port was in use', async () => {
    const [port = 0] = await freePorts(1);
    const taken = createServer().listen(port, '127.0.0.1').unref();
    for (const options of [{ http_port: port }, { advertise_uri: `127.0.0.1:${port}` }])
      await assert.rejects(startRole(defineRole({ name: 'app' }), { options }), /in use/);
    taken.close();
    await nothingIsOpen();
  });
});
