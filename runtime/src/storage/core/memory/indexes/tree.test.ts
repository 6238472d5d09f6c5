/**
 * Checks multi-level B+tree indexes against sorted arrays. The environment variable `RUNS` sets how many random seeds
 * are tried for each kind of primary key.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeWith } from '../../../../net/core/msgpack/encode.ts';
import { compareValues, type Tuple, type Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { transact } from '../../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import type { IteratorType, Transaction } from '../../engine.ts';
import { RowWriter } from '../../row-writer.ts';
import type { IndexOptions, IndexPart } from '../../spaces/space-definition.ts';
import { encodeTuple } from '../../spaces/tuple-bytes.ts';
import { MemoryEngine } from '../memory-engine.ts';

type KeyType = keyof typeof randomKeys;
const TYPES = Object.keys(randomKeys) as KeyType[];
const ITERATORS = ['EQ', 'REQ', 'GE', 'GT', 'LE', 'LT'] as const;
/**
 * How many rows a test run stores. `deep` is enough for a tree with two levels of inner nodes, and `shallow` for one
 * level. Only the first entry of `layouts` uses `deep`, unless the environment variable `RUNS` is set.
 */
const ROWS = { deep: 3600, shallow: 700 };
const PAGE = 4;

interface Layout {
  /** The types of the fields `a` and `b`. The nullable fields `c` and `d` follow, and then a serial number. */
  readonly types: readonly KeyType[];
  readonly primary: Omit<IndexOptions, 'name'>;
}

const layouts: Readonly<Record<string, Layout>> = {
  strings: { types: ['string', 'uuid', 'number', 'string'], primary: { parts: ['a'] } },
  'a HASH key': {
    types: ['uuid', 'integer', 'datetime', 'decimal'],
    primary: { type: 'hash', parts: ['a'] },
  },
  'two parts': {
    types: ['boolean', 'varbinary', 'string', 'unsigned'],
    primary: { parts: ['a', 'b'] },
  },
  'mixed numbers': {
    types: ['number', 'datetime', 'boolean', 'scalar'],
    primary: { parts: ['a', 'b'] },
  },
  'a collation': {
    types: ['string', 'unsigned', 'integer', 'string'],
    primary: { parts: [{ field: 'a', collation: 'unicode_ci' }] },
  },
};

const secondaries: readonly IndexOptions[] = [
  { name: 'c', unique: false, parts: ['c'] },
  { name: 'c_d', unique: false, parts: ['c', 'd'] },
  { name: 'd_a', unique: false, parts: [{ field: 'd', excludeNull: true }, 'a'] },
];

function compareBy(parts: readonly IndexPart[], a: Tuple, b: Tuple): number {
  for (const { field, collation } of parts) {
    const side = compareValues(a[field] as Value, b[field] as Value, collation);
    if (side !== 0) return side;
  }
  return 0;
}

/** Returns how many leading rows satisfy `holds`, by binary search. All matching rows must precede the others. */
function countWhile(rows: readonly Tuple[], holds: (row: Tuple) => boolean): number {
  let [left, right] = [0, rows.length];
  while (left < right) {
    const middle = (left + right) >>> 1;
    if (holds(rows[middle] as Tuple)) left = middle + 1;
    else right = middle;
  }
  return left;
}

const serials = (rows: readonly Tuple[]): readonly unknown[] => rows.map((row) => row[4]);

/** The reference model of an index: an array of rows, kept sorted by comparing decoded values. */
class SortedRows {
  readonly name: string;
  readonly parts: readonly IndexPart[];
  readonly #order: readonly IndexPart[];
  rows: Tuple[] = [];

  constructor(name: string, parts: readonly IndexPart[], primary: readonly IndexPart[]) {
    this.name = name;
    this.parts = parts;
    this.#order = [...parts, ...primary];
  }

