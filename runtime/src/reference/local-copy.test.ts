import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import { createShape, shapeOfOptions } from '../schema/spaces/core/space-shape.ts';
import { MemoryEngine } from '../storage/core/memory/memory-engine.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { readVersion } from '../storage/core/spaces/reference-spaces.ts';
import { hasDiverged, unevenMigration } from './core/judge-copy.ts';
import type { Summary } from './core/messages.ts';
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
  readonly local = new LocalCopy(() => 1);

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
