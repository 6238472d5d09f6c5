import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { isOwnError } from '../foundation/app-error.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import { createShape, shapeOfOptions } from '../schema/spaces/core/space-shape.ts';
import { MemoryEngine } from '../storage/core/memory/memory-engine.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { ReferenceRows } from '../storage/core/memory/reference-rows.ts';
import { readVersion } from '../storage/core/spaces/reference-spaces.ts';
import { hasDiverged, unevenMigration } from './core/judge-copy.ts';
import { type Summary, summarySchema } from './core/messages.ts';
import { LocalCopy } from './local-copy.ts';

const declaration = {
  name: 'rate',
  fields: { code: 'string', number: 'unsigned' },
  primaryKey: ['code'],
  shardingKey: 'everywhere',
  indexes: { number: { parts: ['number'], unique: true } },
} as const;
const rates = defineSpace(declaration);

class Storage {
  readonly engine: MemoryEngine;
  readonly local = new LocalCopy();

  constructor(options: ConstructorParameters<typeof MemoryEngine>[0] = {}) {
    this.engine = new MemoryEngine(options);
  }

  run<T>(work: (transaction: MemoryTransaction) => T): T {
    const transaction = this.engine.begin();
    try {
      const result = work(transaction);
      transaction.commit();
      return result;
    } catch (error) {
      transaction.rollback();
      throw error;
    }
  }

  set(...rows: readonly (readonly unknown[])[]): this {
    this.run((transaction) => {
      if (transaction.space('rate') === undefined) createShape(transaction, shapeOfOptions(rates));
      transaction.references.open('rate');
      for (const [code] of transaction.select('rate', [])) transaction.delete('rate', [code]);
      for (const row of rows) transaction.insert('rate', row);
    });
    return this;
  }

  change(work: (transaction: MemoryTransaction) => unknown): void {
    this.run((transaction) => {
      transaction.references.open('rate');
      work(transaction);
    });
  }

  /** Returns the size of the tuples that a copy with this summary would be sent. */
  offeredBytes(asked: Summary): number {
    const { changed } = this.run((reader) => this.local.offer(reader, asked));
    return changed.reduce(
      (sum, { rows, difference }) => sum + rows.length + (difference?.removed.length ?? 0),
      0,
    );
  }

  /** Returns the number of WAL rows that the copy has written. */
  copyFrom(source: Storage): number {
    const before = this.engine.rows.count;
    const offer = source.run((reader) => source.local.offer(reader, this.summary));
    this.run((transaction) => this.local.apply(transaction, { ...offer, isOwner: true }));
    return this.engine.rows.count - before;
  }

  get summary(): Summary {
    return this.run((reader) => this.local.summary(reader));
  }

  get rows(): readonly string[] {
    return this.run((reader) => reader.select('rate', [])).map(String);
  }
}

