/** The requests and responses of the console routes under `/admin/console/`. */
import { z } from 'zod';

/** The ID of a console session, which the client chooses. Variables last as long as their session. */
export const consoleSessionSchema = z.string().regex(/^[\w-]{1,64}$/);

export const consoleStatementSchema = z.strictObject({
  session: consoleSessionSchema,
  code: z.string().max(65_536),
  /** Whether the result may contain terminal colours. */
  colors: z.boolean().default(false),
});
export type ConsoleStatement = z.infer<typeof consoleStatementSchema>;

export const consoleResultSchema = z.object({
  /** `incomplete` means that nothing ran, because the code needs more lines. */
  kind: z.enum(['value', 'error', 'incomplete']),
  /** What the code printed with `console`. */
  output: z.array(z.string()),
  /** The value or the error as text; empty for `undefined`. */
  text: z.string(),
});
export type ConsoleResult = z.infer<typeof consoleResultSchema>;

export const consoleCompletionsSchema = z.object({ completions: z.array(z.string()) });
