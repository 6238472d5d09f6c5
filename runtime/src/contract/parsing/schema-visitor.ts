/** Walks the schemas that a zod schema consists of. */
import type { z } from 'zod';

type Schema = z.core.$ZodType;

/** A function that builds a new schema for each level would otherwise be followed forever. */
const SCHEMAS_MAX = 20_000;

/** Returns a function that calls `visit` for a schema and all its parts, except for those that it has met before. */
export function schemaVisitor(visit: (schema: Schema) => void): (root: Schema) => void {
  const visited = new WeakSet<Schema>();
  return (root) => {
    if (visited.has(root) || !isSchema(root)) return;
    const found = new Set([root]);
    for (const schema of found) {
      if (visited.has(schema)) continue;
      visited.add(schema);
      visit(schema);
      if (found.size < SCHEMAS_MAX) for (const part of partsOf(schema)) found.add(part);
    }
  };
}

function partsOf(schema: Schema): readonly Schema[] {
  const { def, innerType } = schema._zod as z.core.$ZodLazy['_zod'];
  const { shape = {} } = def as Partial<Pick<z.core.$ZodObjectDef, 'shape'>>;
  // A default is skipped, because reading it calls the application's function.
  const parts = Object.keys(def).flatMap((key): unknown =>
    key === 'defaultValue' ? [] : Reflect.get(def, key),
  );
  return [innerType, ...parts, ...Object.values(shape)].filter(isSchema);
}

function isSchema(value: unknown): value is Schema {
  return typeof (value as Partial<Schema> | null | undefined)?._zod?.run === 'function';
}
