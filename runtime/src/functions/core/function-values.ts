/**
 * Encodes the input and result of a mutation or query as MessagePack, even within one process, so that the function
 * behaves the same for every caller. Undefined properties are omitted, as a schema's optional fields expect.
 */
import type { z } from 'zod';
import { brokenRule } from '../../contract/parsing/broken-rule.ts';
import { parseBounded } from '../../contract/parsing/parse-bounded.ts';
import { compiledIfPlain } from '../../contract/parsing/plain-schemas.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encodeWith, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { DEEPEST } from '../../net/core/msgpack/skip.ts';
import { storable } from '../../net/core/values/values.ts';

type Subject = 'input' | 'result';

interface Output {
  readonly writer: MsgpackWriter;
  readonly isSorted: boolean;
  /** The path to the value that could not be written. It is filled in only while an error is being thrown. */
  readonly path: (string | number)[];
}

const SMALL_MAP_MAX = 15;

/** Encodes an input or a result. With `isSorted`, equal values get equal bytes whatever their property order. */
export function encodeValue(value: unknown, subject: Subject, isSorted = false): Uint8Array {
  const path: Output['path'] = [];
  try {
    return encodeWith((writer) => write({ writer, isSorted, path }, value, 0));
  } catch (cause) {
    if (!(cause instanceof ClusterError)) throw cause;
    const field = fieldOf(path.slice(0, 10)) || subject;
    const message = `The ${subject} cannot be sent. ${cause.message.replace('Field ""', `"${field}"`)}`;
    const code = subject === 'input' ? 'REQUEST_INVALID' : 'ROLE_FAILED';
    throw new ClusterError(code, { field, message });
  }
}

function write(output: Output, value: unknown, depth: number): void {
  const { writer } = output;
  if (depth > DEEPEST) {
    const message = `It is nested beyond ${DEEPEST} levels, or contains itself.`;
    throw new ClusterError('REQUEST_INVALID', { message });
  }
  if (Array.isArray(value)) {
    writer.arrayHeader(value.length);
    for (let at = 0; at < value.length; at++) writeItem(output, at, value[at], depth);
  } else if (isPlainObject(value)) writeProperties(output, value, depth);
  else writer.value(storable(value, ''));
}

function writeProperties(
  output: Output,
  value: Readonly<Record<string, unknown>>,
  depth: number,
): void {
  const { writer } = output;
  const start = writer.length;
  let names = Object.keys(value);
  // A small map has its count in its first byte, which can be corrected once the undefined properties are known.
  if (names.length > SMALL_MAP_MAX) names = names.filter((name) => value[name] !== undefined);
  if (output.isSorted) names.sort();
  writer.mapHeader(names.length);
  let count = 0;
  for (const name of names) {
    const item = value[name];
    if (item === undefined && names.length <= SMALL_MAP_MAX) continue;
    writer.value(storable(name, ''));
    writeItem(output, name, item, depth);
    count += 1;
  }
  if (count < names.length) writer.bytes[start] = 0x80 | count;
}

function writeItem(output: Output, step: string | number, value: unknown, depth: number): void {
  try {
    write(output, value, depth + 1);
  } catch (error) {
    output.path.unshift(step);
    throw error;
  }
}

export function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/**
 * Validates a result with `schema`, and encodes the parsed value. `undefined` is validated as null, which is what the
 * caller would receive.
 */
export function encodeResult(schema: z.ZodType | undefined, result: unknown): Uint8Array {
  if (schema === undefined) return encodeValue(result, 'result');
  const parsed = parseBounded(schema, result ?? null, compiledIfPlain(schema));
  if (parsed.success) return encodeValue(parsed.data, 'result');
  const [issue] = parsed.error.issues;
  const field = fieldOf(issue?.path ?? []) || 'result';
  const message = `The result does not match the output schema. ${field}: ${brokenRule(issue)}`;
  throw new ClusterError('ROLE_FAILED', { field, message });
}

/** Decodes and validates an input. Throws REQUEST_INVALID, which names the field. */
export function readInput(schema: z.ZodType | undefined, bytes: Uint8Array): unknown {
  const given = decode(bytes);
  if (schema === undefined) {
    if (given === null || (typeof given === 'object' && Object.keys(given).length === 0))
      return undefined;
    const message = 'The function takes no input.';
    throw new ClusterError('REQUEST_INVALID', { field: 'input', message });
  }
  // An omitted input arrives as nil, so the schema is first tried with `undefined`.
  const missing = given === null ? parseBounded(schema, undefined) : undefined;
  const parsed =
    missing?.success === true ? missing : parseBounded(schema, given, compiledIfPlain(schema));
  if (parsed.success) return parsed.data;
  throw invalidInput(parsed.error.issues[0]);
}

function invalidInput(issue: z.core.$ZodIssue | undefined): ClusterError {
  const unknown = issue?.code === 'unrecognized_keys' ? issue.keys.slice(0, 1) : [];
  const field = fieldOf([...(issue?.path ?? []), ...unknown]) || 'input';
  return new ClusterError('REQUEST_INVALID', { field, message: `${field}: ${brokenRule(issue)}` });
}

function fieldOf(path: readonly PropertyKey[]): string {
  const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${String(step)}`));
  return steps.join('').replace(/^\./, '');
}
