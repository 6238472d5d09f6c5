/** Checks decimals, datetimes and UUIDs against oracles that share no code with them, and that work on strings. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { decode, MsgpackReader } from '../msgpack/decode.ts';
import { readShapedRemembering } from '../msgpack/decode-shaped.ts';
import { encode, encodeWith } from '../msgpack/encode.ts';
import { Extension } from '../msgpack/extension.ts';
import { DateTime } from './datetime.ts';
import { Decimal, decimalFromBytes } from './decimal.ts';
import { EncodedValue } from './encoded-value.ts';
import { storable } from './values.ts';

const RUNS = { numRuns: 1000 };
const FIXED_HEADERS: Readonly<Record<number, string>> = { 2: 'd5', 4: 'd6', 8: 'd7', 16: 'd8' };

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const byteHex = (value: number): string => (value & 0xff).toString(16).padStart(2, '0');
const magnitude = (value: bigint): bigint => (value < 0n ? -value : value);

function extensionHex(type: number, content: string): string {
  const size = content.length / 2;
  return `${FIXED_HEADERS[size] ?? `c7${byteHex(size)}`}${byteHex(type)}${content}`;
}

/** Zeros and nines are frequent, because they cross the borders of digit groups. */
const anyDigits = fc.string({
  unit: fc.constantFrom(...'000999123456789'.split('')),
  minLength: 1,
  maxLength: 38,
  size: 'max',
});
const anyDecimal = fc
  .tuple(
    fc.constantFrom('', '-'),
    anyDigits,
    fc.oneof(fc.nat(4), fc.integer({ min: -38, max: 38 })),
  )
  .map(([sign, digits, scale]) => Decimal.of(BigInt(sign + digits), scale))
  .filter((value) => value !== undefined);
/** A neighbour differs in its last digit at most, and may have more trailing zeros. */
const neighbours = fc
  .tuple(anyDecimal, fc.nat(20), fc.bigInt(-1n, 1n))
  .map(
    ([a, shift, step]) =>
      [a, Decimal.of(a.unscaled * 10n ** BigInt(shift) + step, a.scale + shift) ?? a] as const,
  );
const anyPair = fc.oneof(fc.tuple(anyDecimal, anyDecimal), neighbours);

/** Returns the value times 10^38, which is an integer. */
function exact({ unscaled, scale }: Decimal): bigint {
  return BigInt(`${unscaled}${'0'.repeat(38 - scale)}`);
}

describe('a decimal', () => {
  it("has the bytes of Tarantool's extension 1", async () => {
    await fc.assert(
      fc.property(anyDecimal, (value) => {
        const { unscaled, scale } = value;
        const nibbles = `${magnitude(unscaled)}${unscaled < 0n ? 'd' : 'c'}`;
        const packed = nibbles.length % 2 === 0 ? nibbles : `0${nibbles}`;
        const hex = extensionHex(1, `${scale < -32 ? 'd0' : ''}${byteHex(scale)}${packed}`);
        assert.equal(hexOf(encode([value, value])), `92${hex}${hex}`);
        assert.deepEqual(decode(Buffer.from(hex, 'hex')), value);
      }),
      RUNS,
    );
  });

  it('is read with any sign nibble and leading zeros, and not from other bytes', async () => {
    const nibble = fc.constantFrom(...'0123456789abcdef'.split(''));
    const parts = fc.tuple(
      fc.nat(45),
      anyDigits,
      fc.oneof(fc.constant('0'), nibble),
      nibble,
      fc.nat(40),
    );
    await fc.assert(
      fc.property(parts, ([zeros, digits, odd, sign, scale]) => {
        const text = `${'0'.repeat(zeros)}${odd}${digits}${sign}`;
        const nibbles = text.length % 2 === 0 ? text : `0${text}`;
        const bytes = Buffer.from(byteHex(scale) + nibbles, 'hex');
        const isValid = /^0*\d{1,38}[a-f]$/.test(nibbles) && nibbles.length <= 76 && scale <= 38;
        const read = decimalFromBytes(bytes, 0, bytes.length);
        assert.deepEqual(
          read && [read.unscaled, read.scale],
          isValid
            ? [BigInt(('bd'.includes(sign) ? '-' : '') + nibbles.slice(0, -1)), scale]
            : undefined,
        );
      }),
      RUNS,
    );
  });

  it('compares exactly, with `compare` and with operators', async () => {
    await fc.assert(
      fc.property(anyPair, ([a, b]) => {
        const [x, y] = [exact(a), exact(b)];
        assert.deepEqual(
          [a < b, a <= b, a > b, a >= b, a.equals(b), a.compare(b)],
          [x < y, x <= y, x > y, x >= y, x === y, Math.sign(Number(x - y))],
        );
      }),
      RUNS,
    );
  });

  it('converts to the nearest number', async () => {
    await fc.assert(
      fc.property(anyDecimal, (value) => {
        const nearest = Number(`${value.unscaled}e${-value.scale}`);
        assert.deepEqual([value.toNumber(), Number(value)], [nearest, nearest]);
      }),
      RUNS,
    );
  });

  it('adds exactly, or throws if the sum has more than 38 digits', async () => {
    await fc.assert(
      fc.property(anyPair, ([a, b]) => {
        const sum = exact(a) + exact(b);
        const digits = String(magnitude(sum)).replace(/0{0,38}$/, '');
        if (digits.length > 38) assert.throws(() => a.add(b), RangeError);
        else assert.equal(exact(a.add(b)), sum);
        if (String(magnitude(sum)).length <= 76 - Math.max(a.scale, b.scale, 0))
          assert.equal(exact(a.plus(b)!), sum);
      }),
      RUNS,
    );
  });

  it('takes a number as the digits that JavaScript prints, or as 15 of them in a conversion', async () => {
    const written = fc
      .tuple(fc.constantFrom('', '-'), anyDigits, fc.integer({ min: 1, max: 17 }), fc.nat(21))
      .map(([sign, digits, count, places]) =>
        Number(`${sign}${digits.slice(0, count)}e-${places}`),
      );
    const printed = (value: number): Decimal | undefined => Decimal.parse(String(value));
    await fc.assert(
      fc.property(written, (value) => {
        assert.deepEqual(Decimal.of(0n)!.add(value), printed(value));
        const kept = Number.isSafeInteger(value) ? value : Number(value.toPrecision(15));
        assert.deepEqual(Decimal.fromNumber(value), printed(kept));
      }),
      RUNS,
    );
  });
});

