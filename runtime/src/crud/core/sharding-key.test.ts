import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { decimal } from '../../net/core/values/decimal.ts';
import type { Value } from '../../net/core/values/values.ts';
import {
  DEFAULT_SHARDING_FUNCTION,
  shardingFunctionNames,
} from '../../sharding/core/sharding-functions.ts';
import { keyHashOf } from '../../sharding/queue/core/queued-call.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { ReferenceEngine } from '../../test-doubles/reference-engine/reference-engine.ts';
import type { CrudSpace } from './crud-space.ts';
import { bucketOfKey, keyHashIn, placeKey, placeTuple } from './sharding-key.ts';

const bucketCount = 3000;

function space(
  primary: readonly string[],
  key = primary,
  func = DEFAULT_SHARDING_FUNCTION,
): CrudSpace {
  const transaction = new ReferenceEngine().begin();
  transaction.createSpace('goods', {
    format: [
      { name: 'id', type: 'number' },
      { name: 'bucket_id', type: 'unsigned' },
      { name: 'name', type: 'string' },
      { name: 'code', type: 'uuid', isNullable: true },
    ],
  });
  transaction.createIndex('goods', { name: 'pk', parts: primary });
  transaction.createIndex('goods', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
  const definition = transaction.space('goods') as SpaceDefinition;
  return { definition, sharding: { key, func } };
}

const plain = space(['id']);

describe('keyHashIn', () => {
  it("returns the hash of a function's call for the key, under every sharding function", () => {
    for (const func of shardingFunctionNames) {
      const goods = space(['name', 'id'], ['name'], func);
      assert.equal(keyHashIn(goods, [1, 5, 'tea'], false), keyHashOf(['tea']));
      assert.equal(keyHashIn(goods, ['tea', 1], true), keyHashOf(['tea']));
    }
  });
});

describe('placeTuple', () => {
  it('fills in the bucket of the primary key', () => {
    const placed = { tuple: [1, 477, 'x'], bucketId: 477 };
    assert.deepEqual(placeTuple(plain, [1, null, 'x'], { bucketCount }), placed);
    assert.deepEqual(placeTuple(plain, [1], { bucketCount }), { tuple: [1, 477], bucketId: 477 });
  });

  it('names the field of the sharding key that is a map or an array', () => {
    const byBoth = space(['id', 'name']);
    for (const value of [{ a: 1 }, [1]]) {
      assert.throws(() => placeTuple(byBoth, [1, null, value], { bucketCount }), {
        code: 'REQUEST_INVALID',
        field: 'name',
      });
    }
  });

  it('uses the bucket that the caller specifies', () => {
    const own = { tuple: [1, 5], bucketId: 5 };
    assert.deepEqual(placeTuple(plain, [1, null], { bucketCount, bucketId: 5 }), own);
    assert.deepEqual(placeTuple(plain, [1, 5], { bucketCount, bucketId: 5 }), own);
  });

  it('uses the bucket in the row, and checks it against the key unless told not to', () => {
    const own = { tuple: [1, 477], bucketId: 477 };
    assert.deepEqual(placeTuple(plain, [1, 477], { bucketCount }), own);
    // The row's bucket id does not match its key, as when a caller reads a row and writes it back under another key.
    assert.equal(placeTuple(plain, [2, 477], { bucketCount, checksBucket: false }).bucketId, 477);
    assert.throws(() => placeTuple(plain, [2, 477], { bucketCount }), {
      code: 'REQUEST_INVALID',
      field: 'bucket_id',
      details: { class: 'BucketIDError' },
    });
    // A key such as `[null, 5]` is hashed too, so a primary key that includes the bucket is no exception.
    const inKey = space(['bucket_id', 'id']);
    assert.throws(() => placeTuple(inKey, [5, 9], { bucketCount }), { field: 'bucket_id' });
    assert.equal(placeTuple(space(['id'], ['bucket_id']), [5, 9], { bucketCount }).bucketId, 9);
  });

  it('hashes nil for a key that a sequence will fill only if buckets are not checked', () => {
    const indexes = plain.definition.indexes.map((index, at) =>
      at === 0 ? { ...index, sequence: 'ids' } : index,
    );
    const counted = { ...plain, definition: { ...plain.definition, indexes } };
    assert.equal(
      placeTuple(counted, [null, null, 'x'], { bucketCount, checksBucket: false }).bucketId,
      1697,
    );
    assert.equal(placeTuple(counted, [1, null, 'x'], { bucketCount }).bucketId, 477);
    assert.throws(() => placeTuple(counted, [null], { bucketCount }), {
      field: 'id',
    });
  });

  it('rejects any other nil in the sharding key', () => {
    const refused = { code: 'TUPLE_INVALID', field: 'id' };
    assert.throws(() => placeTuple(plain, [null, null, 'x'], { bucketCount }), refused);
    assert.throws(() => placeTuple(plain, [null, 7, 'x'], { bucketCount }), refused);
    assert.equal(placeTuple(plain, [null], { bucketCount, bucketId: 7 }).bucketId, 7);
    assert.ok(placeTuple(space(['id'], ['code']), [1], { bucketCount }).bucketId > 0);
  });

  it('uses a sharding key that differs from the primary key', () => {
    const { bucketId } = placeTuple(space(['id'], ['name']), [1, null, 'B'], { bucketCount });
    assert.equal(bucketId, 2430);
  });

  it('hashes a bucket field at the start of the primary key as nil, as Tarantool does', () => {
    const { tuple } = placeTuple(space(['bucket_id', 'id']), [5, null], { bucketCount });
    assert.deepEqual(tuple, [5, 1560]);
  });

  for (const [given, bucketId] of [
    [[1, 5], 6],
    [[1, 0], undefined],
    [[1, 'x'], undefined],
    [[1, 3001], undefined],
    [[1], 3001],
    [[1], 1.5],
  ] as readonly (readonly [readonly Value[], unknown])[]) {
    it(`rejects ${JSON.stringify(given)} with bucket_id ${String(bucketId)}`, () => {
      const options = bucketId === undefined ? { bucketCount } : { bucketCount, bucketId };
      assert.throws(() => placeTuple(plain, given, options), {
        code: 'REQUEST_INVALID',
        field: 'bucket_id',
        details: { class: 'BucketIDError' },
      });
    });
  }
});

describe('placeKey', () => {
  it('finds the sharding key in the primary key', () => {
    const byName = space(['id', 'name'], ['name']);
    assert.equal(placeKey(byName, [1, 'B'], { bucketCount }).bucketId, 2430);
    assert.throws(() => placeKey(space(['id'], ['name']), [1], { bucketCount }), {
      field: 'bucket_id',
      details: { class: 'ShardingKeyError' },
    });
    assert.equal(placeKey(space(['id'], ['name']), [1], { bucketCount, bucketId: 9 }).bucketId, 9);
  });

  for (const key of [[], [1], [1, 'B', 2]]) {
    it(`rejects ${JSON.stringify(key)}, which is not the full primary key`, () => {
      assert.throws(() => placeKey(space(['id', 'name']), key, { bucketCount }), {
        code: 'TUPLE_INVALID',
        field: 'key',
      });
    });
  }

  it('fills in a bucket field at the start of the key', () => {
    const placed = placeKey(space(['bucket_id', 'id']), [null, 5], { bucketCount });
    assert.deepEqual(placed, { key: [1560, 5], bucketId: 1560 });
  });

  it('uses the bucket in the key', () => {
    const placed = { key: [1560, 5], bucketId: 1560 };
    assert.deepEqual(placeKey(space(['bucket_id', 'id']), [1560, 5], { bucketCount }), placed);
    const last = placeKey(space(['id', 'bucket_id']), [5, 1560], { bucketCount });
    assert.equal(last.bucketId, 1560);
    assert.throws(
      () => placeKey(space(['bucket_id', 'id']), [1560, 5], { bucketCount, bucketId: 7 }),
      { field: 'bucket_id', details: { class: 'BucketIDError' } },
    );
  });
});

describe('bucketOfKey', () => {
  const bucket = (value: Value): number => bucketOfKey(plain, [value], bucketCount);

  it('maps values that an index treats as equal to the same bucket', async () => {
    await fc.assert(
      fc.property(fc.integer(), fc.nat({ max: 3 }), (value, zeros) => {
        assert.equal(bucket(BigInt(value)), bucket(value));
        assert.equal(bucket(decimal(`${value}.${'0'.repeat(zeros)}`)), bucket(value));
        assert.equal(
          bucket(decimal(`${value}.5${'0'.repeat(zeros)}`)),
          bucket(decimal(`${value}.5`)),
        );
      }),
    );
    assert.equal(bucket(2 ** 60), bucket(2n ** 60n));
    assert.equal(bucket(decimal('1.50')), bucket(1.5));
    assert.equal(bucket(decimal('0.10')), bucket(decimal('0.1')));
  });

  it('also does so beyond 2^53, and still distinguishes different values', () => {
    const text = '12345678901234567890';
    assert.equal(bucket(decimal(`${text}.0`)), bucket(decimal(text)));
    assert.equal(bucket(BigInt(text)), bucket(decimal(text)));
    assert.notEqual(bucket(decimal(text)), bucket(decimal(text.slice(0, -1))));
    const byBytes = space(['id'], ['id'], 'vshard.router.bucket_id_mpcrc32');
    const wide = 2 ** 70;
    assert.equal(
      bucketOfKey(byBytes, [wide], bucketCount),
      bucketOfKey(byBytes, [decimal(`${BigInt(wide)}.0`)], bucketCount),
    );
  });

  it('hashes a UUID in lowercase, as it is stored', () => {
    const code = '5f0a4a30-0000-4000-8000-00000000000f';
    for (const func of shardingFunctionNames) {
      const byCode = space(['id'], ['code'], func);
      assert.equal(
        bucketOfKey(byCode, [code.toUpperCase()], bucketCount),
        bucketOfKey(byCode, [code], bucketCount),
      );
    }
  });
});
