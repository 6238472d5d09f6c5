import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import * as fc from 'fast-check';
import { SimulatedRowDatabase } from '../../test-doubles/simulated/simulated-row-database.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { CheckedRowDatabase } from '../checked-row-database.ts';
import { RowDamageError } from '../core/disk/entry-checksum.ts';
import type { OrderedRange, OrderedStore } from '../core/disk/ordered-store.ts';
import { SqliteRowDatabase } from './sqlite-row-database.ts';

const bytes = (...values: readonly number[]): Uint8Array => Uint8Array.from(values);

function entries(store: OrderedStore, range: OrderedRange, most = 1000): unknown {
  const found: unknown[] = [];
  store.walk(range, (key, value) => {
    found.push([key.join(), value.join()]);
    return found.length < most;
  });
  return found;
}

const everything = { from: bytes(0), to: bytes(255, 255) };
const key = fc
  .array(fc.constantFrom(0, 1, 2, 254), { minLength: 1, maxLength: 3 })
  .map((values) => bytes(...values));
/** Short and long values are stored differently, and a key may change from one to the other. */
const value = fc
  .tuple(fc.constantFrom(0, 1, 200, 201), fc.nat(255))
  .map(([length, byte]) => new Uint8Array(length).fill(byte));
const change = fc.record({
  entries: fc.array(fc.tuple(key, fc.option(value, { nil: undefined }))),
  fails: fc.boolean(),
});
const range = fc.record({ from: key, to: key, isDownward: fc.boolean(), most: fc.nat(3) });

