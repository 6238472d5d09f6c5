/** Lists the objects in a function's result, and those among them that have all the fields of a space. */
import type { InputDescription } from '../../../roles/core/describe-input.ts';
import { isPlainObject } from '../value-encoder.ts';
import { fieldsStatedBy, resultType, typesInside } from './result-types.ts';
import { fieldsOf, type RowNames } from './row-terms.ts';
import type { Path } from './source/row-flow.ts';

export interface FoundObject {
  readonly object: Readonly<Record<string, unknown>>;
  readonly path: Path;
  readonly parent: FoundObject | undefined;
  /** The spaces whose declared fields it has, the widest first. That does not make it a row. */
  readonly shapes: readonly RowNames[];
  /** The properties that the caller's `output` gives the object, if it lists them all. */
  readonly stated: ReadonlySet<string> | undefined;
}

/** An object that could be a row of this space. */
export interface Candidate {
  readonly found: FoundObject;
  readonly of: RowNames;
}

/** Lists the objects in a decoded result, each before those inside it. `output` does not affect the order. */
export function findObjects(
  result: unknown,
  spaces: readonly RowNames[],
  output: InputDescription | null,
): FoundObject[] {
  const all: FoundObject[] = [];
  const widestFirst = spaces.toSorted((one, other) => other.names.length - one.names.length);
  const visit = (
    value: unknown,
    types: readonly InputDescription[] | undefined,
    path: Path,
    parent?: FoundObject,
  ): void => {
    if (Array.isArray(value)) {
      const inside = types && typesInside(types);
      for (const [at, item] of value.entries())
        if (typeof item === 'object') visit(item, inside, [...path, at], parent);
    }
    if (!isPlainObject(value)) return;
    const shapes = widestFirst.filter((of) =>
      fieldsOf(of).every((name) => Object.hasOwn(value, name)),
    );
    const found = { object: value, path, parent, shapes, stated: types && fieldsStatedBy(types) };
    all.push(found);
    for (const [key, item] of Object.entries(value))
      if (typeof item === 'object' && item !== null)
        visit(item, types && typesInside(types, key), [...path, key], found);
  };
  visit(result, output === null ? undefined : [resultType(output, false)], []);
  return all;
}

/** Receipts depend on the order. The outer candidates come first, because 0.4.0 knows no others. */
export function candidatesIn(objects: readonly FoundObject[]): Candidate[] {
  const outer: Candidate[] = [];
  const inner: Candidate[] = [];
  for (const found of objects)
    for (const of of found.shapes) (isOuter({ found, of }) ? outer : inner).push({ found, of });
  return [...outer, ...inner];
}

/** Whether the object fits no wider space, and is not inside a field of another candidate. */
export function isOuter({ found, of }: Candidate): boolean {
  const isField = (parent: FoundObject, key: string): boolean =>
    parent.shapes.some((each) => isWidest(parent, each) && fieldsOf(each).includes(key));
  return isWidest(found, of) && !isUnder(found, isField);
}

function isWidest({ shapes }: FoundObject, of: RowNames): boolean {
  return of.names.length === shapes[0]?.names.length;
}

/** Whether an object lies, at any depth, inside a property that `test` accepts. */
export function isUnder(
  found: FoundObject,
  test: (parent: FoundObject, key: string) => boolean,
): boolean {
  for (let { parent } = found; parent !== undefined; parent = parent.parent)
    if (test(parent, String(found.path[parent.path.length]))) return true;
  return false;
}
