/** Arguments of `crud.*` that came as MessagePack: rows and operands keep their encoding, all else is decoded. */
import { decode, MsgpackReader } from '../../net/core/msgpack/decode.ts';
import {
  decodeAs,
  exactObject,
  exactOperations,
  exactTuple,
  listOf,
  type Shape,
} from '../../net/core/msgpack/decode-exact.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import { SLICE_BYTES, SLICE_ROWS } from '../core/batch-limits.ts';
import { Batch, type Slice } from './batch.ts';

const shapes: ReadonlyMap<string, Shape> = new Map([
  ['tuple', exactTuple],
  ['object', exactObject],
  ['operations', exactOperations],
  ['rows', listOf(exactTuple)],
]);

/** The arguments that are batches, and the shape of one of their rows. */
const batchShapes: ReadonlyMap<string, Shape> = new Map([
  ['tuples', exactTuple],
  ['objects', exactObject],
  ['tuples_operation_data', upsert(exactTuple)],
  ['objects_operation_data', upsert(exactObject)],
]);

export function openArgument(name: string, given: unknown): unknown {
  if (!(given instanceof EncodedValue)) return given;
  const rowShape = batchShapes.get(name);
  if (rowShape !== undefined && isArrayAt(given.bytes, 0)) return openBatch(rowShape, given.bytes);
  const shape = shapes.get(name);
  return shape === undefined ? decode(given.bytes) : decodeAs(shape, given.bytes);
}

function openBatch(shape: Shape, bytes: Uint8Array): Batch<unknown> {
  const reader = new MsgpackReader(bytes);
  const count = reader.arrayHeader();
  const slices: Slice<unknown>[] = [];
  for (let left = count; left > 0; ) {
    const start = reader.position;
    let length = 0;
    while (length < Math.min(left, SLICE_ROWS) && reader.position - start < SLICE_BYTES) {
      reader.position = skip(bytes, reader.position);
      length += 1;
    }
    left -= length;
    slices.push(() => {
      const rows = new MsgpackReader(bytes, start);
      return Array.from({ length }, () => shape(rows));
    });
  }
  return new Batch(count, slices);
}

function upsert(row: Shape): Shape {
  return listOf((reader, index) => (index === 0 ? row(reader) : exactOperations(reader)));
}
