/**
 * The router parses an input to find its sharding key, and the storage parses it again to run the function. If both are
 * in one process, the storage takes over the router's result instead.
 *
 * Only a plain schema's result is taken over. Any other could have a default that generates the key, and that mistake
 * must fail on a single instance as it does in a cluster.
 */
import type { z } from 'zod';
import { compiledIfPlain } from '../../contract/parsing/plain-schemas.ts';
import { readInput } from './function-values.ts';

let lastBytes: Uint8Array | undefined;
let lastSchema: z.ZodType | undefined;
let lastInput: unknown;

/** Like `readInput`, but keeps the result for `takeInput`. */
export function routeInput(schema: z.ZodType | undefined, bytes: Uint8Array): unknown {
  const input = readInput(schema, bytes);
  if (schema === undefined || compiledIfPlain(schema) === undefined) return input;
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
