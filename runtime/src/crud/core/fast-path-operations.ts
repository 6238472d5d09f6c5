/** The `crud.*` functions that map to a single IPROTO data request to one storage. */
import { accessOfRequest, type SpaceAccess } from '../../auth/core/grants.ts';
import { assert } from '../../foundation/assert.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Change } from './storage-messages.ts';

export interface FastPathOperation {
  readonly name: string;
  readonly change: 'get' | Change;
  /** The `class_name` that the function's errors have in a response, as in Tarantool's crud. */
  readonly errorClass: string;
  /** The type of the IPROTO request that performs this operation on a storage. */
  readonly type: number;
  /** The kind of argument that follows the space name. */
  readonly given: 'key' | 'tuple' | 'object';
  /** Whether the function takes a list of update operations after the key, tuple or object. */
  readonly hasChanges: boolean;
  /** The number of arguments before the options. */
  readonly argumentCount: number;
  readonly isWrite: boolean;
  readonly access: SpaceAccess;
  /** The function name in MessagePack, as it appears in a request. */
  readonly encodedName: Uint8Array;
}

type Shape = Pick<FastPathOperation, 'given' | 'hasChanges'>;

const { SELECT, INSERT, REPLACE, UPDATE, DELETE, UPSERT } = requestType;

const ofKey: Shape = { given: 'key', hasChanges: false };
const ofTuple: Shape = { given: 'tuple', hasChanges: false };
const ofObject: Shape = { given: 'object', hasChanges: false };

const operations: readonly FastPathOperation[] = [
  operation('get', 'GetError', SELECT, ofKey),
  operation('insert', 'InsertError', INSERT, ofTuple),
  operation('insert_object', 'InsertError', INSERT, ofObject),
  operation('replace', 'ReplaceError', REPLACE, ofTuple),
  operation('replace_object', 'ReplaceError', REPLACE, ofObject),
  operation('delete', 'DeleteError', DELETE, ofKey),
  operation('update', 'UpdateError', UPDATE, { ...ofKey, hasChanges: true }),
  operation('upsert', 'UpsertError', UPSERT, { ...ofTuple, hasChanges: true }),
  operation('upsert_object', 'UpsertError', UPSERT, { ...ofObject, hasChanges: true }),
];

const FIRST_LETTER = 'crud.'.charCodeAt(0);
const byName = new Map(operations.map((one) => [one.name.slice('crud.'.length), one]));

function operation(
  name: string,
  errorClass: string,
  type: number,
  shape: Shape,
): FastPathOperation {
  const out = new MsgpackWriter();
  out.text(`crud.${name}`);
  const encodedName = out.take();
  return {
    name: `crud.${name}`,
    change: name.replace('_object', '') as FastPathOperation['change'],
    errorClass,
    type,
    ...shape,
    argumentCount: shape.hasChanges ? 3 : 2,
    isWrite: type !== SELECT,
    access: accessOfRequest(type),
    encodedName,
  };
}

/** Returns the operation with exactly this name. For example, `insert` never selects the variant `insert_object`. */
export function operationNamed(name: 'get' | Change): FastPathOperation {
  const found = byName.get(name);
  assert(found !== undefined, 'there is an operation for each change');
  return found;
}

/** Returns the operation named by the MessagePack string at `at`, or undefined for any other function. */
export function operationAt(bytes: Uint8Array, at: number): FastPathOperation | undefined {
  // The calls of all other functions pass here too.
  if (bytes[at + 1] !== FIRST_LETTER) return undefined;
  for (const one of operations) if (isSame(bytes, at, one.encodedName)) return one;
  return undefined;
}

/** Whether `bytes` contains `wanted` at the offset `at`. */
export function isSame(bytes: Uint8Array, at: number, wanted: Uint8Array): boolean {
  // Most names share a prefix, so comparing from the end finds a mismatch sooner.
  for (let index = wanted.length - 1; index >= 0; index--)
    if (bytes[at + index] !== wanted[index]) return false;
  return true;
}

/** Encodes the request body up to the key or tuple. `space` is the id of the space on the storage. */
export function bodyHead(
  { type, given, hasChanges }: FastPathOperation,
  space: number,
): Uint8Array {
  const out = new MsgpackWriter();
  const numbers: (readonly [number, number])[] = [[key.SPACE_ID, space]];
  if (type === SELECT) numbers.push([key.LIMIT, 1]);
  // `INDEX_BASE` is 1, because crud clients number the fields in update operations from 1.
  if (hasChanges) numbers.push([key.INDEX_BASE, 1]);
  out.mapHeader(numbers.length + (hasChanges ? 2 : 1));
  for (const [name, value] of numbers) {
    out.uint(name);
    out.uint(value);
  }
  out.uint(given === 'key' ? key.KEY : key.TUPLE);
  return out.take();
}

/** Returns the IPROTO body key of the update operations, which follow the key or tuple. */
export function changesKey({ type }: FastPathOperation): number {
  return type === UPDATE ? key.TUPLE : key.OPS;
}
