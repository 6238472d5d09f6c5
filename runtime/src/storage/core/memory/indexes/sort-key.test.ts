import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encode, encodeWith } from '../../../../net/core/msgpack/encode.ts';
import { compareValues, type Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { compareRaw, type Kind, kinds } from '../tuples/raw-values.ts';
import { KEY_BYTES_MAX, SortKey } from './sort-key.ts';

function keyOf(kind: Kind, encoded: Uint8Array): { bytes: Buffer; isExact: boolean } {
  const key = new SortKey();
  const isExact = key.add(kind, encoded, 0, KEY_BYTES_MAX);
  return { bytes: Buffer.from(key.bytes.subarray(0, key.length)), isExact };
}

/** Like `Math.sign`, but never returns negative zero, which `assert.equal` tells from zero. */
const signOf = (side: number): number => Math.sign(side) || 0;

const kindOfType = {
  string: kinds.bytes,
  varbinary: kinds.bytes,
  integer: kinds.integer,
  unsigned: kinds.integer,
  number: kinds.number,
  decimal: kinds.number,
  datetime: kinds.datetime,
  uuid: kinds.uuid,
  boolean: kinds.boolean,
} as const;

describe('SortKey', () => {
  for (const [type, kind] of Object.entries(kindOfType)) {
    it(`agrees with the order of decoded values of type ${type}`, () => {
      const random = new SeededRandom(1);
      const values = Array.from({ length: 120 }, (_, n) => {
        const value: Value = n === 0 ? null : randomKeys[type as keyof typeof kindOfType](random);
        const isUuid = type === 'uuid' && value !== null;
        const encoded = isUuid ? encodeWith((to) => to.uuid(value as string)) : encode(value);
        return { value, encoded, ...keyOf(kind, encoded) };
      });
      for (const a of values) {
        for (const b of values) {
          const expected = signOf(compareValues(a.value, b.value));
          const shared = Math.min(a.bytes.length, b.bytes.length);
          const side = a.bytes.compare(b.bytes, 0, shared, 0, shared);
          if (side !== 0 || (shared < KEY_BYTES_MAX && (a.isExact || b.isExact)))
            assert.equal(side, expected);
          if (side === 0 && shared < KEY_BYTES_MAX) assert.equal(a.bytes.length, b.bytes.length);
          if (a.value === null || b.value === null) continue;
          assert.equal(signOf(compareRaw(kind, a.encoded, 0, b.encoded, 0)), expected);
        }
      }
    });
  }

  const spellings = [
    [
      'the integer 5',
      kinds.integer,
      ['05', 'cc05', 'd10005', 'cf0000000000000005', 'd30000000000000005'],
    ],
    ['the integer -2', kinds.integer, ['fe', 'd0fe', 'd2fffffffe', 'd3fffffffffffffffe']],
    ['the string "a"', kinds.bytes, ['a161', 'd90161', 'da000161', 'db0000000161']],
    [
      'the number 0',
      kinds.number,
      ['00', 'ca80000000', 'cb8000000000000000', 'd501000d', 'c70201020c'],
    ],
    [
      'the number -1.5',
      kinds.number,
      ['cabfc00000', 'c7030101015b', 'd6010200150d', 'c70401cc01015d'],
    ],
    [
      'a datetime',
      kinds.datetime,
      ['d7040100000000000000', 'c708040100000000000000', 'd8040100000000000000000000003c000000'],
    ],
  ] as const;
  for (const [what, kind, encodings] of spellings) {
    it(`is the same for every encoding of ${what}`, () => {
      const [first, ...others] = encodings.map((hex) => keyOf(kind, Buffer.from(hex, 'hex')));
      assert.equal(first?.isExact, true);
      for (const other of others) assert.deepEqual(other, first);
    });
  }
});
