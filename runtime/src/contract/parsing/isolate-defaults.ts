/**
 * zod copies only the top level of a `default` or `prefault`, and nothing of a `catch` value. A call that changes a
 * nested array in its input would therefore change the input of every later call.
 */
import type { z } from 'zod';
import { copyData } from '../../foundation/copy-data.ts';
import { schemaVisitor } from './schema-visitor.ts';

/** Makes every default in a schema return a deep copy from now on. It resolves lazy schemas, so call it just before parsing. */
export const isolateDefaults: (schema: z.core.$ZodType) => void = schemaVisitor((schema) => {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if (def.type === 'catch') {
    const { catchValue } = def;
    def.catchValue = (context): unknown => copyData(catchValue(context));
  } else if (def.type === 'default' || def.type === 'prefault') {
    const original = Object.create(null, Object.getOwnPropertyDescriptors(def)) as typeof def;
    Object.defineProperty(def, 'defaultValue', { get: () => copyData(original.defaultValue) });
  }
});
