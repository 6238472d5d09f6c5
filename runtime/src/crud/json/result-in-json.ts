import { decode } from '../../net/core/msgpack/decode.ts';
import { valueToJson } from './crud-json-values.ts';

/** A larger result is left out of an error. */
const RESULT_BYTES_MAX = 64 * 1024;

/** Returns the encoded result of a mutation for the details of an error, which are plain JSON so that every kind of caller gets the same. */
export function resultInJson(result: Uint8Array): unknown {
  if (result.length > RESULT_BYTES_MAX) return undefined;
  return JSON.parse(JSON.stringify(valueToJson(decode(result))));
}
