/**
 * Index parts that name a value inside a field: a *path* part, such as `address.city` or `items[1].sku`, and a
 * *multikey* part, such as `tags[*]` or `items[*].sku`. Array indexes in a path start at 1, as in Tarantool.
 *
 * A multikey index has one *entry* for each distinct key that the items of one array give, so a scan can return a row
 * several times, or never. Entries are ordered by key and then by primary key. All multikey parts of an index go
 * through the same array, and an entry takes them from the same item.
 *
 * A scan reports its entry as `item`, the last argument of `RawVisitor` and `RowSink.take`: the zero-based index of the
 * first array item that gives the key. It is 0 for other indexes. `partValue` and `rawPart` (`memory/tuples/raw-paths.ts`)
 * return the entry's key parts for that `item`.
 *
 * A scan resumes after a *position*, which is a tuple, as for every index. In the position of a multikey entry, the
 * array has only the entry's item, so the position identifies one key and one primary key, and its own `item` is 0.
 * `copySortFields` writes such a position when it is given `item`. A whole row also serves as a position if only one of
 * its entries is in the scanned range, as with an equality on all parts. Otherwise it is rejected.
 */
import { compareValues, type Tuple, type Value } from '../../../net/core/values/values.ts';
import { type PathStep, parseFieldPath } from '../field-path.ts';
import type { FieldFormat, FieldType } from './field-types.ts';

/** The members of an index part that locate its value. */
export interface PartPlace {
  readonly field: number;
  readonly type?: FieldType;
  readonly path?: string | undefined;
}

export interface PartPath {
  /** The steps from the field to the value, or to the array of a multikey part. */
  readonly steps: readonly PathStep[];
  /** The steps from an item of the array to the value. Undefined unless the part is multikey. */
  readonly inItem: readonly PathStep[] | undefined;
}

interface Parted {
  readonly parts: readonly PartPlace[];
}

/** Matches `[*]`, and also quoted keys, so that a `[*]` inside quotes is not taken for one. */
const ANY_ITEM = /\["[^"]*"\]|\['[^']*'\]|\[\*\]/g;
const PLAIN_KEY = /^[\p{L}_][\p{L}\p{M}\p{N}_]*$/u;
const WHOLE_FIELD: PartPath = { steps: [], inItem: undefined };

/** Parses a path inside a field, such as `city`, `.city` or `[*].sku`. Returns undefined if it is invalid. */
export function parsePartPath(text: string): PartPath | undefined {
  const [any, second] = [...text.matchAll(ANY_ITEM)].filter(([found]) => found === '[*]');
  if (text === '' || second !== undefined) return undefined;
  const steps = stepsOf(text.slice(0, any?.index));
  if (any === undefined) return steps && { steps, inItem: undefined };
  const rest = text.slice(any.index + 3);
  const inItem = /^($|[.[])/.test(rest) ? stepsOf(rest) : undefined;
  return steps && inItem && { steps, inItem };
}

function stepsOf(text: string): readonly PathStep[] | undefined {
  return text === '' ? [] : parseFieldPath(text);
}

/** Returns the one spelling in which a path is stored. It can be appended to the name of its field. */
export function formatPartPath({ steps, inItem }: PartPath): string {
  const text = steps.map(formatStep).join('');
  return inItem === undefined ? text : `${text}[*]${inItem.map(formatStep).join('')}`;
}

function formatStep(step: PathStep): string {
  if (typeof step === 'number') return `[${step + 1}]`;
  if (PLAIN_KEY.test(step)) return `.${step}`;
  return step.includes('"') ? `['${step}']` : `["${step}"]`;
}

/**
 * Splits `address.city` into a field and a path. The longest matching field name wins, so a name may contain a dot.
 * Returns undefined if the text starts with none of the names.
 */
export function splitPartName(
  names: readonly string[],
  text: string,
): { readonly field: string; readonly path?: string } | undefined {
  if (names.includes(text)) return { field: text };
  const [field] = names
    .filter((name) => text.startsWith(`${name}.`) || text.startsWith(`${name}[`))
    .toSorted((a, b) => b.length - a.length);
  return field === undefined ? undefined : { field, path: text.slice(field.length) };
}

/** Names a part in full, such as `id` or `address.city`. */
export function partName(
  format: readonly Pick<FieldFormat, 'name'>[],
  { field, path = '' }: PartPlace,
): string {
  return `${format[field]?.name ?? `[${field + 1}]`}${path}`;
}

const parsed = new WeakMap<PartPlace, PartPath>();

/** Returns the parsed path of a stored part. A part without a path has no steps. */
export function pathOf(part: PartPlace): PartPath {
  if (part.path === undefined) return WHOLE_FIELD;
  let path = parsed.get(part);
  if (path === undefined) {
    path = parsePartPath(part.path) ?? WHOLE_FIELD;
    parsed.set(part, path);
  }
  return path;
}

export function hasPaths({ parts }: Parted): boolean {
  return parts.some(({ path }) => path !== undefined);
}

export function isMultikeyPart(part: PartPlace): boolean {
  return pathOf(part).inItem !== undefined;
}

export function isMultikey({ parts }: Parted): boolean {
  return parts.some(isMultikeyPart);
}

/** Returns a part's value in a decoded tuple, or null if it is missing. A multikey part reads the given array item. */
export function partValue(tuple: Tuple, part: PartPlace, item = 0): Value {
  if (part.path === undefined) return tuple[part.field] ?? null;
  const { steps, inItem } = pathOf(part);
  const outer = valueAt(tuple[part.field], steps);
  const value = inItem === undefined ? outer : valueAt(outer, [item, ...inItem]);
  return part.type === 'uuid' && typeof value === 'string' ? value.toLowerCase() : value;
}

function valueAt(from: Value | undefined, steps: readonly PathStep[]): Value {
  let value: unknown = from;
  for (const step of steps) {
    if (typeof value !== 'object' || value === null) return null;
    if (Array.isArray(value) !== (typeof step === 'number')) return null;
    if (value instanceof Map) value = value.get(step);
    else value = Object.hasOwn(value, step) ? (value as Record<PathStep, unknown>)[step] : null;
  }
  return (value ?? null) as Value;
}

interface KeyPart extends PartPlace {
  readonly collation?: Parameters<typeof compareValues>[2];
  readonly excludeNull?: true;
}

/** Returns the distinct keys that a decoded tuple has in an index, in the order of its array's items. */
export function keysOf(
  { parts }: { readonly parts: readonly KeyPart[] },
  tuple: Tuple,
): readonly (readonly Value[])[] {
  const many = parts.find(isMultikeyPart);
  const items = many === undefined ? [null] : valueAt(tuple[many.field], pathOf(many).steps);
  if (!Array.isArray(items)) return [];
  const isSame = (a: readonly Value[], b: readonly Value[]): boolean =>
    parts.every(
      ({ collation }, at) => compareValues(a[at] ?? null, b[at] ?? null, collation) === 0,
    );
  return items
    .map((_, item) => parts.map((part) => partValue(tuple, part, item)))
    .filter((key) => parts.every(({ excludeNull }, at) => excludeNull !== true || key[at] !== null))
    .filter((key, at, keys) => keys.findIndex((other) => isSame(key, other)) === at);
}
