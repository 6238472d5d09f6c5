import type { z } from 'zod';

const KEYS_LENGTH_MAX = 300;

/** Returns the message of a zod issue. For an invalid record key, zod nests the useful message one level deeper. */
export function brokenRule(issue: z.core.$ZodIssue | undefined): string {
  const inner = issue?.code === 'invalid_key' ? issue.issues[0] : undefined;
  if (issue?.code === 'unrecognized_keys' && issue.message.length > KEYS_LENGTH_MAX)
    return `${issue.message.slice(0, KEYS_LENGTH_MAX).toWellFormed()}…`;
  return inner?.message ?? issue?.message ?? 'is not valid';
}
