/**
 * Reads the binary columns of an import as Base64, or as `--binary` says. A value such as `0x12` is valid both as hex and
 * as Base64, so a column that may be hex needs that option, unless it comes from an export.
 */
import { CommandError } from '../../command-error.ts';
import { findField, quoted, type SpaceShape } from '../fields.ts';
import type { Setting } from '../notes.ts';
import {
  type BinaryEncoding,
  BYTEA,
  binaryEncodings,
  hasBase64Length,
  PREFIXED_HEX,
  readBinary,
} from './binaries.ts';
import { withText } from './scalars.ts';

/**
 * Where a row may come from:
 * - `export`: it has a bucket and the space's fields in their order, as an export of any release has.
 * - `other-export`: it has a bucket but other fields, as an export of another schema version has.
 * - `foreign`: another program wrote it.
 */
export type Origin = 'export' | 'other-export' | 'foreign';

interface Evidence {
  /** The numbers of `0x…` values, of other values, and of those others that are long and have only hex digits. */
  prefixed: number;
  others: number;
  bare: number;
  /** Whether a `0x…` value has a length that padded Base64 never has. */
  hasHexLength: boolean;
  /** The first `0x…` value, or else the first one with only hex digits. */
  example?: { readonly text: string; readonly line: number };
  /** The origins of the rows whose value looks like hex. */
  readonly origins: Set<Origin>;
}

const BARE_HEX = /^(?=.*\d)(?:[0-9a-f]{2}){8,}$/i;
/** These say nothing about a column. Some programs write them for null. */
const NO_EVIDENCE = ['', 'NULL', '\\N'];

export class BinaryColumns {
  readonly #space: SpaceShape;
  readonly #names: readonly string[];
  readonly #encodings: ReadonlyMap<string, BinaryEncoding>;
  /** The columns that no option has decided, by the name of their field. */
  readonly #open = new Map<string, Evidence>();
  readonly #source: Setting['source'];

  constructor(
    space: SpaceShape,
    option: readonly string[] | undefined,
    recorded: readonly string[] | undefined,
  ) {
    this.#space = space;
    this.#names = space.fields.filter(({ type }) => type === 'varbinary').map(({ name }) => name);
    this.#encodings = new Map([...this.#parse(recorded), ...this.#parse(option)]);
    this.#source = option === undefined ? 'recorded' : 'option';
    for (const name of this.#names.filter((one) => !this.#encodings.has(one)))
      this.#open.set(name, {
        prefixed: 0,
        others: 0,
        bare: 0,
        hasHexLength: false,
        origins: new Set(),
      });
  }

  add(field: string, given: string, line: number, origin: () => Origin): void {
    const evidence = this.#open.get(field);
    const text = given.trim();
    if (evidence === undefined || NO_EVIDENCE.includes(text) || BYTEA.test(text)) return;
    if (PREFIXED_HEX.test(text)) {
      if (evidence.prefixed++ === 0) evidence.example = { text, line };
      evidence.hasHexLength ||= !hasBase64Length(text);
    } else {
      if (evidence.bare !== evidence.others++ || !BARE_HEX.test(text)) return;
      evidence.bare++;
      evidence.example ??= { text, line };
    }
    evidence.origins.add(origin());
  }

  /** Describes each column that may be hex. Call it once all values have been added. */
  doubts(): readonly string[] {
    return [...this.#open].flatMap(([name, evidence]) => {
      const { example } = evidence;
      if (example === undefined || isBase64(evidence)) return [];
      const options = binaryEncodings.map((one) => `--binary ${this.#spell(name, one)}`);
      return `${quoted(example.text)} in the field "${name}" on line ${example.line} may be hex or Base64. Give ${options.join(' or ')}.`;
    });
  }

  /** Throws `RowFault`. */
  read(field: string, text: string): Uint8Array {
    return withText(text, readBinary, this.#encodings.get(field));
  }

  /** The given encodings, in the form of `--binary`. It is undefined if there are none. */
  setting(): Setting<string> | undefined {
    const value = [...this.#encodings].map(([name, one]) => this.#spell(name, one)).join();
    return value === '' ? undefined : { value, source: this.#source };
  }

  #spell(name: string, encoding: BinaryEncoding): string {
    return this.#names.length === 1 ? encoding : `${name}=${encoding}`;
  }

  /** An encoding for one field overrides that for all. */
  #parse(option: readonly string[] = []): (readonly [string, BinaryEncoding])[] {
    const parts = option.map((part) => this.#parsePart(part));
    const twice = parts.find(([name], at) => parts.findIndex(([other]) => other === name) < at);
    if (twice !== undefined)
      throw new CommandError(`--binary is given twice for ${twice[0] ?? 'all fields'}`, 2);
    return this.#names.flatMap((name) => {
      const part = parts.find(([one]) => one === name) ?? parts.find(([one]) => one === undefined);
      return part === undefined ? [] : [[name, part[1]] as const];
    });
  }

  #parsePart(part: string): readonly [field: string | undefined, encoding: BinaryEncoding] {
    const [, given, word] = /^(?:(.+)=)?(.*)$/s.exec(part) ?? [];
    const encoding = binaryEncodings.find((one) => one === word?.toLowerCase());
    if (encoding === undefined)
      throw new CommandError(
        '--binary must be hex, base64, or a list such as photo=hex,hash=base64',
        2,
      );
    if (given === undefined) return [undefined, encoding];
    const { name, fields } = this.#space;
    const field = fields[findField(fields, given) ?? -1];
    if (field?.type === 'varbinary') return [field.name, encoding];
    throw new CommandError(`--binary: ${name} has no binary field ${quoted(given)}`, 2);
  }
}

/** Judges a column in which some value looks like hex. */
function isBase64({ prefixed, others, bare, hasHexLength, origins }: Evidence): boolean {
  if (prefixed === 0 && bare < others) return true;
  if (hasHexLength || origins.has('foreign')) return false;
  return !origins.has('other-export') || (prefixed > 0 && prefixed <= others - bare);
}
