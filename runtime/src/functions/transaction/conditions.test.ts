/** Tests conditions and orders against a model, in crud and in transactions, which share their planner. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { crudContext } from '../../crud/router/crud-context.ts';
import type { Crud, CrudCondition } from '../../roles/api/crud.ts';
import { selectPage } from '../../roles/api/crud-pages.ts';
import type { Page } from '../../roles/api/pages.ts';
import type { DefinedSpace } from '../../roles/api/spaces/define-space.ts';
import type { SpaceWriter } from '../../roles/api/transaction.ts';
import {
  type ModelQuery,
  type ModelRow,
  modelSelect,
  modelSpace,
  nameOf,
  OWNERS,
  randomQuery,
  randomRows,
} from '../../test-doubles/storages/condition-model.ts';
import { FastPathRouter } from '../../test-doubles/storages/fast-path-router.ts';
import { ShardedStorages } from '../../test-doubles/storages/sharded-storages.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction, type RunningCall } from './local-space.ts';

const QUERIES = 150;
const BUCKETS = 12;
const SPACE = modelSpace.name;
const timeoutMs = 60_000;

interface World {
  readonly storages: ShardedStorages;
  readonly crud: Crud;
  readonly rows: readonly ModelRow[];
}

async function start(random: SeededRandom, sets: number): Promise<World> {
  const storages = await ShardedStorages.start([modelSpace], { sets, bucketCount: BUCKETS });
  const crud = crudContext(new FastPathRouter(storages).crud);
  const { rows, errors } = await crud.insertMany(SPACE, randomRows(random), { timeoutMs });
  assert.deepEqual(errors, []);
  return { storages, crud, rows };
}

async function allPages(
  page: (after: string | null) => Page<object> | Promise<Page<object>>,
): Promise<readonly string[]> {
  const names: string[] = [];
  let after: string | null = null;
  do {
    const { rows, next }: Page<object> = await page(after);
    names.push(...rows.map(nameOf));
    assert(names.length < 100, 'the pages must end');
    after = next;
  } while (after !== null);
  return names;
}

/** Runs a check, and adds the query to its error. */
async function checking(query: ModelQuery, check: () => Promise<void>): Promise<void> {
  try {
    await check();
  } catch (cause) {
    const shown = JSON.stringify(query, (_, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    );
    throw new Error(`The query was ${shown}.`, { cause });
  }
}

function assertModel(found: readonly string[], expected: ReturnType<typeof modelSelect>): void {
  if (expected.isOrdered) assert.deepEqual(found, expected.names);
  else assert.deepEqual(found.toSorted(), expected.names.toSorted());
}

describe('random conditions and orders', () => {
  it('give the rows of the model in crud, in pages too, while buckets move', async () => {
    const random = new SeededRandom(1);
    const { storages, crud, rows } = await start(random, 3);
    const owners = Array.from({ length: BUCKETS }, (_, at) => Math.floor((at * 3) / BUCKETS));
    const moveOne = async (): Promise<void> => {
      const at = random.integer(BUCKETS);
      const from = owners[at] as number;
      const to = (from + 1 + random.integer(2)) % 3;
      if (owners.filter((owner) => owner === from).length < 2) return;
      owners[at] = to;
      // The router learns of the previous move, and not of this one.
      await storages.router.routes.discover('default');
      await storages.moveAtOnce(at + 1, from, to);
    };
    for (let run = 0; run < QUERIES; run++) {
      const query = randomQuery(random);
      const conditions = query.conditions as readonly CrudCondition[];
      const batchSize = 1 + random.integer(9);
      const fields = random.integer(2) === 0 ? { fields: ['owner'] } : {};
      const options = { ...query.options, ...fields, batchSize, timeoutMs };
      await checking(query, async () => {
        const { index, iterator } = await crud.explain(SPACE, conditions, options);
        const direction = options.order ?? (/^(L|REQ)/.test(iterator) ? 'desc' : 'asc');
        const order = { index, isDescending: direction === 'desc' };
        const found = await crud.select(SPACE, conditions, options);
        const names = found.map(nameOf);
        assertModel(names, modelSelect(rows, query.conditions, order));
        if (options.index === undefined)
          assert.equal(await crud.count(SPACE, conditions, { timeoutMs }), names.length);
        else assert.equal(index, options.index);

        const streamed: string[] = [];
        for await (const row of crud.pairs(SPACE, conditions, options))
          if (streamed.push(nameOf(row)) === 2 && run % 10 === 0) await moveOne();
        assert.deepEqual(streamed, names);

        const paged = await allPages(async (after) => {
          if (after !== null && run % 25 === 1) await moveOne();
          return selectPage(crud, SPACE, conditions, { ...options, after, first: 7 });
        });
        assert.deepEqual(paged, names);

        const at = random.integer(found.length + 1);
        const after = found[at];
        if (after === undefined || (index === 'hashed' && iterator === 'EQ')) return;
        const around = async (first: number): Promise<readonly string[]> =>
          (await crud.select(SPACE, conditions, { ...options, after, first })).map(nameOf);
        assert.deepEqual(await around(9), names.slice(at + 1, at + 10));
        assert.deepEqual(await around(-9), names.slice(Math.max(0, at - 9), at));
      });
    }
  });

  for (const kind of ['one key', 'all keys', 'a slice'] as const) {
    it(`give the rows of the model in a transaction over ${kind}`, async () => {
      const random = new SeededRandom(kind.length);
      const { storages, rows } = await start(random, 1);
      const storage = storages.sets[0]?.storage ?? assert.fail();
      const bucketOf = (owner: string): number =>
        Number(rows.find((row) => row['owner'] === owner)?.['bucket_id']);
      const buckets = [...new Set(OWNERS.slice(0, 3).map(bucketOf))].sort((a, b) => a - b);
      const keyed = { fn: 'r.f', key: ['bob'], bucketId: bucketOf('bob') };
      const call: RunningCall = {
        fn: 'r.f',
        mayWrite: false,
        meter: new CallMeter(),
        keyed: kind === 'one key' ? keyed : undefined,
        buckets: kind === 'a slice' ? buckets : undefined,
      };
      const own = rows.filter(
        ({ owner, bucket_id }) =>
          (call.keyed === undefined || owner === 'bob') &&
          (call.buckets?.includes(Number(bucket_id)) ?? true),
      );
      const run = <T>(work: (space: ReturnType<typeof open>) => T): Promise<T> =>
        storage.read((engine) => work(open(engine)));
      const open = (engine: Parameters<typeof openTransaction>[0]) =>
        openTransaction(engine, call)(modelSpace as unknown as DefinedSpace);
      for (let at = 0; at < QUERIES; at++) {
        const query = randomQuery(random, call.keyed && 'bob');
        const conditions = query.conditions as never;
        const { index = 'pk', order = 'asc' } = query.options;
        await checking(query, async () => {
          const expected = (by: string): ReturnType<typeof modelSelect> =>
            modelSelect(own, query.conditions, { index: by, isDescending: order === 'desc' });
          const ordered = await run((space) => space.select(conditions, { index, order }));
          assertModel(ordered.map(nameOf), expected(index));
          assert.equal(await run((space) => space.count(conditions)), expected('pk').names.length);

          const names = (await run((space) => space.select(conditions, query.options))).map(nameOf);
          assert.deepEqual(names.toSorted(), expected(index).names.toSorted());
          const paged = await allPages((after) =>
            run((space) => space.page(conditions, { ...query.options, after, first: 3 })),
          );
          assert.deepEqual(paged, names);
        });
      }
    });
  }
});

describe('a transaction of one sharding key', async () => {
  const { storages, rows } = await start(new SeededRandom(5), 1);
  const storage = storages.sets[0]?.storage ?? assert.fail();
  const bucketId = Number(rows.find(({ owner }) => owner === 'bob')?.['bucket_id']);
  type Things = SpaceWriter<DefinedSpace>;
  /** Runs `work` and rolls it back. */
  const run = <T>(work: (things: Things, meter: CallMeter) => T): Promise<T> =>
    storage.read((engine) => {
      const meter = new CallMeter();
      const keyed = { fn: 'r.f', key: ['bob'], bucketId };
      const tx = openTransaction(engine, { fn: 'r.f', keyed, mayWrite: true, meter });
      return work(tx(modelSpace as unknown as DefinedSpace), meter);
    });

  it('rejects an "in" that names another sharding key', async () => {
    for (const condition of [
      ['in', 'owner', ['bob', 'cy']],
      ['in', 'owner', ['bob', null]],
      ['in', 'pk', [[1], [1, 'cy']]],
    ]) {
      const select = run((things) => things.select([condition] as never));
      await assert.rejects(select, { code: 'WRONG_SHARDING_KEY' });
    }
  });

  it('looks up each key of an "in"', async () => {
    const found = await run((things, meter) => [
      things.select([['in', 'id', [9, 1]]] as never).map(nameOf),
      meter.scannedRows,
    ]);
    assert.deepEqual(found, [['bob:1', 'bob:9'], 2]);
  });

  it('does not show a loop over an "in" its own writes', async () => {
    const seen = await run((things) =>
      Array.from(things.pairs([['in', 'id', [1, 2, 50]]] as never), (row) => {
        things.delete([2, 'bob'] as never);
        things.replace({ ...row, id: 50 });
        return nameOf(row);
      }),
    );
    assert.deepEqual(seen, ['bob:1', 'bob:2']);
  });
});

describe('an index with a path', async () => {
  const { crud, rows } = await start(new SeededRandom(6), 3);

  it('gives min and max the row of its first and last entry', async () => {
    for (const index of ['city', 'tag', 'owner_tag', 'line']) {
      const ends = [false, true].map(
        (isDescending) => modelSelect(rows, [], { index, isDescending }).names[0],
      );
      const options = { fields: ['owner', 'id'], timeoutMs };
      const found = [await crud.min(SPACE, index, options), await crud.max(SPACE, index, options)];
      assert.deepEqual(
        found.map((row) => nameOf(row ?? {})),
        ends,
      );
    }
  });

  it('serves a condition on that path', async () => {
    for (const [condition, index] of [
      [['=', 'address["city"]', 'Oslo'], 'city'],
      [['in', 'tags[*]', ['a', 'b']], 'tag'],
      [['=', 'lines[*].sku', 1], 'line'],
    ] as const) {
      const plan = await crud.explain(SPACE, [condition], { timeoutMs });
      assert.deepEqual([plan.index, plan.isNarrow], [index, true]);
    }
  });

  it('puts only the entry into a cursor, which stays valid when a bound moves', async () => {
    const more = Array.from({ length: 100 }, (_, at) => `z${at}`);
    const row = { owner: 'ann', rank: 0, lines: [], address: { city: 'Zug', more } };
    await crud.insert(SPACE, { ...row, id: 20, tags: ['u', ...more] }, { timeoutMs });
    await crud.insert(SPACE, { ...row, id: 21, tags: ['w'] }, { timeoutMs });
    for (const [operand, first, second] of [
      ['tags[*]', 't', 'v'],
      ['address.city', 'Y', 'Z'],
    ] as const) {
      const options = { first: 1, timeoutMs };
      const { next: after } = await selectPage(crud, SPACE, [['>', operand, first]], options);
      assert(after !== null && after.length < 100);
      const page = await selectPage(crud, SPACE, [['>', operand, second]], { ...options, after });
      assert.deepEqual(page.rows.map(nameOf), ['ann:21']);
    }
  });

  it('rejects an "after" that is not one of its positions', async () => {
    for (const tags of [[5], [], ['a', 'b'], null]) {
      const after = { id: 1, owner: 'ann', tags };
      const select = crud.select(SPACE, [['=', 'tag', 'c']], { after, timeoutMs });
      await assert.rejects(select, { code: 'REQUEST_INVALID', field: 'after' });
    }
  });
});
