/** Decodes stored tuples straight into row objects. */
import type { ClusterError } from '../../foundation/errors.ts';
import { isAsciiAt, MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { ShapedDecoder } from '../../net/core/msgpack/decode-shaped.ts';
import { type Code, type Place, ShapeTree, valueShapes } from '../../net/core/msgpack/shapes.ts';
import { skip, skipMany } from '../../net/core/msgpack/skip.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { RowView, ViewField } from '../../roles/api/spaces/row-view.ts';
import { fitsField } from '../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../storage/core/spaces/missing-values.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';

export type Row = Readonly<Record<string, unknown>>;

export type RowReader = Pick<RowDecoder, 'decode' | 'misfitIn'>;

const reader = new MsgpackReader(new Uint8Array());
const decoder = new ShapedDecoder(valueShapes, { remembers: true });
/** Declared rows have a budget of their own, which the maps that callers send cannot use up. */
const rowShapes = new ShapeTree();

export class RowDecoder {
  /** The names of a row's properties. */
  readonly #names: readonly string[];
  /** For each stored field up to the last declared one, its place in `#names`, or -1 if rows do not have it. */
  readonly #places: readonly number[];
  /** The values of the row that is being decoded, in the order of `#names`. */
  readonly #values: Value[];
  /** The guesses about the value of each of `#names`. */
  readonly #fields: readonly Place[];
  readonly #keyField: number;
  readonly #keyPlace: Place | undefined;
  /** Where the declared fields begin, if they are stored side by side in their order and need no default. Otherwise -1. */
  readonly #firstField: number;
  /** The fields whose stored type allows values that the declaration does not. */
  readonly #checked: readonly ViewField[];
  readonly #missing: readonly { readonly place: number; readonly value: string }[];
  readonly #view: RowView;
  readonly #shapes: ShapeTree;
  #code: Code | undefined;

  /** A declared field that is not stored is null. The caller must have checked that the declaration allows that. */
  constructor(
    definition: SpaceDefinition,
    view: RowView,
    keyField = -1,
    shapes: ShapeTree = rowShapes,
  ) {
    const { format } = definition;
    const { fields } = view;
    const { checkedFields } = view.accessTo(definition);
    const positions = fields.map(({ stored }) => format.findIndex(({ name }) => name === stored));
    this.#names = fields.map(({ name }) => name);
    this.#places = format
      .slice(0, Math.max(-1, ...positions) + 1)
      .map((_, at) => positions.indexOf(at));
    this.#values = fields.map(() => null);
    this.#fields = fields.map(({ name }) => ({
      name,
      lastText: '',
      lastExtension: undefined,
      lastCode: undefined,
    }));
    this.#keyField = keyField;
    this.#checked = fields.filter(({ stored }) => checkedFields.includes(stored));
    this.#missing = format.flatMap(({ missingValue: value }, at) =>
      value !== undefined && positions.includes(at)
        ? [{ place: positions.indexOf(at), value }]
        : [],
    );
    const [first = -1] = positions;
    const isOneRun = positions.every((position, place) => position === first + place);
    this.#firstField = isOneRun && this.#missing.length === 0 ? first : -1;
    this.#keyPlace = keyField < 0 ? undefined : this.#fields[positions.indexOf(keyField)];
    this.#view = view;
    this.#shapes = shapes;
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
    reader.reset(bytes, start);
    const count = reader.arrayHeader();
    decoder.begin();
    const code = this.#code;
    const isOneRun = code !== undefined && this.#firstField >= 0 && count >= this.#places.length;
    const row = isOneRun ? this.#readRun(code, key) : this.#readEach(count, key);
    if (decoder.lossyCount > 0) decoder.remember(row, 0);
    return row;
  }

  #readRun(code: Code, key: unknown): Record<string, Value> {
    const keyPlace = this.#keyPlace;
    if (keyPlace !== undefined && keyPlace.lastText !== key && isShortString(key))
      keyPlace.lastText = key;
    if (this.#firstField > 0)
      reader.position = skipMany(reader.bytes, reader.position, this.#firstField);
    return code.readValues(decoder, reader, this.#fields);
  }

  #readEach(count: number, key: unknown): Record<string, Value> {
    const { bytes } = reader;
    const places = this.#places;
    const values = this.#values;
    for (let field = 0; field < places.length; field++) {
      const place = places[field] as number;
      const at = reader.position;
      if (place < 0) {
        if (field < count) reader.position = skip(bytes, at);
      } else if (field >= count) values[place] = null;
      else if (field === this.#keyField && isShortStringAt(bytes, at, key)) {
        values[place] = key;
        reader.position = at + 1 + key.length;
      } else values[place] = decoder.entry(reader, this.#fields[place] as Place, 0);
    }
    if (this.#missing.length > 0) this.#fillMissing();
    return this.#build();
  }

  #fillMissing(): void {
    for (const { place, value } of this.#missing) this.#values[place] ??= valueOfNil(value);
  }

  #build(): Record<string, Value> {
    this.#code ??= this.#shapes.codeOf(this.#names);
    return this.#code?.build(this.#values) ?? objectOf(this.#names, this.#values);
  }
}

function objectOf(names: readonly string[], values: readonly Value[]): Record<string, Value> {
  return Object.fromEntries(names.map((name, place) => [name, values[place] as Value]));
}

/** Whether `text` is an ASCII string of under 32 characters, and the value at `at` is that string. */
export function isShortStringAt(bytes: Uint8Array, at: number, text: unknown): text is string {
  if (!isShortString(text)) return false;
  return bytes[at] === (0xa0 | text.length) && isAsciiAt(bytes, at + 1, text);
}

function isShortString(text: unknown): text is string {
  return typeof text === 'string' && text.length < 32;
}
