/**
 * Checks that `crud.*` calls return the same results on the router's fast path as on its general path. The test forces
 * the general path by passing an option that needs it. It uses real processes, with rows on two replica sets.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import type { Fields } from '../../../runtime/src/test-doubles/protocol/iproto-frames.ts';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import { NO_SPACE_YET, UNROUTED, untilAccepted } from '../../support/clients/until-accepted.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';

type Call = readonly [name: string, ...args: readonly Value[]];

const calls: readonly Call[] = [
  ['insert', [1, null, 'Ann', 23]],
  ['insert', [1, null, 'Bob', 24]],
  ['insert', [2, null, 'Ann', 24]],
  ['insert', [2, null, 'Bob']],
  ['insert', [3, 7, 'Eve', null]],
  ['insert', ['x', null, 'Eve']],
  ['insert', [4]],
  ['insert_object', { id: 5, name: 'Dan', age: 1.5 }],
  ['insert_object', { name: 'Ida', id: 6 }],
  ['insert_object', { id: 7 }],
  ['insert_object', { id: 7, name: 'Joe', size: 1 }],
  ['get', 1],
  ['get', [2]],
  ['get', 99],
  ['get', 'x'],
  ['get', [1, 2]],
  ['replace', [1, null, 'Ann', 30]],
  ['replace', [8, null, 'Lea']],
  ['replace_object', { id: 8, name: 'Lea', age: 5 }],
  ['update', 8, [['+', 'age', 1]]],
  ['update', 8, [['=', 4, 7]]],
  [
    'update',
    8,
    [
      ['=', 3, 'Leo'],
      ['!', -1, 1],
    ],
  ],
  ['update', 8, [[':', 'name', 1, 1, 'T']]],
  ['update', 8, [['=', 'id', 9]]],
  ['update', 8, [['=', 'bucket_id', 9]]],
  ['upsert', [8, null, 'Lea'], [['=', 'bucket_id', 9]]],
  ['update', 8, [['=', 0, 9]]],
  ['update', 8, [['+', 'name', 1]]],
  ['update', 8, [['=', 'size', 1]]],
  ['update', 8, [['=', 'name', null]]],
  ['update', 99, [['+', 'age', 1]]],
  ['upsert', [9, null, 'Max', 1], [['+', 'age', 1]]],
  ['upsert', [9, null, 'Max', 1], [['+', 'age', 1]]],
  ['upsert_object', { id: 10, name: 'Ned' }, [['=', 'age', 1]]],
  ['get', 9],
  ['delete', 1],
  ['delete', 1],
  ['delete', [2, 3]],
];

/** The options change the reply in different ways. Each call gets one of them in turn. */
const variants: readonly Readonly<Record<string, Value>>[] = [
  {},
  { fields: ['age', 'name'] },
  { timeout: 20, fetch_latest_metadata: true },
  { noreturn: true },
  {},
];

function onGeneralPath(name: string): Readonly<Record<string, Value>> {
  return name === 'get' ? { request_timeout: 2 } : { checked_fields: [] };
}

