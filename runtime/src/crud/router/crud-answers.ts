/** Converts results to the shapes of Tarantool's crud: `{ rows, metadata }`, and errors as maps. */

import type { Turns } from '../../foundation/async/turns.ts';
import type { Effect } from '../../foundation/effect.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { effectOfRow } from '../../net/core/effects.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import { EncodedValue } from '../../net/core/values/encoded-value.ts';
import type { Value } from '../../net/core/values/values.ts';
import { describeFormat, type NotNullFields } from '../core/fields.ts';
import { Batch } from './batch.ts';
import { type CrudRows, toValues } from './crud-rows.ts';
import type { ManyError, ManyOutcome } from './many-operations.ts';
import type { GivenRow } from './place-rows.ts';

export type CrudAnswer =
  | { readonly kind: 'rows'; readonly rows: CrudRows }
  | {
      readonly kind: 'many';
      readonly outcome: ManyOutcome;
      readonly gives: 'rows' | 'format' | 'nothing';
    }
  | {
      readonly kind: 'value';
      readonly value: Value;
      /**
       * The value for the binary protocol, if it needs something that `Value` cannot express, such as integer map keys.
       */
      readonly encoded?: EncodedValue;
    };

export type ErrorMap = { readonly [key: string]: Value };

/** Returns the two values that a `crud.*` function sends over the binary protocol: its result and its error. */
export async function returnedBy(
  answer: CrudAnswer,
  errorClass: string,
  router: { readonly notNullFields: () => NotNullFields; readonly turns: Turns },
): Promise<readonly unknown[]> {
  const notNull = router.notNullFields();
  switch (answer.kind) {
    case 'rows':
      return [encodedRows(answer.rows, notNull, countRows(answer.rows)), null];
    case 'many': {
      const { written, count, errors } = answer.outcome;
      const isEmpty = answer.gives === 'nothing' || count === 0;
      const result =
        answer.gives === 'rows'
          ? encodedRows(written, notNull, count)
          : formatMap(written, notNull);
      // As in Tarantool's crud, rows that never reached a storage come last.
      const sorted = errors.toSorted(
        (a, b) => Number(a.tuple === undefined) - Number(b.tuple === undefined),
      );
      const encodedErrors =
        errors.length === 0 ? null : await errorList(errorClass, sorted, router.turns);
      return [isEmpty ? null : result, encodedErrors];
    }
    default:
      return [answer.encoded ?? answer.value, null];
  }
}

/**
 * Builds the list of row errors for a response. A long list is encoded here, a slice at a time. Otherwise the server
 * would encode the whole list in one step, and block the event loop meanwhile.
 */
async function errorList(
  errorClass: string,
  errors: readonly ManyError[],
  turns: Turns,
): Promise<readonly ErrorMap[] | EncodedValue> {
  const toMap = (error: ManyError): ErrorMap => manyErrorMap(errorClass, error);
  const batch = Batch.of(errors).map(toMap);
  if (!batch.isSplit) return errors.map(toMap);
  const writer = new MsgpackWriter();
  writer.arrayHeader(errors.length);
  for await (const maps of batch.inTurns(turns)) for (const map of maps) writer.value(map);
  return new EncodedValue(writer.bytes.subarray(0, writer.length));
}

export function formatMap(
  { space, format }: CrudRows,
  notNull: NotNullFields,
): { readonly metadata: readonly Value[] } {
  return { metadata: describeFormat(format, notNull.get(space)) };
}

function countRows({ rows }: CrudRows): number {
  let count = 0;
  for (let at = 0; at < rows.length; at = skip(rows, at)) count++;
  return count;
}

function encodedRows(found: CrudRows, notNull: NotNullFields, count: number): EncodedValue {
  const { rows, index, sortFields = [] } = found;
  const writer = new MsgpackWriter(rows.length + 512);
  writer.mapHeader(index === undefined ? 2 : 4);
  if (index !== undefined) {
    writer.text('index');
    writer.text(index);
    writer.text('sort_fields');
    writer.value(sortFields);
  }
  writer.text('metadata');
  writer.value(formatMap(found, notNull).metadata);
  writer.text('rows');
  writer.arrayHeader(count);
  writer.raw(rows, 0, rows.length);
  return new EncodedValue(writer.bytes.subarray(0, writer.length));
}

/** Builds an error with the fields that clients of Tarantool's crud read, plus our error code. */
export function errorMap(errorClass: string, error: ClusterError): ErrorMap {
  const { code, message, effect, field, details } = error;
  const own = details?.['class'];
  return describe(typeof own === 'string' ? own : errorClass, { code, message, field }, effect);
}

/**
 * Converts an error that failed a whole batch into one error per row of `rows`, or a single error if `rows` is empty.
 */
export function batchErrorMaps(
  errorClass: string,
  error: ClusterError,
  rows: readonly GivenRow[],
): readonly ErrorMap[] {
  const encodedErrors = errorMap(errorClass, error);
  if (rows.length === 0) return [encodedErrors];
  return rows.map((row, at) => ({
    ...encodedErrors,
    at,
    kind: 'failed',
    operation_data: asValue(row),
  }));
}

function manyErrorMap(errorClass: string, error: ManyError): ErrorMap {
  const { at, row, tuple = asValue(row), kind } = error;
  const name = kind === 'failed' ? errorClass : 'NotPerformedError';
  return { ...describe(name, error, effectOfRow(error)), at, kind, operation_data: tuple };
}

/**
 * Converts a failed row to a value that its error report can include. A row that cannot be encoded becomes nil, so that
 * the errors of the other rows still reach the caller.
 */
function asValue(row: GivenRow): Value {
  try {
    return toValues([row], 'row')[0] ?? null;
  } catch (error) {
    if (error instanceof ClusterError) return null;
    throw error;
  }
}

function describe(
  className: string,
  { code, message, field }: Pick<ManyError, 'code' | 'message' | 'field'>,
  effect: Effect,
): ErrorMap {
  return {
    class_name: className,
    err: message,
    str: `${className}: ${message}`,
    file: 'crud',
    line: 0,
    code,
    effect,
    ...(field === undefined ? {} : { field }),
  };
}
