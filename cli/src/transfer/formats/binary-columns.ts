/**
 * Decides whether each binary column of an import is Base64 or hex. One value cannot show that, because `0x12` is valid
 * as both. So the whole column decides, unless `--binary` does.
 */
import { CommandError } from '../../command-error.ts';
import { findField, quoted, RowFault, type SpaceShape } from '../fields.ts';
import type { Notes, Setting } from '../notes.ts';
import {
  type BinaryEncoding,
  BYTEA,
  binaryEncodings,
  hasBase64Length,
  PREFIXED_HEX,
  readBinary,
} from './binaries.ts';
import { withText } from './scalars.ts';
import { holdBack } from './spool.ts';
import type { TextInput } from './text-input.ts';

export interface BinaryOptions {
  /** `hex`, `base64`, or a list such as `photo=hex,hash=base64`. */
  readonly binary?: string | undefined;
  readonly strict?: boolean | undefined;
}

/**
 * Where a row may come from:
 * - `export`: it has a bucket and the space's fields in their order, as an export of any release has.
 * - `other-export`: it has a bucket but other fields, as an export of another schema version has.
 * - `rejected`: an import rejected it, so the rest of its column is in another file.
 * - `foreign`: another program wrote it.
 */
export type Origin = 'export' | 'other-export' | 'rejected' | 'foreign';

/** Passes each chunk of the input on to `BinaryColumns.add`. */
export type Survey = (chunk: string, isLast: boolean) => void;

interface Evidence {
  /** The numbers of `0x…` values, of other values, and of those others that are long and have only hex digits. */
  prefixed: number;
  others: number;
  bare: number;
  /** Whether a `0x…` value has a length that padded Base64 never has. */
  hasHexLength: boolean;
  /** The origins of the rows with `0x…` values. */
  readonly origins: Set<Origin>;
}

/** In a `mixed` column, the values that start with `0x` are rejected, and the others are Base64. */
type Reading = BinaryEncoding | 'mixed';

const BARE_HEX = /^(?=.*\d)(?:[0-9a-f]{2}){8,}$/i;
/** These say nothing about a column. Some programs write them for null. */
const NO_EVIDENCE = ['', 'NULL', '\\N'];

export class BinaryColumns {
  readonly #space: SpaceShape;
  readonly #notes: Notes;
  readonly #isStrict: boolean;
  readonly #names: readonly string[];
  readonly #readings: Map<string, Reading>;
  /** The columns that no option has decided, by the name of their field. */
  readonly #open = new Map<string, Evidence>();
  #source: Setting['source'];

