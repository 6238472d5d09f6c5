/**
 * Converts the values of a router's plain request, as the general path of crud does. crud accepts values that the binary
 * protocol rejects, such as a UUID as a string, or the double 2.0 in an `unsigned` field.
 *
 * The storage converts such a request at once. If it rejected the request, the router would send it again on the general
 * path, and later calls for the same key would overtake it.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import {
  copyTuple,
  exactKeys,
  exactOperations,
  plainValue,
  type Shape,
} from '../../net/core/msgpack/decode-exact.ts';
import { encodeWith } from '../../net/core/msgpack/encode.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { Transaction, UpdateOperation } from '../../storage/core/engine.ts';
import type { MemoryIndex } from '../../storage/core/memory/indexes/memory-index.ts';
import type { MemorySpace } from '../../storage/core/memory/memory-space.ts';
import { writeKey } from '../../storage/core/spaces/write-values.ts';
import type { DataRequest } from '../../storage/iproto-storage.ts';

export type WriteKind = 'insert' | 'replace' | 'update' | 'upsert' | 'delete';

/** Whether the request comes from crud, and failed in a way that a conversion of its values could prevent. */
export function mayNeedConversion({ bucketId }: DataRequest, error: unknown): boolean {
  return bucketId !== 0 && error instanceof ClusterError && error.code === 'TUPLE_INVALID';
}

/** Returns the key at `keyAt` in the types of the index, or throws `TUPLE_INVALID`. */
export function convertedKey(
  space: MemorySpace,
  index: MemoryIndex,
  bytes: Uint8Array,
  keyAt: number,
): Uint8Array {
  const key = read(exactKeys, bytes, keyAt) as Tuple;
  return encodeWith((out) => writeKey(space.definition, index.definition, key, out));
}

/** Applies a write, and returns the row for its reply. */
export function writeConverted(
  transaction: Transaction,
  { name, sharding }: MemorySpace,
  kind: WriteKind,
  request: DataRequest,
): Tuple | undefined {
  const hasKey = kind === 'update' || kind === 'delete';
  const values = copyTuple(request.bytes, hasKey ? request.keyAt : request.tupleAt);
  switch (kind) {
    case 'update':
      return transaction.update(name, values, operationsOf(request), sharding?.kept, copyTuple);
    case 'upsert':
      transaction.upsert(name, values, operationsOf(request), sharding?.kept);
      return undefined;
    case 'delete':
      return transaction.delete(name, values, copyTuple);
    default:
      return transaction[kind](name, values);
  }
}

/** Decodes the operations, and numbers their fields and string offsets from 0, as transactions do. */
function operationsOf({ bytes, operationsAt, indexBase }: DataRequest): readonly UpdateOperation[] {
  const fromZero = (place: Value | undefined): Value | undefined => {
    const plain = plainValue(place);
    if (typeof plain !== 'number' || plain < 0) return place;
    return plain < indexBase ? refuseOperations() : plain - indexBase;
  };
  const operations = read(exactOperations, bytes, operationsAt);
  if (!Array.isArray(operations)) refuseOperations();
  return operations.map((operation: unknown) => {
    if (!Array.isArray(operation) || operation.length < 3) refuseOperations();
    const [operator, field, first, ...others] = operation as Tuple;
    const operand = operator === ':' ? fromZero(first) : first;
    return [operator, fromZero(field), operand, ...others] as unknown as UpdateOperation;
  });
}

function refuseOperations(): never {
  throw new ClusterError('TUPLE_INVALID', {
    field: 'operations',
    message: 'Each operation must be an array of an operator, a valid field and a value.',
  });
}

function read(shape: Shape, bytes: Uint8Array, at: number): Value {
  const reader = new MsgpackReader(bytes);
  reader.position = at;
  return shape(reader);
}
