/**
 * The router parses an input to find its sharding key, and the storage parses it again to run the function. If both are
 * in one process, the storage takes over the router's result instead.
 *
 * Only a result for which no callback has run is taken over. A default could generate the key, and that mistake must fail
 * on a single instance as it does in a cluster.
 */
import type { z } from 'zod';
import { quickParserOf } from '../../contract/parsing/quick-parser.ts';
import { decodeShaped } from '../../net/core/msgpack/decode-shaped.ts';
import { parseInput, parseQuickly, readInput, UNREAD } from './function-values.ts';

/** Parsing an input of this size takes far less time and memory than any budget allows. */
const HARMLESS_BYTES_MAX = 4096;

let lastBytes: Uint8Array | undefined;
let lastSchema: z.ZodType | undefined;
let lastInput: unknown;

/** Like `readInput`, but keeps the result for `takeInput`. */
export function routeInput(schema: z.ZodType | undefined, bytes: Uint8Array): unknown {
  const given = decodeShaped(bytes);
  const input = parseQuickly(schema, given);
  return input === UNREAD ? parseInput(schema, given) : kept(schema, bytes, input);
}

/** Like `routeInput`, but returns `UNREAD` rather than run a callback, take long or reject the input. */
export function routeHarmlessInput(schema: z.ZodType | undefined, bytes: Uint8Array): unknown {
  const parser = schema === undefined ? undefined : quickParserOf(schema);
  if (parser?.isLinear !== true || bytes.length > HARMLESS_BYTES_MAX) return UNREAD;
  const given = decodeShaped(bytes);
  const input = given === null ? UNREAD : parser.parse(given);
  return input === UNREAD ? input : kept(schema, bytes, input);
}

function kept(schema: z.ZodType | undefined, bytes: Uint8Array, input: unknown): unknown {
  lastBytes = bytes;
  lastSchema = schema;
  lastInput = input;
  return input;
}

/** Like `readInput`. A kept result is returned only once, because the function may change it and then run again. */
export function takeInput(schema: z.ZodType | undefined, bytes: Uint8Array): unknown {
  if (bytes !== lastBytes || schema !== lastSchema) return readInput(schema, bytes);
  const input = lastInput;
  lastBytes = lastInput = undefined;
  return input;
}
