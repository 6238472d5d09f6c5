import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { after, before, describe, it } from 'node:test';
import type { BucketMap } from '../../../contract/admin/rebalancer-overview.ts';
import type { RowsPage, SpacesOverview } from '../../../contract/admin/spaces.ts';
import { nodeFiles } from '../../../foundation/node/node-files.ts';
import { defineRole } from '../../../roles/api/define-role.ts';
import { OneInstance } from '../../../testing/one-instance.ts';
import { checkPages } from './application-pages.ts';

const filled = new EventEmitter();
const numbers = defineRole({
  name: 'numbers',
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'number',
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'isEven', type: 'boolean' },
      ],
      indexes: [{ name: 'primary', parts: ['id'] }],
    });
    for (let id = 1; id <= 9; id++)
      await context.space('number').replace({ id, isEven: id % 2 === 0 });
    filled.emit('done');
  },
});

describe('the routes behind the Web UI', () => {
  let one: OneInstance;

  before(async () => {
    [one] = await Promise.all([OneInstance.start([numbers], ['numbers']), once(filled, 'done')]);
    await one.comesTo('RolesConfigured');
  });
  after(() => one[Symbol.asyncDispose]());

  it('lists spaces, and pages through the rows that match', async () => {
    const { spaces } = (await one.request('GET', '/admin/spaces')).body as SpacesOverview;
    const [set] = spaces[0]?.replicaSets ?? [];
    assert.deepEqual([spaces.map(({ name }) => name), set?.rows], [['number'], 9]);
    const query = {
      space: 'number',
      replicaSet: set?.uuid,
      limit: 2,
      conditions: [
        ['>', 'id', '2'],
        ['==', 'isEven', 'true'],
      ],
    };
    const read = async (after?: string | null): Promise<RowsPage> =>
      (await one.request('POST', '/admin/spaces/rows', { ...query, after })).body as RowsPage;
    const first = await read();
    const second = await read(first.next);
    assert.deepEqual(
      [first.rows.flat(), second.rows.flat(), second.next],
      [['4', 'true', '6', 'true'], ['8', 'true'], null],
    );

    for (const [change, status] of [
      [{ after: 'AAAA' }, 400],
      [{ conditions: [['==', 'id', 'x']] }, 400],
      [{ conditions: [['==', 'nothing', '1']] }, 400],
      [{ space: '_bucket' }, 404],
    ] as const) {
      const answer = await one.request('POST', '/admin/spaces/rows', { ...query, ...change });
      assert.equal(answer.status, status, JSON.stringify(answer.body));
    }
  });

  it('maps buckets to their owners', async () => {
    const { replicaSets } = (await one.request('GET', '/admin/rebalancer/map')).body as BucketMap;
    assert.deepEqual(
      replicaSets.map(({ name, ranges }) => [name, ranges]),
      [['set', [{ first: 1, last: 30 }]]],
    );
  });

  it('serves no file outside the build, and redirects only browsers', async () => {
    for (const name of ['..%2F..%2Findex.js', 'missing.js', 'source-hash'])
      assert.equal((await fetch(`${one.url}/admin/ui/${name}`)).status, 404);
    const browser = await fetch(one.url, { headers: { accept: 'text/html' }, redirect: 'manual' });
    assert.equal(browser.headers.get('location'), 'admin');
    assert.equal((await fetch(one.url, { redirect: 'manual' })).headers.get('location'), null);
  });
});

it('leaves /admin to an application that serves it', async () => {
  const own = defineRole({
    name: 'own',
    init: (context) =>
      context.http.register(async (app) => void app.get('/admin', async () => ({ own: true }))),
  });
  await using one = await OneInstance.start([own], ['own']);
  assert.deepEqual((await one.request('GET', '/admin')).body, { own: true });
});

it("rejects an application's page with a bad name or without a module", () => {
  const page = { name: 'report', title: 'Report', module: import.meta.filename };
  assert.throws(() => checkPages([page, page], nodeFiles), /has the name of another page/);
  assert.throws(() => checkPages([{ ...page, name: 'a/b' }], nodeFiles), /must be named/);
  assert.throws(() => checkPages([{ ...page, module: '/no/such.js' }], nodeFiles), /has no module/);
  assert.throws(
    () => checkPages([{ ...page, name: 'users' }], nodeFiles),
    /has the name of another page/,
  );
  assert.doesNotThrow(() => checkPages([{ ...page, name: 'jobs' }], nodeFiles));
});
