/**
 * Rewrites a function's result from the declarations of the code that ran to those of the caller.
 *
 * An object is translated only if it is proven to be a row, or if the caller's `output` declares it as one. Any other
 * object stays as it is, and the result is refused if the caller's version may have built that object differently.
 */
import { isPlainObject } from '../value-encoder.ts';
import { type FoundObject, findObjects, isOuter, isUnder } from './result-objects.ts';
import { changedNames, fieldsOf, type Literal, namesOf, type RowNames } from './row-terms.ts';
import type { RunSource } from './source/read-run.ts';
import {
  type CallerRows,
  changedFor,
  type FoundRow,
  firstDifference,
  ListedField,
  translateRow,
  Untranslatable,
} from './translate-rows.ts';

type Row = FoundObject['object'];

export interface ExaminedResult {
  readonly result: unknown;
  readonly objects: readonly FoundObject[];
  readonly candidates: readonly FoundRow[];
  /** The spaces that the run has opened. */
  readonly spaces: readonly RowNames[];
  /** It is undefined for a receipt, of which only the candidates are checked. */
  readonly source: RunSource | undefined;
}

/** An object, and the spaces of which it is a row. */
interface Judged extends FoundObject {
  readonly rows: readonly FoundRow[];
  /** Its keys that are not fields of `rows`. */
  readonly loose: readonly string[];
}

const HOLDS_OBJECTS = ['map', 'array', 'any'];

/** Returns the result with the caller's rows, or throws `Untranslatable`. */
export function translateResult(examined: ExaminedResult, caller: CallerRows): unknown {
  const { result, objects, spaces, source } = examined;
  const candidates = Map.groupBy(examined.candidates, ({ found }) => found);
  const judged = new Map(
    objects.map((found) => [found, judge(found, candidates.get(found) ?? [], caller)]),
  );
  const isData = (parent: FoundObject, key: string): boolean =>
    judged.get(parent)?.rows.some(({ of }) => holdsObjects(of, key, caller)) ?? false;
  const built = [...judged].filter(([found]) => !isUnder(found, isData));
  const keys = unexplainedKeys(
    built.map(([, each]) => each),
    caller,
  );
  for (const [found, each] of built) {
    for (const of of source ? spaces : each.shapes) requireIndependent(each, of, caller, source);
    for (const candidate of candidates.get(found) ?? [])
      requireUnambiguous(each, candidate, caller);
  }
  if (source?.listsFields) for (const of of spaces) requireUnlisted(result, of, caller);
  const translated = new Map<unknown, Row>();
  for (const each of judged.values())
    translated.set(each.object, translateObject(each, caller, keys));
  const rebuild = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(rebuild);
    if (!isPlainObject(value)) return value;
    const entries = Object.entries(translated.get(value) ?? value);
    return Object.fromEntries(entries.map(([key, item]) => [key, rebuild(item)]));
  };
  return rebuild(result);
}

/**
 * Throws if a replayed result has the stored name of a field in an object that the caller's `run` builds with the
 * declared name. A receipt without rows does not say which declarations it was written with.
 */
export function requireDeclaredKeys(result: unknown, caller: CallerRows): void {
  const objects = caller.output === null ? findObjects(result, [], null) : [];
  for (const found of objects)
    for (const theirs of caller.spaces.values()) {
      const { declared } = namesOf(theirs);
      const loose = Object.keys(found.object);
      const renamed = loose.map((key) => declared.get(key) ?? key);
      const former = loose.find((key, at) => key !== renamed[at] && !caller.keys.has(key));
      const isBuilt = (each: Literal): boolean =>
        each.isReturned && builds(each, { ...found, rows: [], loose }, renamed);
      if (former !== undefined && caller.literals.some(isBuilt))
        throw new Untranslatable(theirs.space, former);
    }
}

function judge(found: FoundObject, candidates: readonly FoundRow[], caller: CallerRows): Judged {
  const proven = candidates.filter(({ isProven }) => isProven);
  const rows = candidates.filter(
    (each) =>
      each.isProven || (isDeclared(each, caller) && beside(proven, fieldsOf(each.of)).length > 0),
  );
  return { ...found, rows, loose: beside(rows, Object.keys(found.object)) };
}

function beside(rows: readonly FoundRow[], keys: readonly string[]): string[] {
  return keys.filter((key) => !rows.some(({ of }) => namesOf(of).stored.has(key)));
}

/** An `output` that lists the storage's name of a renamed field asks for that property, and not for a row. */
export function isDeclared(candidate: FoundRow, caller: CallerRows): boolean {
  const {
    found: { stated },
    of,
  } = candidate;
  if (stated === undefined || !isOuter(candidate)) return false;
  return !changedNames(of, changedFor(caller, of) ?? of).some(({ name }) => stated.has(name));
}

function holdsObjects(of: RowNames, key: string, { spaces }: CallerRows): boolean {
  const stored = namesOf(of).stored.get(key);
  const format = spaces.get(of.space)?.formats.find(({ name }) => name === stored);
  return stored !== undefined && HOLDS_OBJECTS.includes(format?.type ?? 'any');
}

