/** Reads JSON Lines: one object per line, keyed by field name. */

import { didYouMean, type Value } from '@tonearm/runtime/wire';
import { CommandError } from '../../command-error.ts';
import { ROW_BYTES_MAX } from '../check-row.ts';
import {
  BUCKET_ID,
  ERROR_KEY,
  type Field,
  findField,
  namesOf,
  quoted,
  RowFault,
  SPACE_KEY,
  type SpaceShape,
} from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import type { Notes } from '../notes.ts';
import {
  BinaryColumns,
  type BinaryOptions,
  type Origin,
  originOf,
  type Survey,
} from './binary-columns.ts';
import type { FileRows } from './file-rows.ts';
import { EXTRA_KEY, OWN_BUCKET_KEY } from './json-text.ts';
import { isJsonObject, parseJson, valueOfJson } from './json-values.ts';
import { clueOf, INTEGER_TYPES } from './numbers.ts';
import { inField, readScalar } from './scalars.ts';
import { SpaceFilter } from './space-filter.ts';
import type { TextInput } from './text-input.ts';

/**
 * The longest line that is accepted. It must fit the largest allowed row, and JSON may need six characters for one byte
 * of that row, as in `\u0001`.
 */
const LINE_LENGTH_MAX = 6 * ROW_BYTES_MAX;
const LINE_END = /\r\n|\n|\r/;
/** Matches the lines that contain no row and are skipped: blank lines, comments and Markdown code fences. */
const NO_ROW = /^(?:$|\/\/|#|```)/;
/** A quick test for a line that may have the key `$space`, with or without escapes. */
const MAY_NAME_SPACE = /"(?:\$|\\u0024)[s\\]/;
const OWN_KEYS = [ERROR_KEY, EXTRA_KEY, OWN_BUCKET_KEY, SPACE_KEY];
const UNKNOWN_KEYS_NAMED = 20;
const KEYS_REMEMBERED = 10_000;

export interface JsonLinesOptions extends BinaryOptions {
  readonly sourceSpace?: string | undefined;
}

export async function readJsonLines(
  input: TextInput,
  space: SpaceShape,
  options: JsonLinesOptions,
  notes: Notes,
): Promise<FileRows> {
  requireLines(input);
  const filter = new SpaceFilter(space, options.sourceSpace);
  const binaries = new BinaryColumns(space, options, notes);
  const survey = surveyLines(input.name, space, filter, binaries);
  await binaries.survey(input, survey);
  const objects = new ObjectReader(space, notes, options.strict === true, binaries);
  let number = 0;
  const rowsOf = (line: string): SourceRow[] => {
    const text = line.trim();
    const place = `line ${++number}`;
    if (NO_ROW.test(text)) return [];
    if (!filter.keeps(MAY_NAME_SPACE.test(text) ? objectIn(text)[SPACE_KEY] : undefined)) return [];
    return [{ place, read: () => objects.read(text), rejected: (error) => withError(text, error) }];
  };
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    const split = lineSplitter(input.name);
    for await (const chunk of binaries.watch(input.name, input.chunks(), survey))
      yield split(chunk, false).flatMap(rowsOf);
    yield split('', true).flatMap(rowsOf);
  }
  return { rows: rows(), rejectedHeader: '', share: () => input.share(), filter, binaries };
}

function surveyLines(
  input: string,
  { fields }: SpaceShape,
  filter: SpaceFilter,
  binaries: BinaryColumns,
): Survey {
  const split = lineSplitter(input);
  const names = new Map<string, string>();
  const fieldOf = (key: string): string => {
    const name = names.get(key) ?? fields[findField(fields, key) ?? -1]?.name ?? '';
    if (names.size < KEYS_REMEMBERED) names.set(key, name);
    return name;
  };
  const add = (object: Readonly<Record<string, unknown>>): void => {
    const origin = (): Origin =>
      originOf({
        hasBucket: typeof object[BUCKET_ID] === 'number',
        hasExportFields: Object.keys(object)
          .filter((key) => !OWN_KEYS.includes(key))
          .every((key, at) => key === fields[at]?.name),
        isRejected: ERROR_KEY in object,
      });
    for (const [key, value] of Object.entries(object))
      if (typeof value === 'string') binaries.add(fieldOf(key), value, origin);
  };
  return (chunk, isLast) => {
    for (const object of split(chunk, isLast).map(objectIn))
      if (filter.matches(object[SPACE_KEY])) add(object);
  };
}

/** Returns an empty object for a line that is not a JSON object. The import rejects such a line when it reads it. */
function objectIn(line: string): Readonly<Record<string, unknown>> {
  try {
    const json: unknown = JSON.parse(line.trim());
    return isJsonObject(json) ? json : {};
  } catch {
    return {};
  }
}

