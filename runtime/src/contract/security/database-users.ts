/**
 * Database users and their grants, which control access to spaces and functions over the binary protocol and `/crud`.
 */
import { z } from 'zod';

/** These users always exist in the binary protocol, so their names are reserved. */
export const BUILT_IN_DATABASE_USERS: readonly string[] = ['admin', 'guest'];
export const DATABASE_USER_NAME = /^[A-Za-z0-9_][A-Za-z0-9_.@-]*$/;
/** Matches the name of a space, or `*`. */
export const SPACE_GRANT = /^(\*|[^*]+)$/;
/** Matches `<role>.<function>`, `<role>.*` or `*`. */
export const FUNCTION_GRANT = /^(\*|[^*]+\.(\*|[^*.]+))$/;
export const GRANTS_MAX = 256;
export const PASSWORD_LENGTH_MAX = 1024;
export const PASSWORD_GRACE_SECONDS_MAX = 30 * 86_400;

function grantList(
  pattern: RegExp,
  rule: (grant: string) => string,
): z.ZodDefault<z.ZodArray<z.ZodString>> {
  const grant = z
    .string()
    .max(256)
    .regex(pattern, { error: ({ input }) => rule(String(input)) });
  return z.array(grant).max(GRANTS_MAX).default([]);
}

/** `tonearm call` and the Web UI spell a function with a slash, which people copy. */
function functionRule(grant: string): string {
  const rule = 'must be <role>.<function>, <role>.* or "*"';
  const dotted = grant.replaceAll('/', '.');
  return grant.length <= 256 && FUNCTION_GRANT.test(dotted) ? `${rule}: write "${dotted}"` : rule;
}

const spaces = grantList(SPACE_GRANT, () => 'must be the name of a space, or "*"');

export const grantListsSchema = z.strictObject({
  read: spaces,
  write: spaces,
  execute: grantList(FUNCTION_GRANT, functionRule),
});
export type GrantLists = z.output<typeof grantListsSchema>;

const passwordSchema = z.string().min(1).max(PASSWORD_LENGTH_MAX);

export const newDatabaseUserSchema = z.strictObject({
  name: z
    .string()
    .max(64)
    .regex(DATABASE_USER_NAME, 'must be letters, digits, "_", ".", "@" or "-"')
    .refine((name) => !BUILT_IN_DATABASE_USERS.includes(name), 'is a built-in user'),
  password: passwordSchema,
  grants: grantListsSchema.prefault({}),
});
export type NewDatabaseUser = z.input<typeof newDatabaseUserSchema>;

/** The changes to a database user. An absent field keeps its value. */
export const databaseUserChangesSchema = z.strictObject({
  password: passwordSchema.optional(),
  /** How long the previous password keeps working, from now. Default: 0 if `password` is set. */
  graceSeconds: z.int().min(0).max(PASSWORD_GRACE_SECONDS_MAX).optional(),
  /** Replaces all grants. */
  grants: grantListsSchema.optional(),
  /** Adds grants. */
  grant: grantListsSchema.optional(),
  /** Removes grants, which must be written as they were granted. */
  revoke: grantListsSchema.optional(),
});
export type DatabaseUserChanges = z.input<typeof databaseUserChangesSchema>;

export const databaseUserSchema = z.object({
  name: z.string(),
  grants: z.object({
    read: z.array(z.string()),
    write: z.array(z.string()),
    execute: z.array(z.string()),
  }),
  /** Where the user is defined. Users from the manifest's `spec.users` cannot be changed through the admin API. */
  source: z.enum(['api', 'manifest']),
  /** The time until which the previous password also works, in ISO 8601. */
  previousPasswordUntil: z.string().nullable(),
});
export type DatabaseUser = z.infer<typeof databaseUserSchema>;