  find(row: Tuple): Tuple | undefined {
    const found = this.rows[this.#placeOf(row)];
    return found !== undefined && compareBy(this.#order, found, row) === 0 ? found : undefined;
  }

  add(row: Tuple): void {
    if (this.parts.some(({ field, excludeNull }) => excludeNull === true && row[field] === null))
      return;
    this.rows.splice(this.#placeOf(row), 0, row);
  }

  remove(row: Tuple): void {
    const at = this.#placeOf(row);
    if (this.rows[at] === row) this.rows.splice(at, 1);
  }

  /** Returns the positions of the rows for a key that is the first `partCount` index parts of `row`. */
  range(row: Tuple, partCount: number, iterator: IteratorType): readonly [number, number] {
    const parts = this.parts.slice(0, partCount);
    const start = countWhile(this.rows, (each) => compareBy(parts, each, row) < 0);
    const end = countWhile(this.rows, (each) => compareBy(parts, each, row) <= 0);
    const { length } = this.rows;
    const ranges = {
      EQ: [start, end],
      REQ: [start, end],
      GE: [start, length],
      GT: [end, length],
      LE: [0, end],
      LT: [0, start],
      ALL: [0, length],
    } as const;
    return ranges[iterator];
  }

  /** Returns the first two pages of a select. */
  select(row: Tuple, partCount: number, iterator: IteratorType): readonly Tuple[] {
    const [from, to] = this.range(row, partCount, iterator);
    return ['REQ', 'LE', 'LT'].includes(iterator)
      ? this.rows.slice(Math.max(from, to - 2 * PAGE), to).reverse()
      : this.rows.slice(from, Math.min(to, from + 2 * PAGE));
  }

  #placeOf(row: Tuple): number {
    return countWhile(this.rows, (each) => compareBy(this.#order, each, row) < 0);
  }
}

/** Applies random writes to an engine and to the model. */
class Trial {
  engine = new MemoryEngine();
  readonly random: SeededRandom;
  readonly #layout: Layout;
  readonly #indexes: readonly SortedRows[];
  readonly #primary: SortedRows;
  #serial = 0;

  constructor(layout: Layout, seed: number) {
    this.random = new SeededRandom(seed);
    // Further seeds also try other types in the secondary indexes.
    const types = layout.types.map((type, at) =>
      seed > 1 && at > 1 ? this.random.pick(TYPES) : type,
    );
    this.#layout = { ...layout, types };
    const fields = types.map((type, at) => ({ name: 'abcd'.charAt(at), type, isNullable: at > 1 }));
    const definitions = transact(this.engine, (tx) => {
      tx.createSpace('rows', { format: [...fields, { name: 'serial', type: 'unsigned' }] });
      const all = [{ name: 'primary', unique: true, ...layout.primary }, ...secondaries];
      return all.map((index) => tx.createIndex('rows', index));
    });
    const primary = definitions[0]?.parts ?? [];
    this.#indexes = definitions.map(({ name, parts }) => new SortedRows(name, parts, primary));
    this.#primary = this.#indexes[0] as SortedRows;
  }

  get rows(): readonly Tuple[] {
    return this.#primary.rows;
  }

  newRow(): Tuple {
    const { random } = this;
    const values = this.#layout.types.map((type, at) =>
      at > 1 && random.chance(0.1) ? null : randomKeys[type](random),
    );
    return [...values, this.#serial++];
  }

  replace(tx: Transaction, row: Tuple): void {
    tx.replace('rows', row);
    const old = this.#primary.find(row);
    for (const index of this.#indexes) {
      if (old !== undefined) index.remove(old);
      index.add(row);
    }
  }

  /** Deletes most rows of a contiguous range of a random index, so that tree nodes become empty or merge. */
  deleteRun(tx: Transaction, count: number): void {
    const { rows } = this.random.pick(this.#indexes);
    const from = this.random.chance(0.2) ? 0 : this.random.integer(rows.length);
    for (const row of rows.slice(from, from + count)) {
      if (this.random.chance(0.1)) continue;
      const key = this.#primary.parts.map(({ field }) => row[field]);
      assert.equal(tx.delete('rows', key)?.[4], row[4]);
      for (const index of this.#indexes) index.remove(row);
    }
  }

  /** Runs one transaction with reads between its writes, and sometimes rolls it back. */
  write(inserts: number, deletes: number): void {
    const isKept = this.random.chance(0.85);
    const before = this.#indexes.map(({ rows }) => [...rows]);
    const work = (tx: Transaction): void => {
      for (let n = 0; n < inserts; n++) this.replace(tx, this.newRow());
      this.checkSelects(tx, 5);
      this.deleteRun(tx, deletes);
      this.checkSelects(tx, 5);
    };
    transact(this.engine, work, isKept);
    if (!isKept) for (const [at, index] of this.#indexes.entries()) index.rows = before[at] ?? [];
  }

  checkSelects(tx: Transaction, count: number): void {
    const { random } = this;
    const ordered = this.#indexes.slice(this.#layout.primary.type === 'hash' ? 1 : 0);
    for (let n = 0; n < count; n++) {
      const index = random.pick(ordered);
      const row =
        random.chance(0.3) || this.rows.length === 0 ? this.newRow() : random.pick(this.rows);
      const key = index.parts
        .slice(0, 1 + random.integer(index.parts.length))
        .map(({ field }) => row[field]);
      const options = { index: index.name, iterator: random.pick(ITERATORS), limit: PAGE };
      const first = tx.select('rows', key, options);
      const after = first.at(-1);
      const second = after === undefined ? [] : tx.select('rows', key, { ...options, after });
      assert.deepEqual(
        serials([...first, ...second]),
        serials(index.select(row, key.length, options.iterator)),
      );
      const [from, to] = index.range(row, key.length, options.iterator);
      assert.equal(tx.count('rows', key, { ...options, limit: Infinity }), to - from);
    }
  }

  checkAll(): void {
    transact(this.engine, (tx) => {
      for (const { name, rows } of this.#indexes)
        assert.deepEqual(serials(tx.select('rows', [], { index: name })), serials(rows), name);
      this.checkSelects(tx, 100);
    });
    const { memory, catalog } = this.engine;
    assert.equal(
      memory.budget.usedBytes,
      memory.arena.usedBytes + catalog.byName('rows').indexBytes,
    );
  }

  /** Replaces the test's engine with a new one that has loaded these snapshot and WAL payloads, and checks its rows. */
  recover(payloads: readonly Uint8Array[]): void {
    this.engine = new MemoryEngine();
    this.engine.beginLoad();
    for (const payload of payloads) this.engine.apply(payload);
    this.engine.endLoad();
    this.checkAll();
  }

  /** Takes a snapshot in chunks, with writes between the chunks. Returns the chunks, then the WAL of those writes. */
  snapshot(): readonly Uint8Array[] {
    this.engine.rows.take();
    const payloads: Uint8Array[] = [];
    for (
      let part = this.engine.scan(undefined, 60_000);
      ;
      part = this.engine.scan(part.next, 60_000)
    ) {
      payloads.push(part.payload.slice());
      if (part.next === undefined) return [...payloads, this.engine.rows.take().payload];
      this.write(20, 20);
    }
  }
}

describe('tree indexes', () => {
  for (const [name, layout] of Object.entries(layouts)) {
    it(`match sorted arrays through writes and recoveries, with ${name} in the primary key`, () => {
      for (let seed = 1; seed <= Number(process.env['RUNS'] ?? 1); seed++) {
        const trial = new Trial(layout, seed);
        const rows = name === 'strings' || 'RUNS' in process.env ? ROWS.deep : ROWS.shallow;
        while (trial.rows.length < rows) trial.write(300, 30);
        trial.checkAll();
        trial.recover([trial.engine.rows.take().payload]);
        trial.recover(trial.snapshot());
        while (trial.rows.length > 200) trial.write(10, 300);
        trial.checkAll();
      }
    });
  }

  const disorders: Readonly<Record<string, (rows: readonly Tuple[]) => readonly Tuple[]>> = {
    'in descending order': (rows) => rows.toReversed(),
    'in order except for the last': (rows) => [...rows.slice(1), ...rows.slice(0, 1)],
    'twice each': (rows) => rows.flatMap((row) => [row, row]),
  };
  for (const [name, disorder] of Object.entries(disorders)) {
    it(`load a snapshot that has its rows ${name}`, () => {
      const trial = new Trial(layouts['strings'] as Layout, 1);
      const schema = trial.engine.rows.take().payload;
      trial.write(1000, 0);
      assert.ok(trial.rows.length > 500);
      const space = trial.engine.catalog.byName('rows');
      const rows = new RowWriter();
      for (const row of disorder(trial.rows)) {
        const bytes = encodeWith((writer) => encodeTuple(space.definition, row, writer));
        rows.replace(space, bytes, 0, bytes.length);
      }
      trial.recover([schema, rows.take().payload]);
    });
  }

  it('read few tuples to find keys that share a long prefix', (context) => {
    const engine = new MemoryEngine();
    const url = (n: number): string =>
      `https://shop.example.com/catalog/products/${10_000 + ((n * 7919) % 5000)}`;
    transact(engine, (tx) => {
      tx.createSpace('pages', { format: [{ name: 'url', type: 'string' }] });
      tx.createIndex('pages', { name: 'primary', unique: true, parts: ['url'] });
      for (let n = 0; n < 5000; n++) tx.insert('pages', [url(n)]);
      const compare = context.mock.method(
        engine.catalog.byName('pages').primary().order,
        'compare',
      );
      for (let n = 0; n < 500; n++)
        assert.deepEqual(tx.select('pages', [url(n)], { iterator: 'GE', limit: 1 }), [[url(n)]]);
      assert.ok(compare.mock.callCount() < 500, `${compare.mock.callCount()} comparisons`);
    });
  });
});
