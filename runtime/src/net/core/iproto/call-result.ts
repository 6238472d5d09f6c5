/** Converts a function's result to the reply formats of CALL and of the older CALL_16. */
import { decodeAs, exactTuple } from '../msgpack/decode-exact.ts';
import { isArrayAt } from '../msgpack/skip.ts';
import { EncodedValue } from '../values/encoded-value.ts';
import { storable, type Value } from '../values/values.ts';

/** Lets a function return several values, such as a result and an error, as Tarantool's functions can. */
export class ReturnedValues {
  readonly values: readonly unknown[];

  constructor(...values: readonly unknown[]) {
    this.values = values;
  }
}

/** A result that the runtime has built from values that can be encoded, and which therefore needs no checked copy. */
export class OwnResult {
  readonly values: readonly Value[];

  constructor(value: Value) {
    this.values = [value];
  }
}

/** Returns the list of values for a CALL reply. Throws if one of them cannot be encoded. */
export function callResult(result: unknown): readonly Value[] {
  if (result instanceof OwnResult) return result.values;
  if (result instanceof EncodedValue) return [result];
  if (result instanceof ReturnedValues)
    return result.values.map((value) => storable(value, 'result'));
  return result === undefined ? [] : [storable(result, 'result')];
}

/** Returns the list of tuples for a CALL_16 reply. A value that is not a tuple is wrapped in one. */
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