export function crudFastPath(shared: SharedCluster): void {
  describe('crud over the binary port', () => {
    const running = new AsyncDisposableStack();
    let client: IprotoClient;

    before(async () => {
      const cluster = shared();
      const login = { user: 'admin', password: COOKIE };
      client = await IprotoClient.connect(cluster.router.port, login);
      running.defer(() => client.close());
      // The role creates `notes` last, and `len` asks both replica sets.
      await untilAccepted('the spaces exist', [NO_SPACE_YET, UNROUTED], () =>
        cluster.router.request('POST', '/crud/len', { space: 'notes' }),
      );
      // These calls fill the caches that the fast path needs. The keys 1 to 4 are spread over both replica sets.
      for (const space of ['here', 'there'])
        for (const id of [1, 2, 3, 4]) assert.equal((await ask('get', space, id))[1], null);
    });
    after(() => running.disposeAsync());

    /** Returns a call's result and error. A failure of the call itself is returned as its message. */
    const ask = async (name: string, ...args: readonly Value[]): Promise<readonly Value[]> => {
      const call: Fields = [
        [key.FUNCTION_NAME, `crud.${name}`],
        [key.TUPLE, args],
      ];
      return client.request(requestType.CALL, call).catch((error: unknown) => [String(error)]);
    };

    it('counts both fast path and general path calls when statistics are on', async () => {
      await ask('cfg', { stats: true });
      await ask('get', 'here', 1);
      await ask('get', 'here', 1, onGeneralPath('get'));
      const [counted] = await ask('stats', 'here');
      await ask('cfg', { stats: false });
      const { get } = counted as { get: { ok: { count: number } } };
      assert.equal(get.ok.count, 2);
    });

    for (const [at, [name, ...args]] of calls.entries()) {
      const options = variants[at % variants.length] ?? {};
      it(`${name} ${JSON.stringify([...args, options])} returns the same on both paths`, async () => {
        const fast = await ask(name, 'here', ...args, options);
        const general = await ask(name, 'there', ...args, { ...options, ...onGeneralPath(name) });
        const renamed = JSON.parse(JSON.stringify(general).replaceAll('there', 'here')) as unknown;
        assert.deepEqual(JSON.parse(JSON.stringify(fast)), renamed);
      });
    }

    it('runs pipelined calls for a key in order, also behind one that is refused', async () => {
      const codeOf = ([, error]: readonly Value[]): Value | undefined =>
        (error as { code: Value } | null)?.code;
      const refusals: readonly (readonly [string, (id: number) => Call])[] = [
        ['DUPLICATE_KEY', (id) => ['insert', [id, null, `again ${id}`]]],
        ['DUPLICATE_KEY', (id) => ['insert', [id, null, `again ${id}`], { timeout: 20 }]],
        ['TUPLE_INVALID', (id) => ['update', id, [['+', 'name', 1]]]],
        ['TUPLE_INVALID', (id) => ['update', id, [['=', 'bucket_id', 0]]]],
        ['TUPLE_INVALID', (id) => ['update', id, [['!', 3, 1]]]],
      ];
      for (const [code, refused] of refusals) {
        for (const id of [31, 32, 33, 34]) {
          await ask('replace', 'here', [id, null, `first ${id}`]);
          const [name, ...args] = refused(id);
          const replies = await Promise.all([
            ask(name, 'here', ...args),
            ask('delete', 'here', id),
          ]);
          assert.deepEqual(replies.map(codeOf), [code, undefined], JSON.stringify(args));
          assert.deepEqual(((await ask('get', 'here', id))[0] as { rows: Value }).rows, []);
        }
      }
    });

    it('responds to each of several concurrent gets with its own result', async () => {
      const rowsOf = ([result]: readonly Value[]): unknown =>
        (result as { rows: Value[][] } | null)?.rows.map(([id]) => id);
      const ids = Array.from({ length: 600 }, (_, index) => 1000 + index);
      await Promise.all(ids.map((id) => ask('replace', 'here', [id, null, `many ${id}`])));
      const asked = ids.flatMap((id) => [
        ask('get', 'here', id),
        ...(id % 7 === 0 ? [ask('get', 'there', id), ask('get', 'here', String(id))] : []),
      ]);
      const wanted = ids.flatMap((id) => [[id], ...(id % 7 === 0 ? [[], undefined] : [])]);
      assert.deepEqual((await Promise.all(asked)).map(rowsOf), wanted);
    });

    it('pages through a select in the same way on both paths', async () => {
      const rows = Array.from({ length: 30 }, (_, id) => [id, null, `name ${id % 4}`, id % 7]);
      assert.equal((await ask('insert_many', 'customers', rows))[1], null);
      const pages = async (options: Readonly<Record<string, Value>>): Promise<readonly Value[]> => {
        const all: Value[] = [];
        for (;;) {
          const page = { ...options, first: 4, fields: ['name'], after: all.at(-1) ?? null };
          const [found] = await ask('select', 'customers', [['>=', 'age', 2]], page);
          const { rows: more } = found as { rows: Value[] };
          if (more.length === 0) return all;
          all.push(...more);
        }
      };
      const general = await pages({ mode: 'write' });
      assert.equal(general.length, 20);
      assert.deepEqual(await pages({}), general);
    });

    it('applies every operation of an upsert to the same field, on both paths', async () => {
      const counting = [
        ['=', 'age', 1],
        ['+', 'age', 2],
        ['+', 'age', 4],
      ];
      const row = [20, null, 'Tom'];
      for (const args of [[], [onGeneralPath('upsert')]]) {
        await ask('replace', 'here', row);
        assert.deepEqual((await ask('upsert', 'here', row, counting, ...args))[1], null);
        const [found] = await ask('get', 'here', 20);
        assert.equal((found as { rows: Value[][] }).rows[0]?.[3], 7);
      }
    });
  });
}
