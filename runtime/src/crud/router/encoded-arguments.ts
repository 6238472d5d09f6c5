/** Arguments of `crud.*` that came as MessagePack: rows and operands keep their encoding, all else is decoded. */
import { decode } from '../../net/core/msgpack/decode.ts';
import {
  decodeAs,
  exactObject,
  exactOperations,
  exactTuple,
  listOf,
  type Shape,
} from '../../net/core/msgpack/decode-exact.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';

const shapes: ReadonlyMap<string, Shape> = new Map([
  ['tuple', exactTuple],
  ['object', exactObject],
  ['operations', exactOperations],
  ['tuples', listOf(exactTuple)],
  ['rows', listOf(exactTuple)],
  ['objects', listOf(exactObject)],
  ['tuples_operation_data', upserts(exactTuple)],
  ['objects_operation_data', upserts(exactObject)],
]);

export function openArgument(name: string, given: unknown): unknown {
  if (!(given instanceof EncodedValue)) return given;
  const shape = shapes.get(name);
  return shape === undefined ? decode(given.bytes) : decodeAs(shape, given.bytes);
}

function upserts(row: Shape): Shape {
  return listOf(listOf((reader, index) => (index === 0 ? row(reader) : exactOperations(reader))));
}