/** Returns the keys that the caller's `run` writes, except those of its own fields and of the result's other objects. */
function unexplainedKeys(objects: readonly Judged[], caller: CallerRows): Set<string> {
  const keys = new Set(caller.keys);
  const others = objects.flatMap(({ rows, loose }) => (rows.length === 0 ? loose : []));
  for (const key of [...[...caller.spaces.values()].flatMap(fieldsOf), ...others]) keys.delete(key);
  return keys;
}

/** In `{ ...user, ...order }`, the translation of one row must leave the fields of the other as they are. */
function translateObject(
  { object, rows }: Judged,
  caller: CallerRows,
  keys: ReadonlySet<string>,
): Row {
  const [row, ...more] = rows.filter(({ of }) => changedFor(caller, of));
  if (row === undefined) return object;
  const kept = rows.flatMap(({ of }) => (changedFor(caller, of) ? [] : fieldsOf(of)));
  // The other row may have overwritten the key by which the undeclared fields were read.
  const overlaps = more.length > 0 || fieldsOf(row.of).some((name) => kept.includes(name));
  const translate = (each: FoundRow): Row =>
    translateRow(overlaps ? { ...each, others: null } : each, caller, keys);
  const translated = translate(row);
  const [unlike] = [
    ...kept.filter((name) => !Object.is(translated[name], object[name])),
    ...more.flatMap((each) => firstDifference(translated, translate(each)) ?? []),
  ];
  if (unlike !== undefined) throw new Untranslatable(row.of.space, unlike);
  return translated;
}

/** Throws if it matters whether an object is a row, and neither a proof nor the caller's code says so. */
function requireUnambiguous(judged: Judged, candidate: FoundRow, caller: CallerRows): void {
  const { object, stated, loose } = judged;
  const { of } = candidate;
  if (stated || !fieldsOf(of).some((name) => loose.includes(name))) return;
  if (caller.literals.some((each) => each.isReturned && builds(each, judged, loose))) return;
  const field = firstDifference(object, translateRow(candidate, caller, caller.keys));
  if (field !== undefined) throw new Untranslatable(of.space, field);
}

/** Whether a literal writes exactly these keys, apart from the fields of the object's rows. */
function builds(
  { keys, isOpen, isComputed }: Literal,
  { rows }: Judged,
  wanted: readonly string[],
): boolean {
  if (isComputed || isOpen !== rows.length > 0) return false;
  return beside(rows, keys).length === wanted.length && wanted.every((key) => keys.includes(key));
}

/** Throws if the loose keys of an object show signs of depending on the declaration of a space. */
function requireIndependent(
  judged: Judged,
  of: RowNames,
  caller: CallerRows,
  source: RunSource | undefined,
): void {
  const theirs = changedFor(caller, of);
  if (theirs === undefined) return;
  const patterns = judged.rows.length === 0 ? (source?.besideRest ?? []) : [];
  const field =
    renamedIn(judged, of, theirs, caller) ?? missingFromRest(judged, of, theirs, patterns);
  if (field !== undefined) throw new Untranslatable(of.space, field);
}

function renamedIn(
  judged: Judged,
  own: RowNames,
  theirs: RowNames,
  { keys, literals }: CallerRows,
): string | undefined {
  const { loose, stated } = judged;
  const changed = changedNames(own, theirs).filter(({ name }) => loose.includes(name));
  const misread = changed.find(({ name, isReused }) => isReused || !(stated ?? keys).has(name));
  if (misread || stated || changed.length === 0) return misread?.name;
  // The caller writes these keys, but perhaps into another object.
  const renamed = loose.map((key) => changed.find(({ name }) => name === key)?.as ?? key);
  const isBuilt = (wanted: readonly string[]): boolean =>
    literals.some((each) => builds(each, judged, wanted));
  return isBuilt(renamed) && !isBuilt(loose) ? changed[0]?.name : undefined;
}

/** In `const { secret, ...rest } = row`, `rest` has all the fields that the pattern does not name. */
function missingFromRest(
  { loose, stated }: Judged,
  own: RowNames,
  theirs: RowNames,
  patterns: RunSource['besideRest'],
): string | undefined {
  const has = (name: string): boolean => loose.includes(name);
  const isRest = (taken: readonly string[]): boolean => {
    const unnamed = fieldsOf(own).filter((name) => !taken.includes(name));
    return unnamed.length > 0 && unnamed.every(has);
  };
  // One pattern may take its keys out of the rest of another.
  if (patterns.length === 0 || ![...patterns, patterns.flat()].some(isRest)) return undefined;
  return [...namesOf(theirs).stored].find(
    ([name, stored]) =>
      !namesOf(own).declared.has(stored) && stated?.has(name) !== false && !has(name),
  )?.[0];
}

/** Throws if a string in the result contains the name of a renamed field. */
function requireUnlisted(result: unknown, of: RowNames, caller: CallerRows): void {
  const has = (value: unknown, name: string): boolean => {
    if (typeof value === 'string') return value.includes(name);
    return (
      (Array.isArray(value) || isPlainObject(value)) &&
      Object.values(value).some((item) => has(item, name))
    );
  };
  const listed = changedNames(of, changedFor(caller, of) ?? of).find(({ name }) =>
    has(result, name),
  );
  if (listed !== undefined) throw new ListedField(of.space, listed.name);
}
