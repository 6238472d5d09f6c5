/**
 * A strict zod object whose `partial` also removes the defaults of a space's fields. zod's own would fill them in, and a
 * route that updates the fields that it is given would then reset all the others. No two of its results share a default.
 */
import { z } from 'zod';
import { isolateDefaults } from '../../../contract/parsing/isolate-defaults.ts';
import { findRounded } from '../../../contract/parsing/rounded-numbers.ts';

type Mask = Readonly<Record<string, true | undefined>> | undefined;

/** zod builds the results of `omit`, `pick` and `extend` with the same constructor, so they keep this `partial`. */
const RowObject = z.core.$constructor<z.ZodObject>('RowObject', (row, def) => {
  z.ZodObject.init(row, def);
  const parse = row._zod.parse.bind(row._zod);
  row._zod.parse = (payload, context) => {
    isolateDefaults(row);
    const rounded = findRounded(row, payload.value);
    if (rounded !== undefined) {
      const { message, path } = rounded;
      payload.issues.push({ code: 'custom', input: payload.value, message, path: [...path] });
    }
    return parse(payload, context);
  };
  for (const [method, Optional] of [
    ['partial', z.ZodOptional],
    ['exactPartial', z.ZodExactOptional],
  ] as const) {
    const value = (mask: Mask): unknown =>
      z.core.util.partial(Optional, withoutDefaults(row, mask), mask);
    Object.defineProperty(row, method, { value, configurable: true, writable: true });
  }
});

function withoutDefaults(row: z.ZodObject, mask: Mask): z.ZodObject {
  const bare = Object.entries<z.ZodType>(row.shape).flatMap(([name, field]) =>
    field instanceof z.ZodPrefault && (mask === undefined || mask[name] === true)
      ? [[name, field.unwrap()] as const]
      : [],
  );
  return row.safeExtend(Object.fromEntries(bare) as never);
}

export function rowObject(shape: z.ZodRawShape): z.ZodType {
  return new RowObject({ type: 'object', shape, catchall: z.never() });
}
