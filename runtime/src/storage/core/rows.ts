/**
 * Defines WAL rows. Each row describes one change by its result, such as the complete new tuple.
 *
 * Applying the same rows in the same order to another engine gives the same content. Schema changes are rows too. A row
 * is encoded as an array that starts with a number for its kind. These numbers are stored on disk, so they must never
 * be reused.
 */

import { decode } from '../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import { INTENT_SPACE } from './buckets/lock-spaces.ts';
import { findExtendedPart } from './disk/extended-keys.ts';
import type { FieldFormat } from './spaces/field-types.ts';
import { hasPaths } from './spaces/index-paths.ts';
import type { Integer, SequenceDefinition } from './spaces/sequences.ts';
import type { IndexDefinition, SpaceDefinition } from './spaces/space-definition.ts';
import { type TotalDefinition } from './spaces/space-definition.ts';

export type Row =
  /**
   * The first row of a leader's term, which a new leader must log before it accepts writes. It changes no data, but
   * records durably that the term has begun.
   */
  | { readonly kind: 'begin-term'; readonly leader: string }
  | { readonly kind: 'replace'; readonly space: number; readonly tuple: Tuple }
  /** Deletes the tuple whose primary key is `key`. */
  | { readonly kind: 'delete'; readonly space: number; readonly key: readonly Value[] }
  | { readonly kind: 'create-space'; readonly definition: SpaceDefinition }
  | { readonly kind: 'drop-space'; readonly space: number }
  | {
      readonly kind: 'create-index';
      readonly space: number;
      readonly index: IndexDefinition;
      /** See `disk/extended-keys.ts`. */
      readonly hasExtendedKey?: true;
    }
  | { readonly kind: 'drop-index'; readonly space: number; readonly index: number }
  | { readonly kind: 'create-total'; readonly space: number; readonly total: TotalDefinition }
  | { readonly kind: 'drop-total'; readonly space: number; readonly total: string }
  | { readonly kind: 'create-sequence'; readonly definition: SequenceDefinition }
  | { readonly kind: 'drop-sequence'; readonly name: string }
  /** `value` is the last value that the sequence returned, or null to restart it. */
  | { readonly kind: 'set-sequence'; readonly name: string; readonly value: Integer | null }
  | { readonly kind: 'truncate'; readonly space: number }
  /** Sets the name and format of a space. */
  | {
      readonly kind: 'alter-space';
      readonly space: number;
      readonly name: string;
      readonly format: readonly FieldFormat[];
    };

/** The numeric codes of the WAL row kinds that the engine recognizes in encoded rows, without decoding them. */
export const rowKinds = {
  replace: 1,
  delete: 2,
  createIndex: 5,
  createPathIndex: 14,
  createExtendedIndex: 17,
  createTotal: 19,
} as const;

const REPLACE = rowKinds.replace;
const DELETE = rowKinds.delete;
const CREATE_SPACE = 3;
const DROP_SPACE = 4;
const CREATE_INDEX = rowKinds.createIndex;
const DROP_INDEX = 6;
const BEGIN_TERM = 7;
const CREATE_SEQUENCE = 8;
const DROP_SEQUENCE = 9;
const SET_SEQUENCE = 10;
const TRUNCATE = 11;
const ALTER_SPACE = 12;
/** These two are `CREATE_SPACE` and `CREATE_INDEX` for definitions with a JSON path. */
const CREATE_PATH_SPACE = 13;
const CREATE_PATH_INDEX = rowKinds.createPathIndex;
/** This is `CREATE_SPACE` for `_intent`. */
const CREATE_INTENT_SPACE = 15;
/** These two are `CREATE_SPACE` and `CREATE_INDEX` with an extended key. 0.6.0 stops at them, instead of misplacing rows. */
const CREATE_EXTENDED_SPACE = 16;
const CREATE_EXTENDED_INDEX = rowKinds.createExtendedIndex;
/** This is `CREATE_SPACE` with totals, which an earlier release would ignore. */
const CREATE_TOTALS_SPACE = 18;
const CREATE_TOTAL = rowKinds.createTotal;
const DROP_TOTAL = 20;

/**
 * Converts between `Row` objects and MessagePack. A UUID is a string in JavaScript, and only its field's type marks it
 * as a UUID. This class does not know field types, so it encodes a UUID as a plain MessagePack string.
 */
export class RowCodec {
  readonly #writer = new MsgpackWriter();

  encode(rows: readonly Row[]): Uint8Array {
    this.#writer.arrayHeader(rows.length);
    for (const row of rows) this.#writer.value(toArray(row));
    return this.#writer.take();
  }

  encodeRow(row: Row): Uint8Array {
    this.#writer.value(toArray(row));
    return this.#writer.take();
  }

  encodeKey(key: readonly Value[]): Uint8Array {
    this.#writer.value(key);
    return this.#writer.take();
  }

  decodeKey(bytes: Uint8Array): readonly Value[] {
    return decode(bytes) as readonly Value[];
  }

  /** Decodes the single row at the offset `at`. */
  decodeRow(bytes: Uint8Array, at = 0): Row {
    return fromArray(decode(bytes, at) as readonly Value[]);
  }

