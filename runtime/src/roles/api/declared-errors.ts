/**
 * Restates the database's errors for code that uses a declaration. If the database rejects what the declaration allows,
 * the caller is not to blame: the stored space differs, and the error becomes SCHEMA_STALE.
 *
 * The errors are recognized by their messages, because those are all that routers of every release return for a row.
 */
import { ClusterError } from '../../foundation/errors.ts';
import { fieldValue } from '../../storage/core/spaces/field-types.ts';
import type { RowView, ViewField } from './spaces/row-view.ts';

type Row = Readonly<Record<string, unknown>>;

const ABSENT = /(?:has|is) no (?:field and no index|field|index) "([^"]+)"/;
const REJECTED = /^Field (?:\d+ \()?"([^"]+)"\)?(?: of "[^"]*")? must (.*)/;
const NEEDED = /^(?:not be nil|be present|be .*, not nil)/;

/** What a write was given, with declared names. */
export interface Written {
  readonly row?: Row | undefined;
  readonly operations?: unknown;
}

export function declaredError(view: RowView, error: unknown, written: Written = {}): unknown {
  if (!(error instanceof ClusterError)) return error;
  const { code, field, details, protocolNumber } = error;
  if (code !== 'TUPLE_INVALID' && code !== 'REQUEST_INVALID') return error;
  const reason = staleReason(view, error.message, written);
  if (reason !== undefined) return view.stale([reason]);
  if (!view.isRenamed) return error;
  const message = error.message.replace(
    /(?<=Field (?:\d+ \()?"|field is "|must not change ")[^"]+(?=")/g,
    (path) => view.declaredPath(path),
  );
  return new ClusterError(code, {
    message,
    cause: error,
    ...(field !== undefined && { field: view.declaredPath(field) }),
    ...(details && { details }),
    ...(protocolNumber !== undefined && { protocolNumber }),
  });
}

function staleReason(view: RowView, message: string, written: Written): string | undefined {
  const [, absent] = ABSENT.exec(message) ?? [];
  if (absent !== undefined) {
    const isDeclared = view.fieldStoredAs(absent) !== undefined || view.hasIndexStoredAs(absent);
    return isDeclared ? `"${absent}" is not stored` : undefined;
  }
  return rejectionReason(view, message, written);
}

function rejectionReason(view: RowView, message: string, written: Written): string | undefined {
  const [, name, must = ''] = REJECTED.exec(message) ?? [];
  if (name === undefined) return undefined;
  const field = view.fieldStoredAs(name);
  if (field === undefined) {
    const isNeeded = written.row !== undefined && NEEDED.test(must);
    return isNeeded ? `new rows need the field "${name}", which is not declared` : undefined;
  }
  const values = valuesFor(field, written);
  return values.length > 0 && values.every((value) => isAllowed(field, value))
    ? `field "${name}" is stored with a narrower type`
    : undefined;
}

/** Returns the values that a write puts in a field, or none if it computes one. */
function valuesFor({ name }: ViewField, { row, operations }: Written): readonly unknown[] {
  const all = Array.isArray(operations) ? (operations as readonly (readonly unknown[])[]) : [];
  const own = all.filter((operation) => operation[1] === name);
  if (own.some(([operator]) => operator !== '=')) return [];
  return [...(row === undefined ? [] : [row[name]]), ...own.map(([, , value]) => value)];
}

function isAllowed({ format }: ViewField, value: unknown): boolean {
  try {
    fieldValue(value ?? null, format);
    return true;
  } catch {
    return false;
  }
}
