/** Decodes stored tuples straight into row objects. */
import type { ClusterError } from '../foundation/errors.ts';
import { isAsciiAt, MsgpackReader } from '../net/core/msgpack/decode.ts';
import { lossyItem, readRemembering } from '../net/core/msgpack/decode-remembering.ts';
import { skip } from '../net/core/msgpack/skip.ts';
import { type RememberedItem, rememberItems } from '../net/core/values/remembered.ts';
import type { Value } from '../net/core/values/values.ts';
import type { RowView, ViewField } from '../roles/api/spaces/row-view.ts';
import { fitsField } from '../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../storage/core/spaces/missing-values.ts';
import type { SpaceDefinition } from '../storage/core/spaces/space-definition.ts';

export type Row = Readonly<Record<string, unknown>>;

export type RowReader = Pick<RowDecoder, 'decode' | 'misfitIn'>;

type RowBuilder = (values: readonly Value[]) => Row;

const reader = new MsgpackReader(new Uint8Array());
let builders = 0;

export class RowDecoder {
  /** The name of each stored field up to the last declared one, or undefined for a field that rows do not have. */
  readonly #names: readonly (string | undefined)[];
  readonly #values: Value[];
  readonly #build: RowBuilder;
  readonly #keyField: number;
  /** The fields whose stored type allows values that the declaration does not. */
  readonly #checked: readonly ViewField[];
  readonly #missing: readonly { readonly at: number; readonly value: string }[];
  readonly #view: RowView;

  /** A declared field that is not stored is null. The caller must have checked that the declaration allows that. */
  constructor(definition: SpaceDefinition, view: RowView, keyField = -1) {
    const { format } = definition;
    const { fields } = view;
    const { checkedFields } = view.accessTo(definition);
    const positions = fields.map(({ stored }) => format.findIndex(({ name }) => name === stored));
    this.#names = format
      .slice(0, Math.max(-1, ...positions) + 1)
      .map((_, at) => fields[positions.indexOf(at)]?.name);
    this.#values = this.#names.map(() => null);
    this.#build = rowBuilder(
      fields.map(({ name }) => name),
      positions,
    );
    this.#keyField = keyField;
    this.#checked = fields.filter(({ stored }) => checkedFields.includes(stored));
    this.#missing = format.flatMap(({ missingValue: value }, at) =>
      value !== undefined && positions.includes(at) ? [{ at, value }] : [],
    );
    this.#view = view;
  }

  /** Returns the error for a decoded row that has a value which its declaration does not allow. */
  misfitIn(row: Row): ClusterError | undefined {
    if (this.#checked.length === 0) return undefined;
    for (const field of this.#checked)
      if (!fitsField(field.format, row[field.name])) return this.#view.misfit(field);
    return undefined;
  }

  /**
   * Returns a row that has exactly the declared fields. A value whose encoding JavaScript cannot represent is
   * remembered. `key` is the likely value of the key field, which then need not be decoded again for every row.
   */
  decode(bytes: Uint8Array, start: number, key?: unknown): Row {
    const names = this.#names;
    const values = this.#values;
    reader.reset(bytes, start);
    const count = reader.arrayHeader();
    let lossy: Map<string, RememberedItem> | undefined;
    for (let field = 0; field < names.length; field++) {
      const name = names[field];
      const at = reader.position;
      if (field >= count) values[field] = null;
      else if (name === undefined) reader.position = skip(bytes, at);
      else if (field === this.#keyField && isShortStringAt(bytes, at, key)) {
        values[field] = key;
        reader.position = at + 1 + key.length;
      } else {
        const value = readRemembering(reader);
        const item = lossyItem(value, bytes, at, reader.position);
        values[field] = value;
        if (item !== undefined)
          lossy = (lossy ?? new Map<string, RememberedItem>()).set(name, item);
      }
    }
    if (this.#missing.length > 0) this.#fillMissing();
    const row = this.#build(values);
    if (lossy !== undefined) rememberItems(row, lossy);
    return row;
  }

  #fillMissing(): void {
    for (const { at, value } of this.#missing) this.#values[at] ??= valueOfNil(value);
  }
}

/** Whether `text` is an ASCII string of under 32 characters, and the value at `at` is that string. */
export function isShortStringAt(bytes: Uint8Array, at: number, text: unknown): text is string {
  if (typeof text !== 'string' || text.length >= 32) return false;
  return bytes[at] === (0xa0 | text.length) && isAsciiAt(bytes, at + 1, text);
}

/**
 * Compiles an object literal, because V8 builds one several times faster than it sets properties in a loop. The source
 * contains only numbers. The names are passed as values, and a computed key is an own property even for `__proto__`.
 */
function rowBuilder(names: readonly string[], positions: readonly number[]): RowBuilder {
  const properties = positions.map(
    (position, at) => `[names[${at}]]: ${position < 0 ? 'null' : `values[${position}]`}`,
  );
  // V8 shares its type feedback among functions with the same source, so each builder gets a number of its own.
  builders += 1;
  const source = `return function row${builders}(values) { return { ${properties.join(', ')} }; };`;
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- The source is built from numbers only.
  return (new Function('names', source) as (names: readonly string[]) => RowBuilder)(names);
}
