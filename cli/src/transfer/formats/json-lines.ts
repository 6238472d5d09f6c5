/** Reads JSON Lines: one object per line, keyed by field name. */
import { didYouMean, type Value } from '@tonearm/runtime/wire';
import { CommandError } from '../../command-error.ts';
import { ROW_BYTES_MAX } from '../check-row.ts';
import {
  ERROR_KEY,
  type Field,
  findField,
  namesOf,
  quoted,
  RowFault,
  type SpaceShape,
} from '../fields.ts';
import type { RowSource, SourceRow } from '../load/batches.ts';
import type { Notes } from '../notes.ts';
import { EXTRA_KEY, OWN_BUCKET_KEY } from './json-text.ts';
import { isJsonObject, parseJson, valueOfJson } from './json-values.ts';
import { clueOf, INTEGER_TYPES } from './numbers.ts';
import { inField, readScalar } from './scalars.ts';
import type { TextInput } from './text-input.ts';

/**
 * The longest line that is accepted. It must fit the largest allowed row, and JSON may need six characters for one byte
 * of that row, as in `\u0001`.
 */
const LINE_LENGTH_MAX = 6 * ROW_BYTES_MAX;
const LINE_END = /\r\n|\n|\r/;
/** Matches the lines that contain no row and are skipped: blank lines, comments and Markdown code fences. */
const NO_ROW = /^(?:$|\/\/|#|```)/;
const UNKNOWN_KEYS_NAMED = 20;
const KEYS_REMEMBERED = 10_000;

export function readJsonLines(
  input: TextInput,
  space: SpaceShape,
  notes: Notes,
  isStrict = false,
): RowSource {
  requireLines(input);
  const objects = new ObjectReader(space, notes, isStrict);
  async function* rows(): AsyncGenerator<readonly SourceRow[]> {
    let number = 0;
    for await (const lines of linesOf(input)) {
      yield lines.flatMap((line) => {
        const text = line.trim();
        const place = `line ${++number}`;
        if (NO_ROW.test(text)) return [];
        return [
          { place, read: () => objects.read(text), rejected: (error) => withError(text, error) },
        ];
      });
    }
  }
  return { rows: rows(), rejectedHeader: '', share: () => input.share() };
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

async function* linesOf(input: TextInput): AsyncGenerator<readonly string[]> {
  let open = '';
  let isAfterCr = false;
  for await (const chunk of input.chunks()) {
    if (chunk === '') continue;
    const lines = (isAfterCr && chunk.startsWith('\n') ? chunk.slice(1) : chunk).split(LINE_END);
    isAfterCr = chunk.endsWith('\r');
    lines[0] = open + (lines[0] ?? '');
    open = lines.pop() ?? '';
    if (open.length > LINE_LENGTH_MAX)
      throw new CommandError(`${input.name} has a line that is too long for a row of 16 MiB`);
    yield lines;
  }
  yield [open];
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
  #unknownKeys = 0;

  constructor(space: SpaceShape, notes: Notes, isStrict: boolean) {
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
    const isOurs = [ERROR_KEY, EXTRA_KEY, OWN_BUCKET_KEY].includes(key);
    const at = isOurs ? undefined : findField(fields, key);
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
