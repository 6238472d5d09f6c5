import type { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { brokenRule } from './broken-rule.ts';
import { parseBounded } from './parse-bounded.ts';

/**
 * Parses a request body, or the part of a request that `whole` names. Throws REQUEST_INVALID with the path of the invalid
 * field and the rule that it breaks.
 */
export function parseBody<T>(schema: z.ZodType<T>, input: unknown, whole = 'body'): T {
  const parsed = parseBounded(schema, input);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const field = issue?.path.join('.') || whole;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `${field}: ${brokenRule(issue)}`,
  });
}
