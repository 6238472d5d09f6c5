/** Encodes a login for another router. Claims often have values that plain JSON would change, such as dates and sets. */
import { isDeepStrictEqual } from 'node:util';

type Packed =
  | readonly ['plain', unknown?]
  | readonly ['bigint' | 'date', string]
  | readonly ['array' | 'set' | 'map' | 'object', readonly Packed[]];

/** Returns undefined for a login whose copy would differ, such as an instance of a class. `allow` could misjudge that copy. */
export function packLogin(login: object): string | undefined {
  try {
    const packed = JSON.stringify(pack(login));
    return isDeepStrictEqual(unpackLogin(packed), login) ? packed : undefined;
  } catch {
    return undefined;
  }
}

export function unpackLogin(packed: string): object {
  return unpack(JSON.parse(packed) as Packed) as object;
}

function pack(value: unknown): Packed {
  if (value === undefined) return ['plain'];
  if (typeof value === 'bigint') return ['bigint', String(value)];
  if (typeof value !== 'object' || value === null) return ['plain', value];
  if (value instanceof Date) return ['date', value.toISOString()];
  if (value instanceof Set) return ['set', [...value].map(pack)];
  if (value instanceof Map) return ['map', [...value].map(pack)];
  return Array.isArray(value)
    ? ['array', value.map(pack)]
    : ['object', Object.entries(value).map(pack)];
}

function unpack([kind, value]: Packed): unknown {
  switch (kind) {
    case 'plain':
      return value;
    case 'bigint':
      return BigInt(value);
    case 'date':
      return new Date(value);
    case 'array':
      return value.map(unpack);
    case 'set':
      return new Set(value.map(unpack));
    case 'map':
      return new Map(value.map(unpack) as [unknown, unknown][]);
    case 'object':
      return Object.fromEntries(value.map(unpack) as [string, unknown][]);
  }
}