describe('SqliteRowDatabase', () => {
  let workdir: string;
  let database: SqliteRowDatabase;

  beforeEach(async () => {
    workdir = await mkdtemp(path.join(tmpdir(), 'tonearm-rows-'));
    database = new SqliteRowDatabase({ workdir, bootId: 'first' });
    await database.open();
  });

  afterEach(async () => {
    await database.close();
    await rm(workdir, { recursive: true });
  });

  const pathOf = (file: string): string => path.join(workdir, 'disk-rows', file);

  /** Continues with the files as a killed process would leave them. */
  async function reopen(bootId: string): Promise<void> {
    const copy = await mkdtemp(path.join(tmpdir(), 'tonearm-rows-'));
    await cp(workdir, copy, { recursive: true });
    await database.close();
    await rm(workdir, { recursive: true });
    workdir = copy;
    database = new SqliteRowDatabase({ workdir, bootId });
    await database.open();
  }

  it('behaves like a sorted map, also inside a transaction', async () => {
    const property = fc.property(fc.array(change), fc.array(range), async (changes, ranges) => {
      await database.wipe();
      const oracle = new SimulatedRowDatabase();
      for (const { entries: wanted, fails } of changes) {
        const seen = [database, oracle].map((store: OrderedStore) => {
          const within: unknown[] = [];
          const work = (): void => {
            for (const [at, to] of wanted) {
              if (to === undefined) store.remove(at);
              else store.put(at, to);
              within.push(store.get(at)?.length, entries(store, everything));
            }
            if (fails) throw new Error('taken back');
          };
          if (fails) assert.throws(() => store.change(work), { message: 'taken back' });
          else store.change(work);
          return within;
        });
        assert.deepEqual(seen[0], seen[1]);
        assert.deepEqual(entries(database, everything), entries(oracle, everything));
      }
      for (const { most, ...each } of ranges) {
        assert.deepEqual(entries(database, each, most + 1), entries(oracle, each, most + 1));
        const first = { ...each, expected: 1 };
        assert.deepEqual(entries(database, first, 1), entries(oracle, each, 1));
      }
    });
    await fc.assert(property, { numRuns: 50 });
  });

  it('keeps its rows after an unclean exit in the same boot, and across a reboot after a close', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await reopen('first');
    assert.deepEqual(entries(database, everything), [['1', '2']]);
    await database.close();
    await reopen('second');
    assert.deepEqual(entries(database, everything), [['1', '2']]);
  });

  it('discards its rows if the machine rebooted without a close', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await reopen('second');
    assert.deepEqual(entries(database, everything), []);
    database.change(() => database.put(bytes(3), bytes(4)));
    assert.deepEqual(entries(database, everything), [['3', '4']]);
  });

  it('passes the checks of neighbours and ends while it is intact', async () => {
    const property = fc.property(fc.array(key), fc.array(range), async (keys, ranges) => {
      await database.wipe();
      const [checked, plain] = [new CheckedRowDatabase(database), new SimulatedRowDatabase()].map(
        (store) => {
          const read = () => ranges.map((one) => [entries(store, one), store.get(one.to)?.length]);
          let inside: unknown;
          store.change(() => {
            for (const one of keys) store.put(one, one);
            inside = read();
          });
          return [inside, read()];
        },
      );
      assert.deepEqual(checked, plain);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it('finds an entry that was asked for before the database was open', async () => {
    const first = new CheckedRowDatabase(database);
    first.change(() => first.put(bytes(1), bytes(2)));
    await first.close();
    database = new SqliteRowDatabase({ workdir, bootId: 'first' });
    const second = new CheckedRowDatabase(database);
    second.get(bytes(1));
    await second.open();
    assert.deepEqual(second.get(bytes(1)), bytes(2));
  });

  it('sets a damaged database aside, also after a close', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    database.markDamaged();
    await database.close();
    await reopen('first');
    assert.deepEqual(entries(database, everything), []);
    assert.deepEqual(await readdir(path.join(workdir, 'disk-rows')), ['checked.mdb.damaged']);
  });

  it('uses no file of 0.4.0, and starts empty after that release has run', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await database.close();
    for (const file of ['data.mdb', 'lock.mdb', 'opened.txt'])
      await writeFile(pathOf(file), 'closed', { flag: 'wx' });
    await reopen('first');
    assert.deepEqual(entries(database, everything), []);
    assert.deepEqual(await readdir(pathOf('.')), []);
  });

  it('deletes a database of 0.6.0, and leaves no marker that this release would trust', async () => {
    const marker = (): Promise<string> => readFile(pathOf('checked.txt'), 'utf8');
    for (const released of ['closed', 'first']) {
      database.change(() => database.put(bytes(1), bytes(2)));
      assert.notEqual(await marker(), 'first');
      await database.close();
      assert.notEqual(await marker(), 'closed');
      await writeFile(pathOf('checked.txt'), released);
      await reopen('first');
      assert.deepEqual(await readdir(pathOf('.')), []);
    }
  });

  it('takes no rows from the WAL of a file that was removed', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await rm(pathOf('checked.mdb'));
    await reopen('first');
    database.change(() => database.put(bytes(3), bytes(4)));
    assert.deepEqual(entries(database, everything), [['3', '4']]);
  });

  it('walks across batches in both directions, however many entries the caller expects', () => {
    const oracle = new SimulatedRowDatabase();
    const lengths = [0, 1, 127, 200, 201, 4096, 4097];
    for (const store of [database, oracle])
      store.change(() => {
        for (let at = 0; at < 400; at++) {
          const length = at % 20 === 0 ? (lengths[(at / 20) % lengths.length] as number) : 2;
          // A key may be a prefix of the next, and neither keys nor values are valid UTF-8.
          const id = bytes(1, at >> 1, ...(at % 2 === 0 ? [] : [0]));
          store.put(id, new Uint8Array(length).fill(at));
        }
      });
    for (const isDownward of [false, true]) {
      const all = entries(oracle, { ...everything, isDownward });
      for (const expected of [undefined, 1, 17, 400, Number.POSITIVE_INFINITY])
        assert.deepEqual(entries(database, { ...everything, isDownward, expected }), all);
    }
  });

  it('lets a visitor start another walk', () => {
    database.change(() => [1, 2].map((at) => database.put(bytes(at), bytes(at))));
    const seen: unknown[] = [];
    database.walk(everything, (at) => seen.push(at[0], entries(database, everything, 1)) > 0);
    assert.deepEqual(seen, [1, [['1', '1']], 2, [['1', '1']]]);
  });

  it('keeps its own WAL small under commits of uneven size', async () => {
    const random = new SeededRandom(1);
    for (let commit = 0; commit < 400; commit++)
      database.change(() => {
        for (let left = random.integer(random.chance(0.25) ? 300 : 4); left > 0; left--) {
          const at = bytes(1 + random.integer(250), random.integer(250));
          if (random.chance(0.8)) database.put(at, new Uint8Array(350));
          else database.remove(at);
        }
      });
    assert.ok((await stat(pathOf('checked.mdb-wal'))).size < 12 * 2 ** 20);
    assert.ok((await stat(pathOf('checked.mdb'))).size > 2 ** 21);
  });

  it('keeps the pages of a transaction in memory only up to a limit', () => {
    const piece = new Uint8Array(2 ** 20);
    const walMiB: number[] = [];
    database.change(() => {
      for (let at = 1; at <= 24; at++) {
        database.put(bytes(at), piece);
        if (at % 12 === 0) walMiB.push(statSync(pathOf('checked.mdb-wal')).size / 2 ** 20);
      }
    });
    assert.ok(walMiB[0]! < 1 && walMiB[1]! > 7, `the WAL had ${walMiB.join(' and ')} MiB`);
  });

  it('stores new entries in the room of deleted ones', () => {
    const forEach = (first: number, act: (key: Uint8Array) => void): void => {
      for (let high = 0; high < 40; high++) {
        database.change(() => {
          for (let low = 0; low < 50; low++) act(bytes(first, high, low));
        });
      }
    };
    const put = (at: Uint8Array): void => database.put(at, new Uint8Array(150 * at[2]!));
    forEach(1, put);
    const full = database.measure();
    forEach(1, (at) => database.remove(at));
    assert.ok(database.measure().liveBytes < full.liveBytes / 100);
    forEach(2, put);
    assert.ok(database.measure().fileBytes < 1.1 * full.fileBytes);
  });

  it('returns large values whole', () => {
    const large = new Uint8Array(2 ** 20).fill(7);
    for (let at = 0; at < 16; at++) database.change(() => database.put(bytes(at), large));
    for (let at = 0; at < 16; at++) assert.deepEqual(database.get(bytes(at)), large);
  });

  it('creates no folder until the first write', async () => {
    assert.deepEqual(await readdir(workdir), []);
    assert.equal(database.get(bytes(1)), undefined);
    assert.deepEqual(entries(database, everything), []);
    await database.wipe();
    await database.close();
    assert.deepEqual(await readdir(workdir), []);
    await reopen('second');
    database.change(() => database.put(bytes(1), bytes(2)));
    assert.deepEqual(await readdir(workdir), ['disk-rows']);
  });

  it('accepts keys of up to keyBytesMax bytes, and rejects longer ones', () => {
    const longest = new Uint8Array(database.keyBytesMax).fill(7);
    database.change(() => database.put(longest, bytes(1)));
    assert.deepEqual(database.get(longest), bytes(1));
    const longer = new Uint8Array(database.keyBytesMax + 1).fill(7);
    for (const store of [database, new SimulatedRowDatabase()]) {
      assert.throws(() => store.change(() => store.put(longer, bytes(1))));
      assert.throws(() => store.change(() => store.remove(longer)));
    }
  });

  it("passes on the errors of the caller's own code", () => {
    const ours = Object.assign(new Error('no space'), { errno: -28, errcode: 13 });
    const fail = (): never => {
      throw ours;
    };
    database.change(() => database.put(bytes(1), bytes(2)));
    const isOurs = (error: unknown): boolean => error === ours;
    assert.throws(() => database.change(fail), isOurs);
    assert.throws(() => database.walk(everything, fail), isOurs);
  });

  it('returns the right entries or reports damage, whichever part of the file is overwritten', async () => {
    let checked = new CheckedRowDatabase(database);
    const keys = Array.from({ length: 200 }, (_, at) => bytes(1, at));
    const read = (): unknown => [entries(checked, everything), keys.map((at) => checked.get(at))];
    checked.change(() => keys.map((at, n) => checked.put(at, new Uint8Array(2 * n).fill(n))));
    const expected = read();
    await database.close();
    const whole = await readFile(pathOf('checked.mdb'));
    const reasons = new Set<string>();
    for (let at = 0; at < whole.length; at += 2048) {
      await writeFile(pathOf('checked.mdb'), Buffer.from(whole).fill(at % 251, at, at + 512));
      await writeFile(pathOf('checked.txt'), 'sqlite closed');
      checked = new CheckedRowDatabase(database);
      await checked.open();
      try {
        assert.deepEqual(read(), expected);
      } catch (error) {
        if (!(error instanceof RowDamageError)) throw error;
        reasons.add(error.reason);
        assert.equal(await readFile(pathOf('checked.txt'), 'utf8'), 'damaged');
      }
      await checked.close();
    }
    assert.match([...reasons].join(), /not a database.*malformed/);
  });

  it('reports damage if SQLite cannot open its file on a healthy disk', async () => {
    await mkdir(pathOf('checked.mdb'), { recursive: true });
    assert.throws(() => database.change(() => undefined), RowDamageError);
  });

  it('prints no warning when it loads SQLite', () => {
    const script = `
      import { SqliteEntries } from '${new URL('./sqlite-entries.ts', import.meta.url).href}';
      process.on('warning', ({ message }) => /SQLite/.test(message) && console.log(message));
      console.log(new SqliteEntries(':memory:', (error) => error).measure().fileBytes > 0);`;
    const printed = execFileSync(process.execPath, ['--input-type=module', '-e', script]);
    assert.equal(String(printed), 'true\n');
  });
});
