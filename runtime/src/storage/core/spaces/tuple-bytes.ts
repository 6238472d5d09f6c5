/**
 * Encodes tuples and keys as MessagePack.
 *
 * A UUID is a string in JavaScript and an extension in MessagePack. Only the field type distinguishes it from other
 * strings, so encoding needs the definition of the space. Decoding does not.
 */
import type { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import type { FieldType } from './field-types.ts';
import type { IndexPart, SpaceDefinition } from './space-definition.ts';

/** Writes a tuple as a MessagePack array. The tuple must already match the format of the space. */
export function encodeTuple(space: SpaceDefinition, tuple: Tuple, writer: MsgpackWriter): void {
  const { format } = space;
  writer.arrayHeader(tuple.length);
  for (let index = 0; index < tuple.length; index++) {
    encodeField(format[index]?.type, tuple[index] as Value, writer);
  }
}

/** Writes a full or partial key as a MessagePack array. The key must already match the parts of the index. */
export function encodeKey(
  index: { readonly parts: readonly Pick<IndexPart, 'type'>[] },
  key: readonly Value[],
  writer: MsgpackWriter,
): void {
  writer.arrayHeader(key.length);
  for (let position = 0; position < key.length; position++) {
    encodeField(index.parts[position]?.type, key[position] as Value, writer);
  }
}

export function encodeField(
  type: FieldType | undefined,
  value: Value,
  writer: MsgpackWriter,
): void {
  if (type === 'uuid' && typeof value === 'string') writer.uuid(value);
  else writer.value(value);
}
