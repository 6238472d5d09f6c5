/** What a called function gave, as CALL and as the older CALL_16 tell it. */
import { decodeAs, exactTuple } from '../msgpack/decode-exact.ts';
import { isArrayAt } from '../msgpack/skip.ts';
import { EncodedValue } from '../values/encoded-value.ts';
import { storable, type Value } from '../values/values.ts';

/** Given by functions that return several values, as those of Tarantool do: a result and an error, say. */
export class ReturnedValues {
  readonly values: readonly unknown[];

  constructor(...values: readonly unknown[]) {
    this.values = values;
  }
}

/** CALL: the list of returned values. Throws where something is no value. */
export function callResult(result: unknown): readonly Value[] {
  if (result instanceof ReturnedValues)
    return result.values.map((value) => storable(value, 'result'));
  return result === undefined ? [] : [storable(result, 'result')];
}

/** CALL_16: a list of tuples; what is none becomes one. */
export function call16Result(result: unknown): readonly Value[] {
  const values = callResult(result).map((value) =>
    value instanceof EncodedValue && isArrayAt(value.bytes, 0)
      ? decodeAs(exactTuple, value.bytes)
      : value,
  );
  if (values.length === 1 && isListOfTuples(values[0])) return values[0];
  return values.map((value) => (isList(value) ? value : [value]));
}

function isListOfTuples(value: Value | undefined): value is readonly Value[] {
  return isList(value) && value.length > 0 && value.every(isTuple);
}

function isTuple(value: Value): boolean {
  return value instanceof EncodedValue ? isArrayAt(value.bytes, 0) : isList(value);
}

function isList(value: Value | undefined): value is readonly Value[] {
  return Array.isArray(value);
}
