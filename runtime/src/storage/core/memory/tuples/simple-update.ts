/** Applies the most common update operations straight from their JavaScript form, without encoding them first. */
import type { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { isUuidText } from '../../../../net/core/msgpack/extension.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import type { UpdateOperation } from '../../engine.ts';
import { writeAsIs } from '../../spaces/write-values.ts';
import { isInteger } from '../../tuple-update-operations.ts';
import type { Arena } from '../allocation/arena.ts';
import type { MemorySpace } from '../memory-space.ts';
import { integerAt, locateField, MISSING } from './raw-values.ts';

/** Operations are put in field order by repeated search, which suits only a few. */
const OPERATIONS_MAX = 16;

export interface SimpleUpdate {
  readonly operations: readonly UpdateOperation[];
  /** The fields that must not change, besides those of the primary key. */
  readonly kept: readonly number[];
  readonly writer: MsgpackWriter;
}

/**
 * Writes the updated tuple, which the caller must still check against the format. Each operation must be an assignment
 * or an integer sum, on a field of its own that exists and may change. Otherwise the result is false, and the general
 * path applies the operations or reports their error.
 */
export function writeSimpleUpdate(
  space: MemorySpace,
  arena: Arena,
  handle: number,
  { operations, kept, writer }: SimpleUpdate,
): boolean {
  if (!areSimple(space, operations, kept)) return false;
  const bytes = arena.chunkOf(handle);
  const start = arena.startOf(handle);
  let copied = start;
  let field = -1;
  for (let left = operations.length; left > 0; left--) {
    const operation = nextAfter(space, operations, field);
    if (operation === undefined) return false;
    field = fieldOf(space, operation);
    const at = locateField(bytes, start, field);
    if (at === MISSING) return false;
    writer.raw(bytes, copied, at);
    const isWritten =
      operation[0] === '='
        ? writeAssigned(space, field, operation[2], writer)
        : writeSum(operation, bytes, at, writer);
    if (!isWritten) return false;
    copied = skip(bytes, at);
  }
  writer.raw(bytes, copied, start + arena.sizeOf(handle));
  return true;
}

function areSimple(space: MemorySpace, operations: unknown, kept: readonly number[]): boolean {
  if (!Array.isArray(operations) || operations.length > OPERATIONS_MAX) return false;
  const { parts } = space.primary().definition;
  for (const operation of operations as readonly unknown[]) {
    if (!Array.isArray(operation) || operation.length !== 3) return false;
    const field = fieldOf(space, operation);
    if (field < 0 || kept.includes(field)) return false;
    for (const part of parts) if (part.field === field) return false;
  }
  return true;
}

/** Returns the number of the field that the operation names, or -1 if it has a path, a number or an unknown name. */
function fieldOf({ fields }: MemorySpace, operation: readonly unknown[]): number {
  const name = operation[1];
  return typeof name === 'string' ? (fields.numberOf(name) ?? -1) : -1;
}

/** Returns the operation on the first field after `done`. Two operations on one field make the last search fail. */
function nextAfter(
  space: MemorySpace,
  operations: readonly UpdateOperation[],
  done: number,
): UpdateOperation | undefined {
  let next: UpdateOperation | undefined;
  let least = 0;
  for (const operation of operations) {
    const field = fieldOf(space, operation);
    if (field <= done || (next !== undefined && field >= least)) continue;
    next = operation;
    least = field;
  }
  return next;
}

function writeAssigned(
  { definition }: MemorySpace,
  field: number,
  value: unknown,
  writer: MsgpackWriter,
): boolean {
  if (typeof value !== 'string' || definition.format[field]?.type !== 'uuid')
    return writeAsIs('any', value, writer);
  if (!isUuidText(value)) return false;
  writer.uuid(value);
  return true;
}

function writeSum(
  operation: UpdateOperation,
  bytes: Uint8Array,
  at: number,
  writer: MsgpackWriter,
): boolean {
  const operator = operation[0];
  const operand = operation[2] as number;
  if (operator !== '+' && operator !== '-') return false;
  if (!Number.isSafeInteger(operand) || !isInteger(bytes[at] as number)) return false;
  const before = integerAt(bytes, at);
  const sum = operator === '+' ? before + operand : before - operand;
  if (!Number.isSafeInteger(before) || !Number.isSafeInteger(sum)) return false;
  writer.integer(sum);
  return true;
}
