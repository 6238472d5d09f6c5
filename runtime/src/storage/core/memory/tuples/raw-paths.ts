/** Reads the values of index parts that have a path (`spaces/index-paths.ts`) from encoded tuples. */
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { encodeWith, MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { isUuidText } from '../../../../net/core/msgpack/extension.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { locateValue } from '../../locate-value.ts';
import { isMultikeyPart, type PartPlace, pathOf } from '../../spaces/index-paths.ts';
import { isText } from '../../tuple-update-operations.ts';
import { locateField, MISSING, type RawValue } from './raw-values.ts';

/**
 * Returns the value of a part, given the offset of its field, ready for `compareParts`. A multikey part reads the given
 * item of its array.
 */
export function rawPart(bytes: Uint8Array, fieldAt: number, part: PartPlace, item = 0): RawValue {
  if (part.path === undefined) return { bytes, at: fieldAt };
  const { steps, inItem } = pathOf(part);
  const outer = locateValue(bytes, fieldAt, steps);
  const at = inItem === undefined ? outer : locateValue(bytes, outer, [item, ...inItem]);
  return asKey(part, bytes, at);
}

/**
 * Converts the text of a UUID to a UUID if the part has that type. A nested UUID that JavaScript wrote is stored as a
 * string, because only a field's type marks a string as a UUID.
 */
export function asKey({ type }: PartPlace, bytes: Uint8Array, at: number): RawValue {
  if (type !== 'uuid' || at === MISSING || !isText(bytes[at] as number)) return { bytes, at };
  const text = decode(bytes, at) as string;
  if (!isUuidText(text)) return { bytes, at };
  const writer = new MsgpackWriter(32);
  writer.uuid(text);
  return { bytes: writer.bytes, at: 0 };
}

/** Copies the field of a multikey part, and leaves only one item in the part's array. */
export function copyWithOneItem(
  writer: MsgpackWriter,
  { bytes, at: fieldAt }: RawValue,
  part: PartPlace,
  item: number,
): void {
  if (fieldAt === MISSING) return writer.nil();
  const arrayAt = locateValue(bytes, fieldAt, pathOf(part).steps);
  const itemAt = locateValue(bytes, arrayAt, [item]);
  if (itemAt === MISSING) return writer.raw(bytes, fieldAt, skip(bytes, fieldAt));
  writer.raw(bytes, fieldAt, arrayAt);
  writer.arrayHeader(1);
  writer.raw(bytes, itemAt, skip(bytes, itemAt));
  writer.raw(bytes, skip(bytes, arrayAt), skip(bytes, fieldAt));
}

/** Returns the position of a multikey entry as a whole row, which therefore still fits the format of its space. */
export function positionOfItem(
  { bytes, at }: RawValue,
  parts: readonly PartPlace[],
  item: number,
): Uint8Array {
  const part = parts.find(isMultikeyPart) as PartPlace;
  const fieldAt = locateField(bytes, at, part.field);
  return encodeWith((writer) => {
    writer.raw(bytes, at, fieldAt);
    copyWithOneItem(writer, { bytes, at: fieldAt }, part, item);
    writer.raw(bytes, skip(bytes, fieldAt), skip(bytes, at));
  });
}
