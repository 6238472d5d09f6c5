/** Tests that a query is planned once for its shape, and that a remembered plan does what a fresh one does. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { inspect } from 'node:util';
import type { CrudSpace } from '../../crud/core/crud-space.ts';
import { planSelect, type SelectQuery } from '../../crud/core/select/plan-select.ts';
import { RowScan } from '../../crud/core/select/scan-rows.ts';
import { readableSpaces } from '../../crud/storage/storage-spaces.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Page } from '../../roles/api/pages.ts';
import { type DefinedSpace, defineSpace } from '../../roles/api/spaces/define-space.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import {
  type ModelCondition,
  type ModelQuery,
  type ModelRow,
  modelSpace,
  OWNERS,
  randomQuery,
  randomRows,
  withOtherValues,
} from '../../test-doubles/storages/condition-model.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CallMeter } from './call-meter.ts';
import { KeyScope } from './key-scope.ts';
import { type LocalQuery, planScan } from './local-plan.ts';
import { openTransaction } from './local-space.ts';
import { SpaceLayout } from './space-layout.ts';

const SHAPES = 25;
const CALLS = 4;
const BUCKETS = 5;
const SPACE = modelSpace.name;
const things = modelSpace as unknown as DefinedSpace;

interface Scanned {
  select(conditions: unknown, options?: object): ModelRow[];
  page(conditions: unknown, options: object): Page<ModelRow>;
  count(conditions: unknown): number;
}

const callOf = (owner: string) => ({
  fn: 'r.f',
  key: [owner],
  bucketId: OWNERS.indexOf(owner) + 1,
});

async function start(random: SeededRandom): Promise<{ storage: EngineStorage; rows: ModelRow[] }> {
  const storage = new EngineStorage();
  await createSpace(storage, modelSpace);
  const rows = randomRows(random).map(
    (row): ModelRow => ({ ...row, bucket_id: callOf(row['owner'] as string).bucketId }),
  );
  await storage.write((transaction) => {
    for (const row of rows)
      transaction.insert(
        SPACE,
        modelSpace.format.map(({ name }) => row[name]),
      );
  });
  return { storage, rows };
}

/** Returns an engine whose spaces have new definition objects, for which nothing is remembered. */
function forgetful(engine: MemoryTransaction): MemoryTransaction {
  return new Proxy(engine, {
    get(target, name): unknown {
      if (name === 'space')
        return (space: string) => target.space(space) && { ...target.space(space) };
      const member: unknown = Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

function outcomeOf(work: () => unknown): unknown {
  try {
    return { result: work() };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return { code: error.code, field: error.field, message: error.message };
  }
}

/** Half of the shapes compare one operand several times, so that their plans depend on how the values relate. */
function randomShape(random: SeededRandom): ModelQuery {
  const query = randomQuery(random);
  const [, operand, value = null] = query.conditions.find(([operator]) => operator !== 'in') ?? [];
  if (operand === undefined || random.integer(2) === 0) return query;
  const again = (): ModelCondition => [random.pick(['=', '>', '>=', '<', '<=']), operand, value];
  return { ...query, conditions: [again(), again(), ...query.conditions.slice(0, 2)] };
}

function inFunction(
  engine: MemoryTransaction,
  owner: string | undefined,
  query: ModelQuery,
): unknown {
  const { conditions, options } = query;
  const meter = new CallMeter();
  const keyed = owner === undefined ? undefined : callOf(owner);
  const tx = openTransaction(engine, { fn: 'r.f', keyed, mayWrite: false, meter });
  return outcomeOf(() => {
    const space = tx(things) as unknown as Scanned;
    const page = space.page(conditions, { ...options, first: 2 });
    const next = space.page(conditions, { ...options, first: 2, after: page.next });
    const all = space.select(conditions, options);
    return { all, page, next, count: space.count(conditions), scanned: meter.scannedRows };
  });
}

function inCrud(engine: MemoryTransaction, space: CrudSpace, query: SelectQuery): unknown {
  return outcomeOf(() => {
    const plan = planSelect(space, query, BUCKETS);
    const scan = new RowScan({ ...plan, space: space.definition, rowsMax: 100, bytesMax: 1e6 });
    while (!scan.isOver) scan.step(engine, 100);
    return { plan, rows: scan.rows };
  });
}

describe('a remembered plan', () => {
  it('gives the rows and errors of a fresh one, with any values and after each change of schema', async () => {
    const random = new SeededRandom(1);
    const { storage, rows } = await start(random);
    const shapes = Array.from({ length: SHAPES }, () => randomShape(random));
    const seen = { rows: 0, errors: 0 };
    const compare = (engine: MemoryTransaction, space: CrudSpace, shape: ModelQuery): void => {
      const owner = OWNERS[random.integer(OWNERS.length + 1)];
      const query = { ...shape, conditions: withOtherValues(random, shape.conditions, owner) };
      const more = random.pick<Omit<SelectQuery, 'conditions'>>([
        {},
        {},
        { after: random.pick(rows), first: random.pick([3, -3]) },
        { bucketId: 1 + random.integer(BUCKETS), fields: [random.pick(['rank', 'name'])] },
      ]);
      const asked = inspect([owner, query, more], { depth: 6 });
      const local = inFunction(engine, owner, query);
      assert.deepEqual(local, inFunction(forgetful(engine), owner, query), asked);
      const select = { ...query.options, ...more, conditions: parseConditions(query.conditions) };
      const fresh = { ...space, definition: { ...space.definition } };
      assert.deepEqual(inCrud(engine, space, select), inCrud(engine, fresh, select), asked);
      const { result } = local as { result?: { count: number } };
      if (result === undefined) seen.errors += 1;
      else seen.rows += result.count;
    };
    const compareAll = (): Promise<void> =>
      storage.read((engine) => {
        const space = readableSpaces(engine, SPACE)[0] ?? assert.fail();
        for (const shape of shapes)
          for (let call = 0; call < CALLS; call++) compare(engine, space, shape);
      });
    await compareAll();

    const ranked = { name: 'ranked', parts: ['owner', 'rank'], unique: false };
    const build = storage.engine.beginIndex(SPACE, ranked, 0) ?? assert.fail();
    assert(build.step(5));
    await compareAll();

    await storage.write((transaction) => {
      transaction.createIndex(SPACE, ranked);
      // The new index takes over the name of a field, and compares it with a collation.
      const parts = [{ field: 'owner', collation: 'unicode_ci' } as const];
      transaction.createIndex(SPACE, { name: 'owner', parts, unique: false });
    });
    await compareAll();

    await storage.write((transaction) => {
      for (const index of ['ranked', 'name_price', 'city', 'hashed'])
        transaction.dropIndex(SPACE, index);
    });
    await compareAll();
    assert(seen.rows > 500 && seen.errors > 25, inspect(seen));
  });

  it('follows a field that is renamed, even to the former name of another', async () => {
    const declare = (first: string, second: string): DefinedSpace =>
      defineSpace({
        name: 'pair',
        fields: {
          owner: 'string',
          id: 'unsigned',
          [first]: { type: 'unsigned', storedAs: 'left' },
          [second]: { type: 'unsigned', storedAs: 'right' },
        },
        primaryKey: ['owner', 'id'],
        shardingKey: ['owner'],
        indexes: { by_first: ['owner', first] },
      } as never);
    const [before, after] = [declare('a', 'b'), declare('b', 'a')];
    const storage = new EngineStorage();
    await createSpace(storage, before);
    await storage.write((engine) => {
      for (let id = 0; id < 4; id++) engine.insert('pair', [1, 'ann', id, id, 3 - id]);
      const call = { fn: 'r.f', keyed: callOf('ann'), mayWrite: false, meter: new CallMeter() };
      const found = [before, after, before].map((declared) => {
        const space = openTransaction(engine, call)(declared) as unknown as Scanned;
        return space.select([['=', 'a', 1]]).map(({ id }) => id);
      });
      assert.deepEqual(found, [[1], [2], [1]]);
    });
  });
});

describe('calls of one shape', async () => {
  const { storage, rows } = await start(new SeededRandom(2));
  type Shape = (n: number) => readonly [readonly ModelCondition[], Omit<LocalQuery, 'use'>?];
  const shapes: Readonly<Record<string, Shape>> = {
    'no condition': () => [[]],
    'an equality': (n) => [[['=', 'rank', n]]],
    'a range': (n) => [
      [
        ['>', 'id', n],
        ['<', 'id', 20 - n],
      ],
    ],
    'a list': (n) => [[['in', 'id', Array.from({ length: n + 1 }, (_, at) => at)]]],
    'a named index': (n) => [[['>=', 'name', `n${n}`]], { index: 'name_price', order: 'desc' }],
    'a later page': (n) => [[['>', 'id', n]], { after: rows[n] }],
  };

  for (const [name, shape] of Object.entries(shapes)) {
    it(`share a plan for ${name}`, () =>
      storage.read((engine) => {
        const layout = SpaceLayout.of(engine, things);
        // Each run of the planner makes a new list of sort parts.
        const made = new Set<unknown>();
        for (let n = 0; n < 20; n++) {
          const [given, options] = shape(n);
          const conditions = parseConditions(given);
          const scope = new KeyScope(callOf(OWNERS[n % OWNERS.length] as string), layout);
          for (const use of ['rows', 'count'] as const)
            made.add(planScan({ engine, layout, scope }, conditions, { ...options, use }).order);
          made.add(planSelect(layout.stored, { ...options, conditions }, BUCKETS).order);
        }
        assert.equal(made.size, 3);
      }));
  }

  it('start at the higher of two lower bounds, whichever it is', () =>
    storage.read((engine) => {
      const { stored } = SpaceLayout.of(engine, things);
      const starts = [
        [2, 8],
        [8, 2],
        [3, 9],
        [9, 3],
      ].map((bounds) => {
        const conditions = parseConditions(bounds.map((bound) => ['>', 'id', bound]));
        return planSelect(stored, { conditions }, BUCKETS).key;
      });
      assert.deepEqual(starts, [[8], [8], [9], [9]]);
    }));
});
