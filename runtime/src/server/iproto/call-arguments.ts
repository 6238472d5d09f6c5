/** Reads the arguments of a client's CALL, each in the form that its procedure takes. */
import { ClusterError } from '../../foundation/errors.ts';
import { hasOnlyUtf8 } from '../../net/core/msgpack/check-texts.ts';
import { decode, type MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { readShapedRemembering } from '../../net/core/msgpack/decode-shaped.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import { skip, step } from '../../net/core/msgpack/skip.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { Procedure } from './procedures.ts';

/** Reads the array at the reader's position. */
export function readArguments(
  reader: MsgpackReader,
  name: string,
  { takesEncoded, inputAt }: Procedure,
): readonly Value[] {
  const { bytes } = reader;
  const count = reader.arrayHeader();
  const values = new Array<Value>(count);
  for (let index = 0; index < count; index++) {
    const at = reader.position;
    if (index === inputAt) values[index] = readInput(reader);
    else values[index] = takesEncoded ? copyEncoded(reader) : readShapedRemembering(reader);
    // The options of `crud.select` may contain invalid UTF-8. The option `after` is the last row of the previous
    // page, and a stored row may hold any bytes.
    const hasCursor = index === 2 && name === 'crud.select';
    if (hasCursor || hasOnlyUtf8(bytes, at, reader.position)) continue;
    throw new ClusterError('REQUEST_INVALID', {
      message: `Argument ${index + 1} of ${name} has a string that is not UTF-8. Send such bytes as binary, for a field of type varbinary.`,
    });
  }
  return values;
}

function copyEncoded(reader: MsgpackReader): EncodedValue {
  const { bytes, position } = reader;
  reader.position = skip(bytes, position);
  return new EncodedValue(pooledCopy(bytes, position, reader.position));
}

/** Leaves an input encoded, unless it may have a negative zero, which a function receives as 0. */
function readInput(reader: MsgpackReader): Value {
  const { bytes, position } = reader;
  const input = copyEncoded(reader);
  for (let at = position; at < reader.position; at = step(bytes, at))
    if (((bytes[at] as number) | 1) === 0xcb && bytes[at + 1] === 0x80)
      return decode(bytes, position);
  return input;
}
