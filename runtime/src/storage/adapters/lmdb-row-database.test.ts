import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import fc from 'fast-check';
import { residentBytes } from '../../foundation/node/resident-memory.ts';
import { SimulatedRowDatabase } from '../../test-doubles/simulated/simulated-row-database.ts';
import { CheckedRowDatabase } from '../checked-row-database.ts';
import type { OrderedRange, OrderedStore } from '../core/disk/ordered-store.ts';
import { LmdbRowDatabase } from './lmdb-row-database.ts';

const bytes = (...values: readonly number[]): Uint8Array => Uint8Array.from(values);

function entries(store: OrderedStore, range: OrderedRange, most = 1000): unknown {
  const found: unknown[] = [];
  store.walk(range, (key, value) => {
    found.push([[...key], [...value]]);
    return found.length < most;
  });
  return found;
}

const everything = { from: bytes(0), to: bytes(255, 255) };
const key = fc
  .array(fc.constantFrom(0, 1, 2, 254), { minLength: 1, maxLength: 3 })
  .map((values) => bytes(...values));
const value = fc.uint8Array({ maxLength: 3 });
const change = fc.record({
  entries: fc.array(fc.tuple(key, fc.option(value, { nil: undefined }))),
  fails: fc.boolean(),
});
const range = fc.record({ from: key, to: key, isDownward: fc.boolean(), most: fc.nat(3) });

describe('LmdbRowDatabase', () => {
  let workdir: string;
  let database: LmdbRowDatabase;

  beforeEach(async () => {
    workdir = await mkdtemp(path.join(tmpdir(), 'tonearm-rows-'));
    database = new LmdbRowDatabase({ workdir, bootId: 'first' });
    await database.open();
  });

  afterEach(async () => {
    await database.close();
    await rm(workdir, { recursive: true });
  });

  async function reopen(bootId: string): Promise<void> {
    database = new LmdbRowDatabase({ workdir, bootId });
    await database.open();
  }

  it('behaves like a sorted map, also inside a transaction', async () => {
    const property = fc.asyncProperty(
      fc.array(change),
      fc.array(range),
      async (changes, ranges) => {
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
        }
      },
    );
    await fc.assert(property, { numRuns: 100 });
  });

  it('keeps its rows after an unclean exit in the same boot, and across a reboot after a close', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await reopen('first');
    assert.deepEqual(entries(database, everything), [[[1], [2]]]);
    await database.close();
    await reopen('second');
    assert.deepEqual(entries(database, everything), [[[1], [2]]]);
  });

  it('discards its rows if the machine rebooted without a close', async () => {
    database.change(() => database.put(bytes(1), bytes(2)));
    await reopen('second');
    assert.deepEqual(entries(database, everything), []);
    database.change(() => database.put(bytes(3), bytes(4)));
    assert.deepEqual(entries(database, everything), [[[3], [4]]]);
  });

  it('passes the checks of neighbours and ends while it is intact', async () => {
    const property = fc.asyncProperty(fc.array(key), fc.array(range), async (keys, ranges) => {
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
    database = new LmdbRowDatabase({ workdir, bootId: 'first' });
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
    const folder = path.join(workdir, 'disk-rows');
    database.change(() => database.put(bytes(1), bytes(2)));
    await database.close();
    for (const file of ['data.mdb', 'lock.mdb', 'opened.txt'])
      await writeFile(path.join(folder, file), 'closed', { flag: 'wx' });
    await reopen('first');
    assert.deepEqual(entries(database, everything), []);
    assert.deepEqual(await readdir(folder), []);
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

  it('returns large values whole, and its mapped pages do not count as memory', () => {
    const large = new Uint8Array(2 ** 20).fill(7);
    for (let at = 0; at < 16; at++) database.change(() => database.put(bytes(at), large));
    const uncounted = (): number => process.memoryUsage.rss() - residentBytes();
    const before = uncounted();
    for (let at = 0; at < 16; at++) assert.deepEqual(database.get(bytes(at)), large);
    if (process.platform === 'linux') assert.ok(uncounted() - before > 8 * large.length);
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

  it('reports only errors with a number as disk failures', () => {
    const thrownFor = (cause: Error): unknown => {
      try {
        database.change(() => {
          throw cause;
        });
        return undefined;
      } catch (error) {
        return error;
      }
    };
    const ours = Object.assign(new RangeError('out of range'), { code: 'ERR_OUT_OF_RANGE' });
    assert.equal(thrownFor(ours), ours);
    const noRoom = thrownFor(Object.assign(new Error('no space'), { code: 28 }));
    assert.match(String(noRoom), /The disk is full \(ENOSPC\): disk-rows/);
    const failed = thrownFor(Object.assign(new Error('input/output'), { code: 5 }));
    assert.match(String(failed), /The disk has failed \(EIO\): disk-rows.* partly written/);
  });
});
