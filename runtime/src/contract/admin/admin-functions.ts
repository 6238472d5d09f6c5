/** Admin functions of roles, as `/admin/functions` describes and calls them. */
import { z } from 'zod';
import { jsonSchema } from '../json.ts';

export const adminFunctionSchema = z.object({
  name: z.string(),
  role: z.string(),
  usage: z.string(),
  args: z.array(
    z.object({
      name: z.string(),
      type: z.enum(['string', 'number', 'boolean']),
      usage: z.string(),
      required: z.boolean(),
    }),
  ),
});
export type AdminFunctionInfo = z.infer<typeof adminFunctionSchema>;

export const adminFunctionsSchema = z.object({ functions: z.array(adminFunctionSchema) });

export const adminCallRequestSchema = z.strictObject({
  /** The arguments by name. Numbers and booleans may be passed as strings. */
  args: z.record(z.string(), z.unknown()).default({}),
});

export const adminCallResultSchema = z.object({ output: z.array(z.string()), result: jsonSchema });

/** One line of a streamed response. Any number of `print` lines are followed by one `result` or `error` line. */
export const adminCallLineSchema = z.union([
  z.object({ print: z.string() }),
  z.object({ error: z.object({ code: z.string(), message: z.string() }) }),
  z.object({ result: jsonSchema }),
]);
