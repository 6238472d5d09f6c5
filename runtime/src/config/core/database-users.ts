/**
 * The stored form of database users and their passwords. They are kept under the key `database_users` in the cluster
 * config's section `users_acl`, which both the instances and the Kubernetes operator edit.
 */
import { sha1 } from '@noble/hashes/legacy.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { z } from 'zod';
import { databaseUserSchema } from '../../contract/security/database-users.ts';

export const storedDatabaseUserSchema = z.looseObject({
  name: z.string(),
  /**
   * A unique id. It keeps the open connections of a removed user from gaining the rights of a new user with the same
   * name.
   */
  id: z.string(),
  source: databaseUserSchema.shape.source,
  grants: databaseUserSchema.shape.grants,
  hash: z.string(),
  /**
   * The hash of the password before the last change, which stays valid from `sinceMs` until `untilMs`. Both times are
   * in milliseconds since the Unix epoch.
   */
  previous: z.object({ hash: z.string(), sinceMs: z.number(), untilMs: z.number() }).optional(),
});
export type StoredDatabaseUser = z.infer<typeof storedDatabaseUserSchema>;

/** Returns sha1(sha1(password)) in hex, the only stored form that can verify Tarantool's `chap-sha1`. */
export function hashDatabasePassword(password: string): string {
  return bytesToHex(sha1(sha1(utf8ToBytes(password))));
}

/** Sets a new password, and keeps the old one valid for `graceMs`. Setting the current password changes nothing. */
export function withPasswordHash(
  user: StoredDatabaseUser,
  hash: string,
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): StoredDatabaseUser {
  if (hash === user.hash) return user;
  const previous = { hash: user.hash, sinceMs: nowMs, untilMs: nowMs };
  return withGrace({ ...user, hash, previous }, nowMs, graceMs);
}

/**
 * Returns the user with the previous password, if there is one, valid for `graceMs` after `fromMs`. A `graceMs` of 0
 * removes the previous password.
 */
export function withGrace(
  user: StoredDatabaseUser,
  fromMs: number,
  graceMs: number,
): StoredDatabaseUser {
  const { previous, ...rest } = user;
  if (previous === undefined || graceMs === 0) return rest;
  return { ...rest, previous: { ...previous, untilMs: fromMs + graceMs } };
}

/** Returns the previous password if it is still valid. */
export function previousPassword(
  { previous }: StoredDatabaseUser,
  nowMs: number,
): StoredDatabaseUser['previous'] {
  return previous !== undefined && nowMs < previous.untilMs ? previous : undefined;
}
