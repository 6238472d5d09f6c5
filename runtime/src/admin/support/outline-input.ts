import { z } from 'zod';

type Part = z.core.JSONSchema._JSONSchema;

/** Objects below this depth are shown as `object`. */
const DEPTH_MAX = 2;

/** Describes a function's input in the notation of TypeScript, such as `{id: string, tags?: string[]}`. */
export function outlineInput(schema: z.ZodType | undefined): string {
  if (schema === undefined) return 'none';
  try {
    return outline(z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }), 0);
  } catch {
    // A schema that JSON cannot express, such as one with a bigint default, must not break the list.
    return '…';
  }
}

function outline(part: Part | Part[] | undefined, depth: number): string {
  if (typeof part !== 'object' || Array.isArray(part)) return '…';
  const { type, properties, required = [], prefixItems } = part;
  if (prefixItems !== undefined)
    return `[${prefixItems.map((item) => outline(item, depth)).join(', ')}]`;
  if (type === 'array') return `${outline(part.items, depth).replace(/^[^{[]* \| .*/, '($&)')}[]`;
  if (properties === undefined || depth >= DEPTH_MAX) return [type ?? '…'].flat().join(' | ');
  const fields = Object.entries(properties).map(
    ([name, field]) => `${name}${required.includes(name) ? '' : '?'}: ${outline(field, depth + 1)}`,
  );
  return `{${fields.join(', ')}}`;
}
