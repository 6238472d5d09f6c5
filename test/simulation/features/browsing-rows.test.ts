/** Tests that the admin API reads the rows of all replica sets, with and without crud, and says which it could not read. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { RowsPage, SpacesOverview } from '@tonearm/runtime/internal/contract';
import { defineRole, defineSpace, mutation } from '@tonearm/runtime/role';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const IDS = Array.from({ length: 40 }, (_, id) => id);
const posts = defineSpace({
  name: 'post',
  fields: { id: 'unsigned', score: { type: 'unsigned', isNullable: true }, tags: 'array' },
  primaryKey: ['id'],
  shardingKey: ['id'],
  indexes: { score: ['score'], tag: [{ field: 'tags', path: '[*]', type: 'string' }] },
});
const scoreOf = (id: number): number | null => (id % 10 === 0 ? null : id % 3);

const blog = defineRole({
  name: 'blog',
  dependencies: ['vshard-storage'],
  spaces: [posts],
  functions: {
    add: mutation({ input: posts.validator, by: 'id', run: (tx, row) => tx(posts).insert(row) }),
  },
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'cache',
      format: [{ name: 'id', type: 'unsigned' }],
      indexes: [{ name: 'primary', type: 'hash', parts: ['id'] }],
    });
    for (const id of [1, 2, 3]) await context.space('cache').replace({ id });
  },
});

async function start(roles: readonly string[]): Promise<SimulatedCluster> {
  const cluster = await startCluster(
    { roles: [blog] },
    {
      replicaSets: [
        { name: 'router', roles: ['vshard-router'] },
        { name: 'a', roles },
        { name: 'b', roles },
      ],
    },
  );
  for (const id of IDS) {
    const row = { id, score: scoreOf(id), tags: [`t${id % 4}`, `t${id % 5}`] };
    bodyOf(await cluster.request('POST', '/functions/blog/add', row));
  }
  return cluster;
}

async function pagesOf(cluster: SimulatedCluster, query: object): Promise<readonly RowsPage[]> {
  const pages: RowsPage[] = [];
  for (let after: string | null | undefined; after !== null; after = pages.at(-1)?.next) {
    const body = { space: 'post', limit: 3, ...query, after };
    pages.push(bodyOf(await cluster.request('POST', '/admin/spaces/rows', body)) as RowsPage);
    assert.ok(pages.length < 50, 'The pages do not end.');
  }
  return pages;
}

const idsIn = (pages: readonly RowsPage[]): number[] =>
  pages.flatMap(({ fields, rows }) => rows.map((row) => Number(row[fields.indexOf('id')])));

for (const roles of [['blog'], ['blog', 'crud-storage']]) {
  describeSimulated(`browsing rows with the roles ${roles.join(' and ')}`, () => {
    it('pages through all replica sets, and names one that does not respond', async () => {
      await using cluster = await start(roles);
      const find = async (...conditions: unknown[]): Promise<number[]> =>
        idsIn(await pagesOf(cluster, { conditions }));
      assert.deepEqual(await find(), IDS);
      assert.deepEqual(await find(['<', 'id', '9']), IDS.slice(0, 9).toReversed());
      assert.deepEqual(await find(['==', 'score', null]), [0, 10, 20, 30]);
      assert.deepEqual(
        await find(['>=', 'score', '1']),
        [1, 2].flatMap((score) => IDS.filter((id) => scoreOf(id) === score)),
      );
      assert.deepEqual(
        (await find(['>=', 'tag', 't2'])).toSorted((a, b) => a - b),
        IDS.filter((id) => id % 4 >= 2 || id % 5 >= 2),
      );

      const local = await pagesOf(cluster, { space: 'cache', limit: 2 });
      const sets = local.flatMap(({ rowSets = [] }) => rowSets);
      const located = idsIn(local).map((id, at) => `${sets[at]}${id}`);
      assert.deepEqual(located.toSorted(), ['a1', 'a2', 'a3', 'b1', 'b2', 'b3']);
      const byId = { space: 'cache', conditions: [['==', 'id', '2']], limit: 1 };
      assert.deepEqual(idsIn(await pagesOf(cluster, byId)), [2, 2]);

      const { spaces } = bodyOf(await cluster.request('GET', '/admin/spaces')) as SpacesOverview;
      const ofA = spaces.find(({ name }) => name === 'post')?.replicaSets[0]?.uuid;
      const inA = idsIn(await pagesOf(cluster, { replicaSet: ofA }));
      await cluster.killLeader('b');
      const whole = await cluster.request('POST', '/admin/spaces/rows', { space: 'post' });
      assert.equal(whole.status, 503);
      for (const [space, expected] of [
        ['post', inA],
        ['cache', idsIn(local).slice(0, 3)],
      ] as const) {
        const partial = await pagesOf(cluster, { space, allowPartial: true });
        assert.deepEqual(idsIn(partial), expected);
        assert.ok(partial.every(({ missing }) => missing?.map(({ name }) => name).join() === 'b'));
      }
    });
  });
}

describeSimulated('browsing rows while buckets move', () => {
  it('returns each row once', async () => {
    await using cluster = await start(['blog']);
    const query =
      'mutation($sets: [EditReplicasetInput]) { cluster { edit_topology(replicasets: $sets) { servers { uuid } } } }';
    const setsOfPosts = async () => {
      const { spaces } = bodyOf(await cluster.request('GET', '/admin/spaces')) as SpacesOverview;
      return spaces.find(({ name }) => name === 'post')?.replicaSets ?? [];
    };
    const variables = { sets: [{ uuid: (await setsOfPosts())[0]?.uuid, weight: 0 }] };
    bodyOf(await cluster.request('POST', '/admin/api', { query, variables }));
    await waitUntil(
      'the rows have moved',
      async () => {
        assert.deepEqual(idsIn(await pagesOf(cluster, { limit: 25 })), IDS);
        return (await setsOfPosts())[0]?.rows === 0;
      },
      60_000,
      1,
    );
  });
});