function requireLines({ name, sample }: TextInput): void {
  const start = sample.trimStart();
  if (start.startsWith('['))
    throw new CommandError(
      `${name} starts with a JSON array, but JSON Lines has one object per line. Convert an array of objects with: jq -c '.[]'`,
    );
  if (/^\{[ \t]*[\r\n]/.test(start))
    throw new CommandError(
      `${name} has indented JSON, but JSON Lines has one object per line. Convert it with: jq -c .`,
    );
}

/** Returns a function that takes the next chunk, and returns the lines that it completes. */
function lineSplitter(input: string): (chunk: string, isLast: boolean) => readonly string[] {
  let open = '';
  let isAfterCr = false;
  return (chunk, isLast) => {
    if (chunk === '' && !isLast) return [];
    const lines = (isAfterCr && chunk.startsWith('\n') ? chunk.slice(1) : chunk).split(LINE_END);
    isAfterCr = chunk.endsWith('\r');
    lines[0] = open + (lines[0] ?? '');
    open = isLast ? '' : (lines.pop() ?? '');
    if (open.length > LINE_LENGTH_MAX)
      throw new CommandError(`${input} has a line that is too long for a row of 16 MiB`);
    return lines;
  };
}

/**
 * Adds the error to a rejected line. The rest stays as it was written, so that it can be corrected and imported again.
 */
function withError(line: string, error: string): string {
  const member = `"${ERROR_KEY}":${JSON.stringify(error)}`;
  const rest = line.replace(/^\{"\$error":"(?:[^"\\]|\\.)*",/, '{');
  return /^\{\s*"/.test(rest) ? `{${member},${rest.slice(1)}\n` : `// ${member}\n${line}\n`;
}

class ObjectReader {
  readonly #space: SpaceShape;
  readonly #notes: Notes;
  readonly #positions = new Map<string, number | undefined>();
  readonly #isStrict: boolean;
  readonly #binaries: BinaryColumns;
  #unknownKeys = 0;

  constructor(space: SpaceShape, notes: Notes, isStrict: boolean, binaries: BinaryColumns) {
    this.#binaries = binaries;
    this.#isStrict = isStrict;
    this.#space = space;
    this.#notes = notes;
  }

  read(text: string): ReturnType<SourceRow['read']> {
    const object = parseObject(text);
    const { fields } = this.#space;
    const values: (Value | undefined)[] = [];
    for (const key of Object.keys(object)) {
      const at = this.#positionOf(key);
      const field = at === undefined ? undefined : fields[at];
      if (at === undefined || field === undefined) continue;
      if (values[at] !== undefined) throw new RowFault(`two keys name the field "${field.name}"`);
      values[at] = inField(field.name, () => this.#valueOf(object[key], field));
    }
    const hasOwnBucket = object[OWN_BUCKET_KEY] === true;
    for (let at = 0; at < values.length; at++) values[at] ??= null;
    if (object[EXTRA_KEY] === undefined) return { tuple: values as Value[], hasOwnBucket };
    const extra = inField(EXTRA_KEY, () => valueOfJson(object[EXTRA_KEY] ?? [], 'array'));
    if (!Array.isArray(extra)) throw new RowFault(`"${EXTRA_KEY}" must be an array`);
    while (extra.length > 0 && values.length < fields.length) values.push(null);
    return { tuple: [...(values as Value[]), ...(extra as readonly Value[])], hasOwnBucket };
  }

  #valueOf(json: unknown, { name, type }: Field): Value {
    if (type === 'varbinary' && typeof json === 'string') return this.#binaries.read(name, json);
    const mayAssume = typeof json === 'string' && !this.#isStrict && INTEGER_TYPES.includes(type);
    if (!mayAssume || clueOf(json) !== 'point-zeros') return valueOfJson(json, type);
    this.#notes.warn(
      `strings in the field "${name}" are read with a decimal point, so "2.000" is 2. Give --strict to reject such rows.`,
    );
    return readScalar(type, json, { mark: 'point' }) ?? null;
  }

  #positionOf(key: string): number | undefined {
    if (this.#positions.has(key)) return this.#positions.get(key);
    const { name, fields } = this.#space;
    const isOurs = OWN_KEYS.includes(key);
    const at = isOurs && key !== SPACE_KEY ? undefined : findField(fields, key);
    if (this.#positions.size < KEYS_REMEMBERED) this.#positions.set(key, at);
    if (at === undefined && !isOurs && ++this.#unknownKeys <= UNKNOWN_KEYS_NAMED)
      this.#notes.warn(
        `the key ${quoted(key)} is ignored, because ${name} has no such field${didYouMean(key, namesOf(fields))}`,
      );
    return at;
  }
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  let json: unknown;
  try {
    json = parseJson(text);
  } catch (error) {
    const hasComma = /,\s*[}\]]?$/.test(text);
    const why = hasComma
      ? 'it has a trailing comma'
      : (error as Error).message.replace(/ \(line .*/, '');
    throw new RowFault(`invalid JSON: ${why}`);
  }
  if (isJsonObject(json)) return json;
  throw new RowFault('a row must be a JSON object, keyed by field name');
}