  /**
   * Decodes all rows of a WAL batch, and throws on an unknown row kind. An unknown kind means that a newer release
   * wrote the row. It cannot be corruption, because the batch's checksum has already been verified.
   */
  decode(payload: Uint8Array): readonly Row[] {
    return (decode(payload) as readonly (readonly Value[])[]).map(fromArray);
  }
}

/**
 * Converts a row to its array form. The casts are safe because definitions hold only values that MessagePack encodes.
 */
function toArray(row: Row): readonly Value[] {
  switch (row.kind) {
    case 'replace':
      return [REPLACE, row.space, row.tuple];
    case 'delete':
      return [DELETE, row.space, row.key];
    case 'create-space':
      return [kindToCreate(row.definition), row.definition as unknown as Value];
    case 'drop-space':
      return [DROP_SPACE, row.space];
    case 'create-index': {
      const plain = hasPaths(row.index) ? CREATE_PATH_INDEX : CREATE_INDEX;
      const kind = row.hasExtendedKey === true ? CREATE_EXTENDED_INDEX : plain;
      return [kind, row.space, row.index as unknown as Value];
    }
    case 'drop-index':
      return [DROP_INDEX, row.space, row.index];
    case 'begin-term':
      return [BEGIN_TERM, row.leader];
    default:
      return otherToArray(row);
  }
}

function kindToCreate(space: SpaceDefinition): number {
  const { name, indexes, totals } = space;
  if (totals !== undefined) return CREATE_TOTALS_SPACE;
  if (indexes.some((index) => findExtendedPart(space, index))) return CREATE_EXTENDED_SPACE;
  if (name === INTENT_SPACE) return CREATE_INTENT_SPACE;
  return indexes.some(hasPaths) ? CREATE_PATH_SPACE : CREATE_SPACE;
}

type OtherRow = Extract<
  Row,
  {
    readonly kind:
      | ('create-sequence' | 'drop-sequence' | 'set-sequence')
      | ('truncate' | 'alter-space' | 'create-total' | 'drop-total');
  }
>;

function otherToArray(row: OtherRow): readonly Value[] {
  switch (row.kind) {
    case 'create-sequence':
      return [CREATE_SEQUENCE, { ...row.definition }];
    case 'drop-sequence':
      return [DROP_SEQUENCE, row.name];
    case 'set-sequence':
      return [SET_SEQUENCE, row.name, row.value];
    case 'create-total':
      return [CREATE_TOTAL, row.space, row.total as unknown as Value];
    case 'drop-total':
      return [DROP_TOTAL, row.space, row.total];
    case 'truncate':
      return [TRUNCATE, row.space];
    case 'alter-space':
      return [ALTER_SPACE, row.space, row.name, row.format as unknown as Value];
  }
}

function fromArray(row: readonly unknown[]): Row {
  const [kind, first, second] = row;
  switch (kind) {
    case REPLACE:
      return { kind: 'replace', space: first as number, tuple: second as Tuple };
    case DELETE:
      return { kind: 'delete', space: first as number, key: second as readonly Value[] };
    case CREATE_SPACE:
    case CREATE_PATH_SPACE:
    case CREATE_INTENT_SPACE:
    case CREATE_EXTENDED_SPACE:
    case CREATE_TOTALS_SPACE:
      return { kind: 'create-space', definition: first as SpaceDefinition };
    case DROP_SPACE:
      return { kind: 'drop-space', space: first as number };
    case CREATE_INDEX:
    case CREATE_PATH_INDEX:
    case CREATE_EXTENDED_INDEX:
      return {
        kind: 'create-index',
        space: first as number,
        index: second as IndexDefinition,
        ...(kind === CREATE_EXTENDED_INDEX && { hasExtendedKey: true }),
      };
    case DROP_INDEX:
      return { kind: 'drop-index', space: first as number, index: second as number };
    case BEGIN_TERM:
      return { kind: 'begin-term', leader: first as string };
    default:
      return otherFromArray(row);
  }
}

function otherFromArray(row: readonly unknown[]): Row {
  const [kind, first, second, third] = row;
  switch (kind) {
    case CREATE_SEQUENCE:
      return { kind: 'create-sequence', definition: first as SequenceDefinition };
    case DROP_SEQUENCE:
      return { kind: 'drop-sequence', name: first as string };
    case SET_SEQUENCE:
      return { kind: 'set-sequence', name: first as string, value: second as Integer | null };
    case CREATE_TOTAL:
      return { kind: 'create-total', space: first as number, total: second as TotalDefinition };
    case DROP_TOTAL:
      return { kind: 'drop-total', space: first as number, total: second as string };
    case TRUNCATE:
      return { kind: 'truncate', space: first as number };
    case ALTER_SPACE: {
      const altered = { name: second as string, format: third as readonly FieldFormat[] };
      return { kind: 'alter-space', space: first as number, ...altered };
    }
    default:
      throw new Error(`the WAL has a row of kind ${String(kind)}, which this version cannot read`);
  }
}