describe('a copy of reference spaces', () => {
  it('creates a missing space, and then writes only the rows that differ', () => {
    const [owner, copy] = [new Storage().set(['a', 1], ['b', 2], ['c', 3]), new Storage()];
    copy.copyFrom(owner);
    assert.deepEqual(copy.summary, owner.summary);
    owner.set(['a', 1], ['b', 2], ['c', 3]);
    assert.equal(copy.copyFrom(owner), 1, 'Only the version is written.');
    owner.set(['a', 1], ['b', 3], ['d', 2]);
    assert.equal(copy.copyFrom(owner), 5);
    assert.deepEqual(copy.rows, ['a,1', 'b,3', 'd,2']);
    assert.deepEqual(copy.summary, owner.summary);
  });

  describe('of many rows', () => {
    const many = Array.from({ length: 3000 }, (_, at) => [`c-${at}`, 1000 + at]);
    const ROW_BYTES = encode(['c-7', 1007]).length;
    function givenCopy(): readonly [Storage, Storage] {
      const [owner, copy] = [new Storage().set(...many), new Storage()];
      copy.copyFrom(owner);
      assert.deepEqual(copy.summary, owner.summary);
      return [owner, copy];
    }

    it('gets only the row that has changed, and neither side reads the others', (t) => {
      const [owner, copy] = givenCopy();
      const read = t.mock.method(ReferenceRows.prototype, 'read');
      for (const number of [500, 501, 502]) {
        owner.change((rows) => rows.replace('rate', ['c-7', number]));
        assert.equal(owner.offeredBytes(copy.summary), 2 * ROW_BYTES);
      }
      assert.equal(copy.copyFrom(owner), 3);
      assert.deepEqual([copy.summary, copy.rows], [owner.summary, owner.rows]);
      assert.equal(read.mock.callCount(), 0);
    });

    it('gets the whole space if it lags beyond the history', () => {
      const [owner, copy] = givenCopy();
      for (const shift of [10_000, 20_000])
        for (const part of [many.slice(0, 1500), many.slice(1500)]) {
          owner.change((rows) => {
            for (const [code, number] of part) rows.replace('rate', [code, Number(number) + shift]);
          });
          assert.notDeepEqual(owner.summary, copy.summary);
        }
      assert.equal(
        owner.offeredBytes(copy.summary),
        owner.engine.catalog.byName('rate').tupleBytes,
      );
      copy.copyFrom(owner);
      assert.deepEqual([copy.summary, copy.rows], [owner.summary, owner.rows]);
    });

    it('stays right after more changes at once than are recorded', () => {
      const [owner, copy] = givenCopy();
      copy.copyFrom(owner.set(...many.slice(1)));
      assert.deepEqual([copy.summary, copy.rows], [owner.summary, owner.rows]);
    });
  });

  it('has the rows of the owner after any writes, rollbacks and missed versions', async () => {
    const write = fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.option(fc.nat(4)));
    const step = fc.record({ writes: fc.array(write, { maxLength: 3 }), puller: fc.nat(2) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
        const owner = new Storage().set(['a', 0]);
        const copies = [new Storage(), new Storage()];
        for (const { writes, puller } of steps) {
          try {
            owner.change((rows) => {
              for (const [code, number] of writes)
                if (number === null) rows.delete('rate', [code]);
                else rows.replace('rate', [code, number]);
            });
          } catch (error) {
            assert.ok(isOwnError(error, 'DUPLICATE_KEY'));
          }
          const copy = copies[puller];
          if (copy === undefined) continue;
          copy.copyFrom(owner);
          const fresh = owner.run((reader) => new LocalCopy().summary(reader));
          assert.deepEqual([copy.rows, copy.summary, owner.summary], [owner.rows, fresh, fresh]);
        }
      }),
      { numRuns: 25 },
    );
  });

  it('rejects changes if a migration has altered its rows since it asked', () => {
    const [owner, copy] = [new Storage().set(['a', 1], ['b', 2]), new Storage()];
    copy.copyFrom(owner);
    owner.change((rows) => rows.replace('rate', ['a', 3]));
    const offer = owner.run((reader) => owner.local.offer(reader, copy.summary));
    copy.run((rows) => {
      rows.references.openForMigration('rate');
      rows.delete('rate', ['b']);
    });
    assert.throws(() => copy.run((rows) => copy.local.apply(rows, { ...offer, isOwner: true })), {
      code: 'SCHEMA_CONFLICT',
    });
    copy.copyFrom(owner);
    assert.deepEqual(copy.rows, ['a,3', 'b,2']);
  });

  it('answers 0.6.0 with its digests and with whole spaces', () => {
    const owner = new Storage().set(['a', 1], ['b', 2]);
    const bytesOf = (number: number): Buffer =>
      Buffer.concat([encode(['a', 1]), encode(['b', number])]);
    const askedBy = (number: number): Summary =>
      summarySchema.parse({
        version: 0,
        digests: [
          { name: 'rate', digest: createHash('sha256').update(bytesOf(number)).digest('hex') },
        ],
      });
    assert.equal(owner.offeredBytes(askedBy(2)), 0);
    owner.change((rows) => rows.replace('rate', ['b', 3]));
    assert.equal(owner.offeredBytes(askedBy(3)), 0);
    const [offered] = owner.run((reader) => owner.local.offer(reader, askedBy(2))).changed;
    assert.deepEqual([offered?.rows, offered?.difference], [new Uint8Array(bytesOf(3)), undefined]);
  });

  it('is refreshed in a read-only cluster, whose owner rejects writes', () => {
    let isReadOnly = false;
    const options = { isClusterReadOnly: () => isReadOnly };
    const [owner, copy] = [new Storage(options).set(['a', 1]), new Storage(options)];
    copy.copyFrom(owner);
    owner.set(['b', 2]);
    isReadOnly = true;
    assert.throws(() => owner.set(['c', 3]), { code: 'READ_ONLY' });
    copy.copyFrom(owner);
    assert.deepEqual(copy.rows, ['b,2']);
  });

  it('is refreshed when the memory is full', () => {
    const [owner, copy] = [new Storage().set(['a', 1]), new Storage({ memoryBytes: 32 << 20 })];
    copy.copyFrom(owner);
    copy.run((transaction) => {
      transaction.createSpace('filler', { format: [{ name: 'id', type: 'unsigned' }] });
      transaction.createIndex('filler', { name: 'primary', parts: ['id'] });
    });
    assert.throws(
      () => {
        for (let id = 0; ; id++) copy.run((rows) => rows.insert('filler', [id, 'x'.repeat(2000)]));
      },
      { code: 'MEMORY_FULL' },
    );
    copy.copyFrom(owner.set(['a'.repeat(2000), 2]));
    assert.deepEqual(copy.summary, owner.summary);
  });

  it('stays as it is if its space has other fields', () => {
    const copy = new Storage();
    const fields = { number: 'unsigned', code: 'string' } as const;
    copy.run((rows) => createShape(rows, shapeOfOptions(defineSpace({ ...declaration, fields }))));
    assert.throws(
      () => copy.copyFrom(new Storage().set(['a', 1])),
      /"rate" has the same definition/,
    );
    assert.equal(copy.summary.version, 0);
  });

  it('is replaced by an owner that has lost writes', () => {
    const [owner, copy] = [new Storage().set(['kept', 1]), new Storage()];
    copy.copyFrom(new Storage().set(['kept', 1]).set(['lost', 2]));
    assert.ok(hasDiverged(owner.summary, copy.summary));
    owner.set(['new', 3]);
    assert.ok(
      hasDiverged(owner.summary, copy.summary),
      'The versions are equal, but not the rows.',
    );
    const { version } = copy.summary;
    owner.run((transaction) => transaction.references.outrank(version));
    assert.ok(!hasDiverged(owner.summary, copy.summary));
    copy.copyFrom(owner);
    assert.deepEqual(copy.rows, ['new,3']);
  });

  it('waits only for migrations that have changed a reference space on one side', () => {
    const done = (name: string, ...spaces: string[]) => ({ name, spaces, isDone: true });
    const first = done('1', 'rate');
    const second = done('2', 'rate');
    assert.equal(unevenMigration(['rate'], [first, second], [first]), '2');
    assert.equal(unevenMigration(['rate'], [], [first]), '1');
    assert.equal(unevenMigration(['rate'], [{ ...first, isDone: false }], [first]), '1');
    assert.equal(unevenMigration(['rate'], [first, done('2', 'order')], [first]), undefined);
    assert.equal(unevenMigration(['rate'], [first, second], [done('2')]), undefined);
  });

  it('opens the WAL rows that were first written for it', () => {
    const storage = new Storage();
    storage.engine.apply(readFileSync(new URL('testdata/reference-rows.msgpack', import.meta.url)));
    assert.deepEqual(storage.rows, ['EUR,978', 'USD,840']);
    assert.equal(storage.run(readVersion), 1_798_740_000_000);
    assert.throws(() => storage.run((rows) => rows.delete('rate', ['EUR'])), /reference space/);
  });
});
