/** How database users are stored: under `database_users` in the section `users_acl`. Instances and the operator edit them. */
import { sha1 } from '@noble/hashes/legacy.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { z } from 'zod';
import { databaseUserSchema } from '../../contract/database-users.ts';

export const storedDatabaseUserSchema = z.looseObject({
  name: z.string(),
  /** New for each user that is created: the connections of a removed user do not pass to a namesake. */
  id: z.string(),
  source: databaseUserSchema.shape.source,
  grants: databaseUserSchema.shape.grants,
  hash: z.string(),
  /** The password before the last change. Times are milliseconds since 1970. */
  previous: z.object({ hash: z.string(), sinceMs: z.number(), untilMs: z.number() }).optional(),
});
export type StoredDatabaseUser = z.infer<typeof storedDatabaseUserSchema>;

/** SHA-1 of SHA-1, in hex: the one form from which a server can check Tarantool's `chap-sha1`. */
export function hashDatabasePassword(password: string): string {
  return bytesToHex(sha1(sha1(utf8ToBytes(password))));
}

/** The old password works for `graceMs` more. Setting the current password again changes nothing. */
export function withPasswordHash(
  user: StoredDatabaseUser,
  hash: string,
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): StoredDatabaseUser {
  if (hash === user.hash) return user;
  const previous = { hash: user.hash, sinceMs: nowMs, untilMs: nowMs };
  return withGrace({ ...user, hash, previous }, nowMs, graceMs);
}

/** The previous password, if there is one, works for `graceMs` after `fromMs`. Zero forgets it. */
export function withGrace(
  user: StoredDatabaseUser,
  fromMs: number,
  graceMs: number,
): StoredDatabaseUser {
  const { previous, ...rest } = user;
  if (previous === undefined || graceMs === 0) return rest;
  return { ...rest, previous: { ...previous, untilMs: fromMs + graceMs } };
}

/** The previous password while it still works. */
export function previousPassword(
  { previous }: StoredDatabaseUser,
  nowMs: number,
): StoredDatabaseUser['previous'] {
  return previous !== undefined && nowMs < previous.untilMs ? previous : undefined;
}
