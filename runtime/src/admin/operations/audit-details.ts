/** What the audit log says about a call of an admin operation. */
import { z } from 'zod';
import {
  type AuditedCall,
  type AuditKind,
  DETAIL_LENGTH_MAX,
  shortened,
} from '../../auth/audit/core/audited-call.ts';
import { type Declaration, routeOf } from '../../contract/operations/declaration.ts';
import type { CallInput } from '../../contract/operations/declared-request.ts';
import { declarationOf, type OperationName } from '../../contract/operations/table.ts';
import type { AuditNote, Origin } from './implementation.ts';

export interface EndedCall extends AuditNote {
  readonly name: OperationName;
  readonly origin: Origin;
  /** Rejected calls are audited too, so the input may be invalid. */
  readonly given: CallInput;
}

/** Returns what to record: nothing, a change, a read, or both for an export that only admins may make. */
export function auditedCalls(ended: EndedCall): AuditedCall[] {
  const { name, origin, given, outcome = 'ok' } = ended;
  const declaration = declarationOf(name);
  // The input can be a buffer of many megabytes, so its properties are looked up and never listed.
  const input = (field: string): unknown =>
    isObject(given.input) ? Reflect.get(given.input, field) : undefined;
  return fieldsByKind(declaration, ended).map(([kind, fields]) => {
    const key = fields.includes('key') ? input('key') : undefined;
    const shown = fields.filter((field) => field !== 'key');
    const { parameter } = routeOf(declaration);
    const values = shown.map((field) => [field, input(field)] as const);
    if (parameter !== undefined) values.push([parameter, given.parameter]);
    values.push(['space', ended.space], ['name', ended.job]);
    const present = values.filter(([, value]) => value !== undefined);
    const details = Object.fromEntries(present.map(([field, value]) => [field, textOf(value)]));
    return {
      ...{ caller: origin.caller, action: origin.action, via: origin.via },
      ...{ kind, operation: name, outcome },
      details: { ...details, ...origin.details },
      isOfRows: kind === 'admin.read' || declaration.writesRows === true,
      query: kind === 'admin.read' ? queryOf(declaration, input) : undefined,
      key: typeof key === 'string' ? () => key : ended.key,
    };
  });
}

function queryOf(declaration: Declaration, input: (field: string) => unknown): string | undefined {
  if (routeOf(declaration).method !== 'GET') return undefined;
  const { input: schema } = declaration;
  const fields = schema instanceof z.ZodObject ? Object.keys(schema.shape) : [];
  return JSON.stringify(fields.map((field) => textOf(input(field))));
}

function fieldsByKind(
  { audit = false, reads, right }: Declaration,
  { isRead, outcome }: AuditNote,
): (readonly [AuditKind, readonly string[]])[] {
  if (isRead === true) return [['admin.read', reads ?? (audit || [])]];
  // The cluster's own steps are not recorded, but a user's attempt at one is.
  const changes = audit || (right === 'cluster' && outcome === 'FORBIDDEN' && []);
  return [
    ...(changes === false ? [] : [['admin.action', changes] as const]),
    ...(reads === undefined ? [] : [['admin.read', reads] as const]),
  ];
}

function textOf(value: unknown): string {
  try {
    return shortened(isObject(value) ? JSON.stringify(startOf(value)) : String(value));
  } catch {
    // The value contains a bigint.
    return '';
  }
}

/**
 * Copies as much of a value as a detail can show, so that a large input costs no more than a small one. Each value
 * takes at least one character of JSON, so the rest could not appear.
 */
function startOf(value: unknown, budget = { values: DETAIL_LENGTH_MAX }): unknown {
  budget.values--;
  if (typeof value === 'string') return value.slice(0, DETAIL_LENGTH_MAX);
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (!isObject(value) || typeof Reflect.get(value, 'toJSON') === 'function') return value;
  const isList = Array.isArray(value);
  const entries: [string, unknown][] = [];
  for (const key of isList ? value.keys() : Object.keys(value)) {
    if (budget.values <= 0) break;
    const name = String(key).slice(0, DETAIL_LENGTH_MAX);
    entries.push([name, startOf(Reflect.get(value, key), budget)]);
  }
  return isList ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
