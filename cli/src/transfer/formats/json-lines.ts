/** Reads JSON Lines: one object per line, keyed by field name. */

import type { Value } from '@tonearm/runtime/internal/wire';
import { CommandError } from '../../command-error.ts';
import { ROW_BYTES_MAX } from '../check-row.ts';
import { type Field, quoted, RowFault, SPACE_KEY, type SpaceShape } from '../fields.ts';
import type { SourceRow } from '../load/batches.ts';
import type { FileRows } from './file-rows.ts';
import type { IgnoreOptions } from './ignored-columns.ts';
import { JsonKeys } from './json-keys.ts';
import { EXTRA_KEY, OWN_BUCKET_KEY } from './json-text.ts';
import { isJsonObject, parseJson, valueOfJson } from './json-values.ts';
import { errorKeyWith, parseRecorded } from './recorded-settings.ts';
import { inField, JSON_NOTATION, scalarReader } from './scalars.ts';
import { SpaceFilter } from './space-filter.ts';
import type { TextInput } from './text-input.ts';
import {
  type FileNotation,
  type NotationOptions,
  requireNoDoubts,
  ValueSurvey,
} from './value-survey.ts';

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
const RECORDED = /^(?:\{|\/\/ )"\$error(?:\?([^"]*))?"/;

export interface JsonLinesOptions extends NotationOptions, IgnoreOptions {
  readonly sourceSpace?: string | undefined;
}

/** Reads the whole input once, and throws if a key would be dropped or a string has two readings. */
export async function readJsonLines(
  input: TextInput,
  space: SpaceShape,
  options: JsonLinesOptions,
): Promise<FileRows> {
  requireLines(input);
  const filter = new SpaceFilter(space, options.sourceSpace);
  const match = RECORDED.exec(input.sample);
  const recorded = match === null ? undefined : parseRecorded(input.name, match[1]);
  const values = new ValueSurvey(space, options, recorded);
  const keys = new JsonKeys(space, options.ignoreColumn ?? [], values);
  for await (const lines of linesOf(input))
    for (const { text, number } of lines) {
      const object = objectIn(text);
      if (filter.matches(object[SPACE_KEY])) keys.survey(object, number);
    }
  const { notation, doubts, settings, toRecord } = values.conclude(JSON_NOTATION.mark);
  requireNoDoubts(input.name, [...keys.doubts(), ...doubts]);
  const objects = new ObjectReader(space, keys, notation);
  const errorKey = errorKeyWith(toRecord);
  const isKept = ({ text }: Line): boolean =>
    filter.keeps(MAY_NAME_SPACE.test(text) ? objectIn(text)[SPACE_KEY] : undefined);
  const rowOf = ({ text, number }: Line): SourceRow => ({
    place: () => `line ${number}`,
    read: () => objects.read(text),
    rejected: (error) => withError(text, errorKey, error),
  });
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    for await (const lines of linesOf(input)) yield lines.filter(isKept).map(rowOf);
  }
  return { rows: rows(), rejectedHeader: '', share: () => input.share(), filter, settings };
}

interface Line {
  readonly text: string;
  readonly number: number;
}

/** Yields the lines that should contain a row. */
async function* linesOf(input: TextInput): AsyncGenerator<readonly Line[]> {
  const split = lineSplitter(input.name);
  let count = 0;
  const numbered = (lines: readonly string[]): Line[] =>
    lines
      .map((line) => ({ text: line.trim(), number: ++count }))
      .filter(({ text }) => !NO_ROW.test(text));
  for await (const chunk of input.chunks()) yield numbered(split(chunk, false));
  yield numbered(split('', true));
}

/** Returns an empty object for a line that is not a JSON object. The import rejects such a line when it reads it. */
function objectIn(line: string): Readonly<Record<string, unknown>> {
  try {
    const json: unknown = JSON.parse(line);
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
function withError(line: string, key: string, error: string): string {
  const member = `"${key}":${JSON.stringify(error)}`;
  const rest = line.replace(/^\{"\$error(?:\?[^"]*)?":"(?:[^"\\]|\\.)*",/, '{');
  return /^\{\s*"/.test(rest) ? `{${member},${rest.slice(1)}\n` : `// ${member}\n${line}\n`;
}

class ObjectReader {
  readonly #space: SpaceShape;
  readonly #keys: JsonKeys;
  readonly #readers: readonly ((json: unknown) => Value)[];

  constructor(space: SpaceShape, keys: JsonKeys, notation: FileNotation) {
    this.#space = space;
    this.#keys = keys;
    this.#readers = space.fields.map((field) => readerOf(field, notation));
  }

  read(text: string): ReturnType<SourceRow['read']> {
    const object = parseObject(text);
    const { fields } = this.#space;
    const values = this.#valuesOf(object);
    const hasOwnBucket = object[OWN_BUCKET_KEY] === true;
    if (object[EXTRA_KEY] === undefined) return { tuple: values, hasOwnBucket };
    const extra = inField(EXTRA_KEY, (json) => valueOfJson(json, 'array'), object[EXTRA_KEY] ?? []);
    if (!Array.isArray(extra)) throw new RowFault(`"${EXTRA_KEY}" must be an array`);
    while (extra.length > 0 && values.length < fields.length) values.push(null);
    return { tuple: [...values, ...(extra as readonly Value[])], hasOwnBucket };
  }

  #valuesOf(object: Readonly<Record<string, unknown>>): Value[] {
    const values: (Value | undefined)[] = [];
    for (const key of Object.keys(object)) {
      const at = this.#keys.positionOf(key);
      // The survey has ruled out both faults, unless the file has changed since.
      if (at === 'unknown' && object[key] !== null)
        throw new RowFault(`the key ${quoted(key)} matches no field`);
      if (typeof at !== 'number') continue;
      const field = this.#space.fields[at];
      const read = this.#readers[at];
      if (field === undefined || read === undefined) continue;
      if (values[at] !== undefined) throw new RowFault(`two keys name the field "${field.name}"`);
      values[at] = inField(field.name, read, object[key]);
    }
    for (let at = 0; at < values.length; at++) values[at] ??= null;
    return values as Value[];
  }
}

function readerOf({ name, type }: Field, notation: FileNotation): (json: unknown) => Value {
  const ofText =
    type === 'varbinary'
      ? (text: string) => notation.binaries.read(name, text)
      : scalarReader(type, notation);
  return (json) =>
    typeof json === 'string' && ofText !== undefined ? ofText(json) : valueOfJson(json, type);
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
