import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { decode } from '../../net/core/msgpack/decode.ts';
import { readLost } from '../../replication/merge/core/read-lost.ts';
import { transactionsOf } from '../../replication/merge/core/wal-rows.ts';
import { decisionOf, decisionTuple } from '../../storage/core/buckets/lock-spaces.ts';
import { holdFor, LockedEngine } from '../../test-doubles/storages/locked-engine.ts';
import { applyIntent, discardIntent, readIntent, runHeld, storeIntent } from './intents.ts';
import { keepLockSpaces } from './lock-spaces.ts';

const LOCKED = { code: 'BUCKET_MOVING', message: /Bucket 1 is locked/ };

describe('held writes', () => {
  for (const engine of ['memory', 'disk'] as const) {
    it(`stay invisible until they are applied, also on a follower (${engine})`, async () => {
      const leader = await LockedEngine.open(engine);
      leader.now((rows) => {
        rows.insert('wallets', ['ann', 1, 10]);
        rows.insert('wallets', ['bob', 1, 5]);
      });
      leader.hold(1, (rows) => rows.update('wallets', ['ann'], [['+', 'balance', 1]]));
      const seen = leader.hold(1, (rows) => {
        rows.delete('wallets', ['bob']);
        rows.insert('wallets', ['cy', 1, 0]);
        return rows.update('wallets', ['ann'], [['+', 'balance', 1]]);
      });
      assert.deepEqual(seen, ['ann', 1, 12]);
      assert.deepEqual(leader.balances(), { ann: 10, bob: 5 });
      const follower = leader.follower();
      for (const copy of [leader, follower]) {
        assert.throws(() => copy.now((rows) => rows.insert('wallets', ['di', 1, 0])), LOCKED);
        assert.throws(() => copy.now((rows) => rows.delete('wallets', ['ann'])), LOCKED);
        assert.throws(() => copy.now((rows) => rows.replace('wallets', ['ann', 2, 0])), LOCKED);
        copy.now((rows) => rows.insert('wallets', ['eve', 2, 0]));
        copy.now((rows) => rows.insert('_decision', [1, 'a', [], 0, 'f', null]));
        copy.isReadOnly = true;
        copy.now((rows) => applyIntent(rows, 1));
        assert.deepEqual(copy.balances(), { ann: 12, cy: 0, eve: 0 });
        assert.equal(copy.engine.buckets.locks.count, 0);
      }
    });
  }

  it('are accepted with full memory unless they grow the rows', async () => {
    const leader = await LockedEngine.open('memory', 32 * 2 ** 20);
    const full = { code: 'MEMORY_FULL' };
    const ids: string[] = [];
    for (const length of [50_000, 2000, 8]) {
      assert.throws(() => {
        for (;;) {
          const id = String(ids.length).padStart(length, '0');
          leader.now((rows) => rows.insert('wallets', [id, 1, 0]));
          ids.push(id);
        }
      }, full);
    }
    const [first, second = ''] = ids;
    const holdAndApply = (step: Parameters<typeof leader.hold>[1]): void => {
      leader.hold(1, step);
      leader.now((rows) => rows.insert('_decision', [2, String(ids.pop()), [], 0, 'f', null]));
      leader.now((rows) => applyIntent(rows, 1));
    };
    assert.throws(() => holdAndApply((rows) => rows.insert('wallets', [`${second}x`, 1, 0])), full);
    assert.throws(() => holdAndApply((rows) => rows.insert('wallets', ['new-user', 1, 0])), full);
    holdAndApply((rows) => rows.get('wallets', [first]));
    holdAndApply((rows) => rows.update('wallets', [second], [['+', 'balance', 1]]));
    holdAndApply((rows) => {
      rows.insert('wallets', ['new-user', 1, 2]);
      rows.delete('wallets', [first]);
    });
    const balances = leader.balances();
    assert.deepEqual(
      [balances[first ?? ''], balances[second], balances['new-user']],
      [undefined, 1, 2],
    );
  });

  it('keep their lock if a row has changed, or the transaction is rolled back', async () => {
    const leader = await LockedEngine.open();
    const { writes } = leader.now((rows) =>
      runHeld(rows, 1, () => rows.insert('wallets', ['ann', 1, 1])),
    );
    leader.now((rows) => rows.insert('wallets', ['ann', 1, 7]));
    leader.now((rows) => storeIntent(rows, { ...holdFor(1), keys: [['ann']], writes }));
    assert.throws(() => leader.now((rows) => applyIntent(rows, 1)), /its row has changed/);
    const { locks } = leader.engine.buckets;
    assert.deepEqual([locks.holdsKey(1, ['ann']), locks.holdsKey(1, ['bob'])], [true, false]);
    leader.now((rows) => discardIntent(rows, 1));
    assert.equal(
      leader.now((rows) => readIntent(rows, 1)),
      undefined,
    );
    assert.deepEqual(leader.balances(), { ann: 7 });
  });

  it('are rejected if they might not apply', async () => {
    const leader = await LockedEngine.open();
    assert.throws(
      () => leader.hold(1, (rows) => rows.insert('wallets', ['ann', 2, 0])),
      /own bucket/,
    );
    assert.throws(
      () => leader.hold(1, (rows) => rows.insert('wallets', ['a'.repeat(300_000), 1, 0])),
      /may write 262144 bytes/,
    );
    assert.throws(() => leader.hold(3, () => 0), { code: 'BUCKET_MOVING', message: /is moving/ });
    leader.now((rows) => rows.createIndex('wallets', { name: 'balance', parts: ['balance'] }));
    assert.throws(
      () => leader.hold(1, (rows) => rows.insert('wallets', ['ann', 1, 0])),
      /unique index "balance" lacks the sharding key/,
    );
    assert.deepEqual(leader.balances(), {});
    assert.equal(leader.engine.buckets.locks.count, 0);
  });
});

