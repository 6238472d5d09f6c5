/**
 * Computes the bucket of a key exactly as vshard's `bucket_id_strcrc32` and `bucket_id_mpcrc32` do, so that data and
 * clients can be migrated from vshard.
 *
 * Both run CRC-32C over the key's parts in order, starting from all ones and without the usual final inversion.
 * `strcrc32` hashes each part as Lua's `tostring` formats it. `mpcrc32` hashes strings as they are, and everything else
 * as MessagePack. Bucket ids start at 1.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { Extension } from '../../net/core/msgpack/extension.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import { crc32c, crc32cOfText } from './crc32c.ts';

/**
 * One part of a sharding key. Pass a UUID as a string to `bucketIdStrCrc32`, but as a MessagePack `Extension` to
 * `bucketIdMpCrc32`, which hashes its binary form.
 */
export type ShardKeyPart = string | number | bigint | boolean | Decimal | Uint8Array | Extension;

/** The bucket of a key among this many is its hash, which tells it from the other keys of its real bucket. */
export const KEY_HASHES: number = 2 ** 30;

export function bucketIdStrCrc32(
  key: ShardKeyPart | readonly ShardKeyPart[],
  bucketCount: number,
): number {
  return bucketOfCrc(strCrc32(partsOf(key)), bucketCount);
}

export function bucketIdMpCrc32(
  key: ShardKeyPart | readonly ShardKeyPart[],
  bucketCount: number,
): number {
  return bucketOfCrc(mpCrc32(partsOf(key)), bucketCount);
}

export function bucketOfCrc(crc: number, bucketCount: number): number {
  // This computes `crc % bucketCount + 1`. The `%` operator is many times slower for numbers above 31 bits.
  return crc - Math.floor(crc / bucketCount) * bucketCount + 1;
}

export function strCrc32(parts: readonly ShardKeyPart[]): number {
  return crcOf(parts, asText);
}

function asText(part: ShardKeyPart): Uint8Array | string {
  return typeof part === 'string' || part instanceof Uint8Array ? part : luaText(part);
}

export function mpCrc32(parts: readonly ShardKeyPart[]): number {
  return crcOf(parts, (part) =>
    part instanceof Uint8Array || typeof part === 'string' ? part : encode(asLuaNumber(part)),
  );
}

function partsOf(key: ShardKeyPart | readonly ShardKeyPart[]): readonly ShardKeyPart[] {
  return Array.isArray(key) ? (key as readonly ShardKeyPart[]) : [key as ShardKeyPart];
}

function crcOf(
  parts: readonly ShardKeyPart[],
  contentOf: (part: ShardKeyPart) => Uint8Array | string,
): number {
  let crc = 0xffff_ffff;
  for (const part of parts) {
    const content = contentOf(part);
    crc =
      typeof content === 'string'
        ? crc32cOfText(crc, content)
        : crc32c(crc, content, 0, content.length);
  }
  return crc;
}

/**
 * Chooses between an integer and a float, as Tarantool does when it encodes a Lua number as MessagePack. A value
 * without a fraction becomes an integer (a bigint here) if it fits in 64 bits.
 */
function asLuaNumber(part: Exclude<ShardKeyPart, Uint8Array>): typeof part {
  if (typeof part === 'bigint')
    return part >= -(2n ** 63n) && part < 2n ** 64n ? part : Number(part);
  return typeof part === 'number' && Number.isInteger(part) && Math.abs(part) < 2 ** 63
    ? BigInt(part)
    : part;
}

/** Tarantool decodes integers from 10^14 up as 64-bit values, which Lua formats with an `LL` or `ULL` suffix. */
const WIDE = 100_000_000_000_000n;

function luaText(part: Exclude<ShardKeyPart, Uint8Array>): string {
  switch (typeof part) {
    case 'string':
      return part;
    case 'boolean':
      return String(part);
    case 'bigint':
      return wholeText(part);
    case 'number':
      return Number.isSafeInteger(part) ? wholeText(BigInt(part)) : floatText(part);
    default:
      if (part instanceof Decimal) return part.toString();
      throw new ClusterError('REQUEST_INVALID', {
        message: 'A sharding key may contain only strings, numbers, booleans and binaries.',
      });
  }
}

function wholeText(value: bigint): string {
  if (value > -WIDE && value < WIDE) return value.toString();
  return `${value.toString()}${value < 0n ? 'LL' : 'ULL'}`;
}

/** Formats a number as `%.14g` does in C. */
function floatText(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  const [digits = '', power = '0'] = value.toExponential(13).split('e');
  const exponent = Number(power);
  if (exponent >= -4 && exponent < 14) return trimZeros(value.toFixed(13 - exponent));
  const sign = exponent < 0 ? '-' : '+';
  return `${trimZeros(digits)}e${sign}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

function trimZeros(digits: string): string {
  return digits.includes('.') ? digits.replace(/\.?0+$/, '') : digits;
}
