/**
 * Release 0.1 stored UUIDs as strings. These functions convert such rows and keys when they are replayed from a
 * snapshot or the WAL, so that `uuid` fields hold the MessagePack UUID extension.
 */
import { decode } from '../../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import { encodeKey, encodeTuple } from '../spaces/tuple-bytes.ts';
import type { MemorySpace } from './memory-space.ts';
import { locateField, MISSING } from './tuples/raw-values.ts';

/** Whether a `uuid` field holds a string, as in 0.1. `check.positions` must hold the tuple's field offsets. */
export function isOfEarlierFormat({ check }: MemorySpace, bytes: Uint8Array): boolean {
  for (const field of check.uuidFields) {
    const at = check.positions[field] ?? MISSING;
    if (at !== MISSING && bytes[at] !== 0xc0 && bytes[at] !== 0xd8) return true;
  }
  return false;
}

/** Whether a `uuid` part of this primary key is encoded as a string. */
export function isEarlierKey(space: MemorySpace, bytes: Uint8Array, keyAt: number): boolean {
  if (space.check.uuidFields.length === 0) return false;
  const { parts } = space.primary().definition;
  return parts.some(
    ({ type }, part) => type === 'uuid' && bytes[locateField(bytes, keyAt, part)] !== 0xd8,
  );
}

export function keyOfPresentFormat(
  space: MemorySpace,
  bytes: Uint8Array,
  keyAt: number,
): Uint8Array {
  const writer = new MsgpackWriter();
  encodeKey(space.primary().definition, decode(bytes, keyAt) as readonly Value[], writer);
  return writer.take();
}

export function ofPresentFormat(space: MemorySpace, bytes: Uint8Array, at: number): Uint8Array {
  const writer = new MsgpackWriter();
  encodeTuple(space.definition, decode(bytes, at) as Tuple, writer);
  return writer.take();
}
