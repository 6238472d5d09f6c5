import { plainValue } from '../../../../net/core/msgpack/decode-exact.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { EncodedValue } from '../../../../net/core/values/encoded-value.ts';
import { storable, type Value } from '../../../../net/core/values/values.ts';
import type { FieldRef, UpdateOperation } from '../../engine.ts';
import { type FieldType, keepsEncoding } from '../../spaces/field-types.ts';
import type { EncodedOperations } from '../../tuple-update-operations.ts';
import type { MemorySpace } from '../memory-space.ts';

/** Encodes update operations as the binary protocol does. They are validated later, by `readOperations`. */
export function encodedOperations(
  space: MemorySpace,
  operations: readonly UpdateOperation[],
  /** Returns the number of fields of the tuple that is being updated. */
  fieldCountOf: () => number,
): EncodedOperations {
  const writer = new MsgpackWriter();
  writer.arrayHeader(operations.length);
  for (const [operator, field, ...values] of operations) {
    writer.arrayHeader(2 + values.length);
    writer.value(operator);
    writer.value(field);
    for (const value of values) {
      const type = (): FieldType | undefined =>
        typeOf(space, placeOf(operator, field, fieldCountOf));
      const stored = operand(operator, storable(value, String(field)), type);
      if (typeof stored === 'string' && isUuidText(stored) && type() === 'uuid')
        writer.uuid(stored);
      else writer.value(stored);
    }
  }
  return { bytes: writer.bytes, at: 0, indexBase: 0 };
}

/**
 * Returns the operand to encode for an update operation.
 *
 * An `EncodedValue` holds MessagePack that decoding would change, such as the double 2.0, which would become the
 * integer 2. Its bytes are kept if the operator stores, adds or subtracts it, and the field's type allows that
 * encoding. Otherwise it is decoded.
 */
function operand(operator: string, value: Value, type: () => FieldType | undefined): Value {
  if (!(value instanceof EncodedValue)) return value;
  const isStored = ['=', '!', '+', '-'].includes(operator);
  return isStored && keepsEncoding(type() ?? 'any', value) ? value : plainValue(value);
}

/** Resolves a negative field number, which counts from the end. For an insert (`!`), -1 is after the last field. */
function placeOf(operator: string, field: FieldRef, fieldCountOf: () => number): FieldRef {
  if (typeof field !== 'number' || field >= 0) return field;
  return fieldCountOf() + field + (operator === '!' ? 1 : 0);
}

function typeOf({ definition, fields }: MemorySpace, field: FieldRef): FieldType | undefined {
  const number = typeof field === 'number' ? field : fields.numberOf(field);
  return number === undefined ? undefined : definition.format[number]?.type;
}

function isUuidText(text: string): boolean {
  return /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i.test(text);
}
