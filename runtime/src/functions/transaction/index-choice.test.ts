import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Page } from '../../roles/api/pages.ts';
import { type DefinedSpace, defineSpace } from '../../roles/api/spaces/define-space.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { SimulatedRowDatabase } from '../../test-doubles/simulated/simulated-row-database.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CallMeter } from './call-meter.ts';
import { openTransaction } from './local-space.ts';

type Conditions = readonly (readonly [string, string, unknown])[];
interface Issues {
  select(conditions: Conditions, options?: object): object[];
  pairs(conditions: Conditions, options?: object): Iterable<object>;
  page(conditions: Conditions, options: object): Page<object>;
  count(conditions: Conditions): number;
}

const ROWS = 120;
const QUERIES = 100;

function declare(engine: 'memory' | 'disk'): DefinedSpace {
  const inMemory = {
    slugs: { parts: ['team', 'slug'], type: 'hash', unique: true },
    cities: ['team', { field: 'place', path: 'city', type: 'string', isNullable: true }],
    tagged: ['team', { field: 'tags', path: '[*]', type: 'string' }],
  };
  return defineSpace({
    name: 'issue',
    engine,
    fields: {
      ...{ team: 'string', number: 'unsigned', assignee: 'string', state: 'unsigned' },
      ...{
        due: { type: 'unsigned', isNullable: true },
        rank: 'unsigned',
        slug: 'string',
        place: 'map',
        tags: 'array',
      },
    },
    primaryKey: ['team', 'number'],
    shardingKey: ['team'],
    indexes: {
      assigned: ['team', 'assignee'],
      board: ['team', 'state', 'rank'],
      deadlines: ['team', { field: 'due', excludeNull: true }],
      ranked: ['rank'],
      own_ranked: ['team', 'rank'],
      ...(engine === 'memory' ? inMemory : {}),
    },
  } as never);
}

function valuesOf(n: number) {
  return {
    number: n,
    assignee: `u${n % 10}`,
    state: n % 3,
    due: n % 4 === 0 ? null : n % 7,
    rank: n % 8,
    slug: `s${n}`,
    'place.city': n % 6 === 0 ? null : `c${n % 5}`,
    'tags[*]': `t${n % 12}`,
  };
}

function randomConditions(random: SeededRandom): Conditions {
  const near = valuesOf(random.integer(ROWS));
  return Array.from({ length: 1 + random.integer(3) }, () => {
    const operand = random.pick(Object.keys(near)) as keyof typeof near;
    const other = valuesOf(random.integer(ROWS))[operand];
    const operator = random.pick(['=', '=', '=', '=', '=', '>', '>=', '<', '<=', '!=', 'in']);
    if (operator === 'in') return [operator, operand, [near[operand], other]];
    return [operator, operand, operator === '=' ? near[operand] : other];
  });
}

for (const engine of ['memory', 'disk'] as const) {
  describe(`the index of a query for one key, in a ${engine} space`, async () => {
    const issues = declare(engine);
    const storage = new EngineStorage(undefined, new SimulatedRowDatabase());
    await createSpace(storage, issues);
    await storage.write((transaction) => {
      for (const team of ['a', 'b', 'c']) {
        for (let n = 0; n < ROWS; n++) {
          const { 'place.city': city, 'tags[*]': tag, ...plain } = valuesOf(n);
          const tags = n % 12 === 0 ? [] : [tag, 't1', tag];
          transaction.insert('issue', [7, team, ...Object.values(plain), { city }, tags]);
        }
      }
    });
    const { rowCount } = storage.engine.takeBatch(1, 1);
    storage.engine.disk?.flush(rowCount);
    storage.engine.disk?.flush(rowCount);

    const run = <T>(read: (space: Issues) => T) =>
      storage.read((transaction) => {
        const meter = new CallMeter();
        const keyed = { fn: 'r.f', key: ['b'], bucketId: 7 };
        const tx = openTransaction(transaction, { fn: 'r.f', keyed, mayWrite: false, meter });
        const result = read(tx(issues) as unknown as Issues);
        return { result, scanned: meter.scannedRows, suggested: meter.suggestedIndexes };
      });

    it('reads only the matching rows where the order stays the same', async () => {
      const mine = ['=', 'assignee', 'u3'] as const;
      const inMemory: Conditions[] = [
        [['=', 'slug', 's7']],
        [['=', 'place.city', 'c2']],
        [['=', 'tags[*]', 't5']],
      ];
      const queries: Conditions[] = [
        [mine],
        [['=', 'team', 'b'], mine],
        [mine, ['>=', 'number', 53], ['<', 'number', 80]],
        [['=', 'due', 3]],
        [['>', 'rank', 5]],
        [
          ['=', 'state', 1],
          ['<', 'rank', 3],
        ],
        ...(engine === 'memory' ? inMemory : []),
      ];
      for (const conditions of queries) {
        for (const order of ['asc', 'desc']) {
          const { result, scanned } = await run((space) => space.select(conditions, { order }));
          assert.ok(
            result.length > 0 && scanned <= result.length + 1,
            `${scanned}: ${JSON.stringify(conditions)}`,
          );
        }
      }
      const first = await run((space) => space.page([mine], { first: 5 }));
      const second = await run((space) =>
        space.page([mine], { first: 5, after: first.result.next }),
      );
      assert.deepEqual([first.scanned, second.scanned], [6, 6]);
    });

    it('suggests an index that has another order, and uses it for a count', async () => {
      const late = [['>', 'assignee', 'u8']] as const;
      const plain = await run((space) => space.select(late).length);
      const suggested = { space: 'issue', names: ['assigned'] };
      assert.deepEqual(plain, { result: 12, scanned: ROWS, suggested });
      const both = await run((space) => space.select([...late, ['>', 'due', 0]]));
      assert.deepEqual(both.suggested?.names, ['assigned', 'deadlines']);
      const narrow = { result: 12, scanned: 13, suggested: undefined };
      assert.deepEqual(
        await run((space) => space.select(late, { index: 'assigned' }).length),
        narrow,
      );
      const counted = engine === 'memory' ? { ...narrow, scanned: 0 } : narrow;
      assert.deepEqual(await run((space) => space.count(late)), counted);
    });

    it('returns what the ordering index returns, and scans no more', async () => {
      const random = new SeededRandom(1);
      for (let query = 0; query < QUERIES; query++) {
        const conditions = randomConditions(random);
        const order = [undefined, 'asc', 'desc'][random.integer(3)];
        const isRanked = conditions.some(
          ([operator, name]) => name === 'rank' && operator !== '!=',
        );
        const index = isRanked ? 'ranked' : 'primary';
        const named = await run((space) => space.select(conditions, { index, order }));
        const free = await run((space) => [...space.pairs(conditions, { order })]);
        const paged = await run((space) => {
          const rows: object[] = [];
          for (let after: string | null | undefined; after !== null && rows.length <= ROWS;) {
            const page = space.page(conditions, { first: 7, after, order });
            rows.push(...page.rows);
            after = page.next;
          }
          return rows;
        });
        const counted = await run((space) => space.count(conditions));
        const asked = JSON.stringify([conditions, order]);
        assert.deepEqual(free.result, named.result, asked);
        assert.deepEqual(paged.result, named.result, asked);
        assert.equal(counted.result, named.result.length, asked);
        assert.ok(free.scanned <= named.scanned + 1, asked);
      }
    });
  });
}
