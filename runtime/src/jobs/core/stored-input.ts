/** Decides whether a job's definition reads a stored input as the code that enqueued it did, and upgrades an older one. */
import type { z } from 'zod';
import { encodeValue, readInput } from '../../functions/core/function-values.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { describeInput, fingerprintOf } from '../../roles/core/describe-input.ts';
import { type KeptFields, keptFields, misreadInput } from '../../roles/core/misread-input.ts';
import type { InputMark } from './job-row.ts';

interface Reader {
  readonly input?: z.ZodType;
  readonly version?: number;
  readonly upgrade?: (input: unknown, version: number) => unknown;
}

interface StoredInput {
  readonly version: number;
  readonly input: Uint8Array;
  readonly mark: InputMark | null;
}

/** The input to parse, or the end of a sentence that says why the job must wait. */
export type Reading = { readonly input: Uint8Array } | { readonly reason: string };

const fingerprints = new WeakMap<z.ZodType, number>();

function schemaNumber(schema: z.ZodType | undefined): number {
  if (schema === undefined) return 0;
  let number = fingerprints.get(schema);
  if (number === undefined) {
    number = Number.parseInt(fingerprintOf(describeInput(schema)).slice(0, 8), 16);
    fingerprints.set(schema, number);
  }
  return number;
}

/** `bytes` is an input that the schema accepts. */
export function markOf(schema: z.ZodType | undefined, bytes: Uint8Array): InputMark {
  const given = decode(bytes);
  const kept = keptFields(schema, given);
  const isWhole = given === null ? kept === null : keepsExactly(kept, given);
  return [schemaNumber(schema), isWhole ? null : encodeValue(kept, 'input')];
}

function keepsExactly(kept: KeptFields, given: unknown): boolean {
  if (kept === null || given === undefined) return false;
  if (kept === true) return true;
  const parts = given as Readonly<Record<string, unknown>>;
  const entries = Object.entries(kept);
  return (
    entries.length === Object.keys(parts).length &&
    entries.every(([key, part]) => Object.hasOwn(parts, key) && keepsExactly(part, parts[key]))
  );
}

/** `guard` runs the application's callbacks. It throws if they do, or if the schema rejects the result of `upgrade`. */
export function readStored(
  { input: schema, version: own = 1, upgrade }: Reader,
  { version, input, mark }: StoredInput,
  guard: (work: () => Reading) => Reading,
): Reading {
  if (version < own && upgrade !== undefined) {
    return guard(() => {
      const upgraded = encodeValue(upgrade(decode(input) ?? undefined, version), 'input');
      readInput(schema, upgraded);
      return { input: upgraded };
    });
  }
  // Nothing says what the schema of a job without a mark has kept.
  if (mark === null || mark[0] === schemaNumber(schema)) return { input };
  return guard(() => {
    const given = decode(input);
    const misread = misreadInput(mark[1] === null ? given : decode(mark[1]), schema, given);
    if (misread === undefined) return { input };
    const verb = misread.reason === 'dropped' ? 'drop' : 'reject';
    return {
      reason: `the input schema would ${verb} "${misread.field.slice(0, 100).toWellFormed()}".`,
    };
  });
}
