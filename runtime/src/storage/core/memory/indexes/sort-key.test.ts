import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encode, encodeWith } from '../../../../net/core/msgpack/encode.ts';
import { compareValues, type Value } from '../../../../net/core/values/values.ts';
import { randomKeys } from '../../../../test-doubles/reference-engine/random-keys.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { compareRaw, type Kind, kinds } from '../tuples/raw-values.ts';
import { HINT_BYTES, KEY_BYTES_MAX, SortKey } from './sort-key.ts';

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

  it('has the same bytes whether a string is read by words or by bytes', () => {
    const random = new SeededRandom(1);
    const [byWords, byBytes] = [new SortKey(), new SortKey()];
    const letters = [3, 4, 0x7f, 0x80, 0x82, 0x83, 0xff];
    for (let length = 0; length <= KEY_BYTES_MAX + 6; length++) {
      // One byte needs an escape, unless `escaped` is the length. The string ends with its buffer.
      for (let escaped = 0; escaped <= length; escaped++) {
        const content = Uint8Array.from({ length }, (_, at) =>
          at === escaped ? random.integer(3) : random.pick(letters),
        );
        const at = random.integer(4);
        const from = Uint8Array.of(...new Uint8Array(at), 0xd9, length, ...content);
        const limit = random.pick([KEY_BYTES_MAX, 1 + random.integer(KEY_BYTES_MAX)]);
        const before = random.integer(Math.min(limit, 5));
        const write = (key: SortKey, view?: DataView): unknown => {
          key.clear(0);
          for (let n = 0; n < before; n++) key.add(kinds.boolean, Uint8Array.of(0xc3), 0, limit);
          return [key.add(kinds.bytes, from, at, limit, view), key.bytes.slice(0, key.length)];
        };
        assert.deepEqual(write(byWords, new DataView(from.buffer)), write(byBytes));
      }
    }
  });

  it('encodes an integer as its length and its significant bytes, and reads hints and shared bytes from those', () => {
    const [key, previous] = [new SortKey(), new SortKey()];
    for (let bits = 0n; bits < 64n; bits++) {
      for (const value of [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) / 3n]) {
        let count = 0;
        while (value >> BigInt(8 * count) !== (value < 0n ? -1n : 0n)) count++;
        const digits = Array.from({ length: count }, (_, at) =>
          Number(BigInt.asUintN(8, value >> BigInt(8 * (count - 1 - at)))),
        );
        const expected = Buffer.of(value < 0n ? 0x7f - count : 0x80 + count, ...digits);
        previous.bytes.set(key.bytes);
        previous.length = key.length;
        key.clear(0);
        key.add(kinds.integer, encode(value), 0, KEY_BYTES_MAX);
        key.end();
        assert.deepEqual(Buffer.from(key.bytes.subarray(0, key.length)), expected);
        const padded = Buffer.concat([expected, Buffer.alloc(HINT_BYTES)]);
        for (let at = 0; at <= key.length; at++) {
          assert.equal(key.hintAt(at), padded.readUIntBE(at, HINT_BYTES));
          const both = expected.subarray(0, Math.min(at, previous.length));
          const differing = both.findIndex((byte, n) => byte !== previous.bytes[n]);
          assert.equal(key.sharedWith(previous, at), differing === -1 ? both.length : differing);
        }
      }
    }
  });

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