describe('a datetime', () => {
  const orZero = (min: number, max: number) => fc.oneof(fc.constant(0), fc.integer({ min, max }));
  const anyDateTime = fc
    .tuple(
      orZero(-8.64e12, 8.64e12),
      orZero(0, 999_999_999),
      orZero(-1439, 1439),
      orZero(0, 0xffff),
    )
    .map(
      ([seconds, nanoseconds, tzoffset, tzindex]) =>
        DateTime.of(seconds, nanoseconds, { tzoffset, tzindex })!,
    );

  it("has the bytes of Tarantool's extension 4", async () => {
    await fc.assert(
      fc.property(anyDateTime, (value) => {
        const content = Buffer.alloc(16);
        content.writeBigInt64LE(BigInt(value.seconds));
        content.writeInt32LE(value.nanoseconds, 8);
        content.writeInt16LE(value.tzoffset, 12);
        content.writeUInt16LE(value.tzindex, 14);
        const hex = extensionHex(4, hexOf(content).replace(/0{16}$/, ''));
        assert.equal(hexOf(encode([value, value])), `92${hex}${hex}`);
        assert.deepEqual(decode(Buffer.from(hex, 'hex')), value);
      }),
      RUNS,
    );
  });

  it('compares exactly with operators', async () => {
    await fc.assert(
      fc.property(anyDateTime, anyDateTime, (a, b) => {
        const order = a.seconds - b.seconds || a.nanoseconds - b.nanoseconds;
        assert.deepEqual(
          [a < b, a <= b, a > b, a >= b],
          [order < 0, order <= 0, order > 0, order >= 0],
        );
      }),
      RUNS,
    );
  });
});

it('values that repeat in a list of maps, or almost do, are each read as they are', async () => {
  const pool = fc.tuple(neighbours, fc.nat(), fc.uuid());
  await fc.assert(
    fc.property(
      pool,
      fc.array(fc.nat(5), { minLength: 40 }),
      ([decimals, seconds, uuid], picks) => {
        const uuidBytes = new EncodedValue(encodeWith((writer) => writer.uuid(uuid)));
        const unknown = new Extension(9, Uint8Array.of(1, 2));
        const values = [
          ...decimals,
          DateTime.of(seconds),
          DateTime.of(seconds, 1),
          uuidBytes,
          unknown,
        ];
        const bytes = encode(picks.map((pick) => ({ repeated: values[pick]! })));
        const read = readShapedRemembering(new MsgpackReader(bytes));
        assert.deepEqual(read, decode(bytes));
        assert.equal(hexOf(encode(storable(read, 'list'))), hexOf(bytes));
      },
    ),
  );
});

describe('a UUID', () => {
  it("has the bytes of Tarantool's extension 2, and gets them back in a map that was decoded", async () => {
    await fc.assert(
      fc.property(fc.uuid(), (text) => {
        const hex = extensionHex(2, text.replaceAll('-', ''));
        assert.equal(hexOf(encodeWith((writer) => writer.uuid(text))), hex);
        const map = Buffer.from(`82a161${hex}a162${hex}`, 'hex');
        const read = readShapedRemembering(new MsgpackReader(map));
        assert.deepEqual(read, { a: text, b: text });
        assert.equal(hexOf(encode(storable(read, 'map'))), hexOf(map));
      }),
    );
  });
});