  constructor(space: SpaceShape, options: BinaryOptions, notes: Notes, recorded?: string) {
    this.#space = space;
    this.#notes = notes;
    this.#isStrict = options.strict === true;
    this.#names = space.fields.filter(({ type }) => type === 'varbinary').map(({ name }) => name);
    this.#readings = new Map([...this.#parse(recorded), ...this.#parse(options.binary)]);
    const fallback = recorded === undefined ? 'detected' : 'recorded';
    this.#source = options.binary === undefined ? fallback : 'option';
    for (const name of this.#names.filter((one) => !this.#readings.has(one)))
      this.#open.set(name, {
        prefixed: 0,
        others: 0,
        bare: 0,
        hasHexLength: false,
        origins: new Set(),
      });
  }

  /** Decides the columns of a file before anything is imported. For a pipe, `watch` does that. */
  async survey(input: TextInput, push: Survey): Promise<void> {
    if (this.#open.size === 0 || !input.isRereadable()) return;
    for await (const chunk of input.chunks()) push(chunk, false);
    push('', true);
    this.#decide(input.name);
  }

  /** Passes on the text of a pipe up to its first `0x…` value. The rest follows once the columns are decided. */
  watch(name: string, chunks: AsyncIterable<string>, push: Survey): AsyncIterable<string> {
    if (this.#open.size === 0) return chunks;
    return holdBack(chunks, {
      input: name,
      option: '--binary',
      needsRest: (chunk) => {
        push(chunk, false);
        return [...this.#open.values()].some(({ prefixed }) => prefixed > 0);
      },
      onEnd: () => {
        push('', true);
        this.#decide(name);
      },
    });
  }

  add(field: string, given: string, origin: () => Origin): void {
    const evidence = this.#open.get(field);
    const text = given.trim();
    if (evidence === undefined || NO_EVIDENCE.includes(text) || BYTEA.test(text)) return;
    if (PREFIXED_HEX.test(text)) {
      evidence.prefixed++;
      evidence.hasHexLength ||= !hasBase64Length(text);
      evidence.origins.add(origin());
      return;
    }
    if (evidence.bare === evidence.others && BARE_HEX.test(text)) evidence.bare++;
    evidence.others++;
  }

  /** Throws `RowFault`. */
  read(field: string, text: string): Uint8Array {
    const reading = this.#readings.get(field);
    return withText(text, (trimmed) => {
      if (reading !== 'mixed') return readBinary(trimmed, reading);
      if (!/^0x/i.test(trimmed)) return readBinary(trimmed);
      throw new RowFault(
        `looks like hex, but other values of the field do not; give ${this.#choice(field)}`,
      );
    });
  }

  /** The decided columns, in the form of `--binary`. It is undefined if there are none. */
  setting(): Setting<string> | undefined {
    const decided = [...this.#readings].filter(([, reading]) => reading !== 'mixed');
    const value = decided.map(([name, reading]) => this.#spell(name, reading)).join();
    return value === '' ? undefined : { value, source: this.#source };
  }

  #decide(input: string): void {
    for (const [name, evidence] of this.#open) {
      if (evidence.prefixed > 0) this.#readings.set(name, this.#readingOf(input, name, evidence));
      else if (evidence.bare > 0 && evidence.bare === evidence.others)
        this.#notes.warn(
          `the field "${name}" is read as Base64, although it has only hex digits. Give ${this.#choice(name)} to choose.`,
        );
    }
    this.#open.clear();
  }

  #readingOf(input: string, name: string, evidence: Evidence): Reading {
    const { reading, assumedBecause, isAmbiguous = false } = judge(evidence);
    if (reading === undefined || (isAmbiguous && this.#isStrict))
      throw new CommandError(
        `${input} has values that start with 0x in the field "${name}", which may be hex or Base64: give ${this.#choice(name)}`,
      );
    if (assumedBecause === undefined) return reading;
    this.#notes.warn(
      `the field "${name}" is read as ${reading === 'hex' ? 'hex' : 'Base64'}, because ${assumedBecause}. Give ${this.#choice(name)} to choose.`,
    );
    this.#source = 'assumed';
    return reading;
  }

  #choice(name: string): string {
    return binaryEncodings.map((one) => `--binary ${this.#spell(name, one)}`).join(' or ');
  }

  #spell(name: string, reading: Reading): string {
    return this.#names.length === 1 ? reading : `${name}=${reading}`;
  }

  #parse(option: string | undefined): (readonly [string, BinaryEncoding])[] {
    return (option?.split(',') ?? []).flatMap((part) => {
      const [, given, word] = /^(?:(.+)=)?(.*)$/s.exec(part.trim()) ?? [];
      const encoding = binaryEncodings.find((one) => one === word?.toLowerCase());
      if (encoding === undefined)
        throw new CommandError(
          '--binary must be hex, base64, or a list such as photo=hex,hash=base64',
          2,
        );
      if (given === undefined) return this.#names.map((name) => [name, encoding] as const);
      const { name, fields } = this.#space;
      const field = fields[findField(fields, given) ?? -1];
      if (field?.type === 'varbinary') return [[field.name, encoding] as const];
      throw new CommandError(`--binary: ${name} has no binary field ${quoted(given)}`, 2);
    });
  }
}

interface Verdict {
  /** It is undefined if nothing may be assumed. */
  readonly reading: Reading | undefined;
  /** The reason to give in a warning. */
  readonly assumedBecause?: string;
  /** Whether `--strict` asks for the option. */
  readonly isAmbiguous?: boolean;
}

/** Judges a column that has `0x…` values. */
function judge(evidence: Evidence): Verdict {
  const { prefixed, others, hasHexLength, origins } = evidence;
  if (!hasHexLength && !origins.has('foreign') && !origins.has('rejected'))
    return judgeExport(evidence);
  if (others === 0) {
    if (!hasHexLength && origins.has('rejected')) return { reading: undefined };
    return { reading: 'hex', assumedBecause: 'all of its values start with 0x', isAmbiguous: true };
  }
  if (hasHexLength || prefixed > others) return { reading: 'mixed' };
  return { reading: 'base64', assumedBecause: 'only some of its values start with 0x' };
}

function judgeExport({ prefixed, others, origins }: Evidence): Verdict {
  if (prefixed <= others) return { reading: 'base64' };
  return {
    reading: 'base64',
    assumedBecause: 'its rows have a bucket_id, as those of an export do',
    isAmbiguous: origins.has('other-export'),
  };
}

export function originOf(row: {
  readonly hasBucket: boolean;
  readonly hasExportFields: boolean;
  readonly isRejected: boolean;
}): Origin {
  if (row.hasBucket) return row.hasExportFields ? 'export' : 'other-export';
  return row.isRejected ? 'rejected' : 'foreign';
}
