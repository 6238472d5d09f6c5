/** Rows of one transaction as roles see them: objects by field name. */

import { ClusterError } from '../../foundation/errors.ts';
import { exactItem, rememberFields } from '../../net/core/values/remembered.ts';
import type {
  AtomicRows,
  SelectRowsOptions,
  SpaceDescription,
  SpaceRow,
} from '../../roles/api/role-context.ts';
import type { Reader, Transaction, UpdateOperation } from '../../storage/core/engine.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';

const SELECT_LIMIT_DEFAULT = 1000;

export class TransactionRows implements AtomicRows {
  readonly #transaction: Transaction;

  constructor(transaction: Transaction) {
    this.#transaction = transaction;
  }

  get(space: string, key: readonly unknown[], index?: string): SpaceRow | undefined {
    return getRow(this.#transaction, space, key, index);
  }

  select(space: string, options?: SelectRowsOptions): readonly SpaceRow[] {
    return selectRows(this.#transaction, space, options);
  }

  insert(space: string, row: SpaceRow): void {
    this.#transaction.insert(space, toTuple(requireSpace(this.#transaction, space), row));
  }

  replace(space: string, row: SpaceRow): void {
    this.#transaction.replace(space, toTuple(requireSpace(this.#transaction, space), row));
  }

  update(
    name: string,
    key: readonly unknown[],
    operations: readonly UpdateOperation[],
  ): SpaceRow | undefined {
    const space = requireSpace(this.#transaction, name);
    const tuple = this.#transaction.update(name, key, operations);
    return tuple === undefined ? undefined : toRow(space, tuple);
  }

  delete(space: string, key: readonly unknown[]): boolean {
    return this.#transaction.delete(space, key) !== undefined;
  }
}

export function getRow(
  reader: Reader,
  name: string,
  key: readonly unknown[],
  index?: string,
): SpaceRow | undefined {
  const space = requireSpace(reader, name);
  const tuple = reader.get(name, key, index);
  return tuple === undefined ? undefined : toRow(space, tuple);
}

export function selectRows(
  reader: Reader,
  name: string,
  { key = [], limit = SELECT_LIMIT_DEFAULT, after, ...rest }: SelectRowsOptions = {},
): readonly SpaceRow[] {
  const space = requireSpace(reader, name);
  const options = { ...rest, limit, ...(after && { after: toTuple(space, after) }) };
  return reader.select(name, key, options).map((tuple) => toRow(space, tuple));
}

export function describeSpace(reader: Reader, name: string): SpaceDescription | undefined {
  const space = reader.space(name);
  if (space === undefined) return undefined;
  const { format } = space;
  return {
    name,
    format: format.map(({ name, type, isNullable }) => ({ name, type, isNullable })),
    indexes: space.indexes.map(({ name, type, unique, parts }) => ({
      name,
      type: type ?? 'tree',
      unique,
      parts: parts.map(({ field, isNullable }) => ({
        field: format[field]?.name ?? String(field + 1),
        isNullable,
      })),
    })),
  };
}

export function requireSpace(reader: Reader, name: string): SpaceDefinition {
  const space = reader.space(name);
  if (space !== undefined) return space;
  throw new ClusterError('SCHEMA_MISSING', {
    message: `Space "${name}" does not exist here (yet): the leader creates it when its role is applied.`,
  });
}

export function toTuple(space: SpaceDefinition, row: SpaceRow): readonly unknown[] {
  const names = space.format.map((field) => field.name);
  const unknown = Object.keys(row).find((key) => !names.includes(key));
  if (unknown !== undefined) {
    throw new ClusterError('TUPLE_INVALID', {
      field: unknown,
      message: `Space "${space.name}" has no field "${unknown}"; its fields are ${names.join(', ')}.`,
    });
  }
  return names.map((name) => exactItem(row, name, row[name] ?? null));
}

export function toRow(space: SpaceDefinition, tuple: readonly unknown[]): SpaceRow {
  const { format } = space;
  const row = Object.fromEntries(format.map(({ name }, index) => [name, tuple[index] ?? null]));
  rememberFields(tuple, row, format);
  return row;
}