describe('the spaces of locks', () => {
  const decision = { bucketId: 2, attemptId: 'a', holds: [[1, 'hold']], time: 5, fn: 'f' } as const;

  it('open the WAL rows that were first written for them', () => {
    const storage = new LockedEngine();
    storage.engine.apply(readFileSync(new URL('testdata/intent-rows.msgpack', import.meta.url)));
    assert.deepEqual(storage.engine.buckets.locks.holdOf(1), { ...holdFor(1), note: null });
    storage.now((rows) => applyIntent(rows, 1));
    assert.deepEqual(storage.balances(), { ann: 11, cy: 0 });
    const [stored = []] = storage.now((rows) => rows.select('_decision', []));
    assert.deepEqual(decisionOf(stored), { ...decision, note: null });
  });

  it('are never merged, and neither are the rows that were written with them', async () => {
    const leader = await LockedEngine.open();
    const merged = (): unknown => {
      const [transaction] = transactionsOf(leader.engine.takeBatch(1, 1));
      const nameOf = (id: number): string | undefined => leader.engine.catalog.findId(id)?.name;
      const { changes, objection } = readLost(transaction!, { changed: {}, blocked: null }, nameOf);
      return [changes.map(({ space }) => space), objection?.mayApply];
    };
    leader.engine.rows.take();
    leader.hold(1, (rows) => rows.insert('wallets', ['ann', 1, 1]));
    assert.deepEqual(merged(), [[], undefined]);
    leader.now((rows) => applyIntent(rows, 1));
    assert.deepEqual(merged(), [['wallets'], false]);
    leader.now((rows) => {
      rows.insert('wallets', ['bob', 2, 1]);
      rows.insert('_decision', decisionTuple(decision));
    });
    assert.deepEqual(merged(), [['wallets'], false]);
  });

  it('are in a snapshot only while they are needed', async () => {
    const leader = await LockedEngine.open();
    const hasLockSpace = (): boolean =>
      (decode(leader.engine.scan(undefined, 1 << 20).payload) as number[][]).some(
        ([kind]) => kind === 15,
      );
    leader.hold(1, () => 0);
    assert.equal(await keepLockSpaces(leader, { hasSteps: false }), false);
    assert.equal(hasLockSpace(), true);
    leader.now((rows) => discardIntent(rows, 1));
    assert.equal(await keepLockSpaces(leader, { hasSteps: false }), true);
    assert.equal(hasLockSpace(), false);
  });
});
