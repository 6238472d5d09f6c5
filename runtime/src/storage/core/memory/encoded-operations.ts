import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { storable } from '../../../net/core/values/values.ts';
import type { FieldRef, UpdateOperation } from '../engine.ts';
import type { EncodedOperations } from '../tuple-update-operations.ts';
import type { MemorySpace } from './memory-space.ts';

/** Update operations as the protocol has them; what is wrong with them is found when they are read. */
export function encodedOperations(
  space: MemorySpace,
  operations: readonly UpdateOperation[],
  /** How many fields the tuple has that they are for. */
  fieldCountOf: () => number,
): EncodedOperations {
  const writer = new MsgpackWriter();
  writer.arrayHeader(operations.length);
  for (const [operator, field, ...values] of operations) {
    writer.arrayHeader(2 + values.length);
    writer.value(operator);
    writer.value(field);
    for (const value of values) {
      const stored = storable(value, String(field));
      const isUuid = typeof stored === 'string' && isUuidText(stored);
      if (isUuid && typeOf(space, placeOf(operator, field, fieldCountOf)) === 'uuid') {
        writer.uuid(stored);
      } else writer.value(stored);
    }
  }
  return { bytes: writer.bytes, at: 0, indexBase: 0 };
}

/** Negative numbers count from the end; what is put in there comes behind the field that -1 is for others. */
function placeOf(operator: string, field: FieldRef, fieldCountOf: () => number): FieldRef {
  if (typeof field !== 'number' || field >= 0) return field;
  return fieldCountOf() + field + (operator === '!' ? 1 : 0);
}

function typeOf({ definition, fields }: MemorySpace, field: FieldRef): string | undefined {
  const number = typeof field === 'number' ? field : fields.numberOf(field);
  return number === undefined ? undefined : definition.format[number]?.type;
}

function isUuidText(text: string): boolean {
  return /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i.test(text);
}
