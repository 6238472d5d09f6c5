/**
 * An end user is a person whom a role has authenticated, and not a user of the cluster. A call carries the end user in
 * its `user`, so receipts, idempotency keys, jobs and shared watches all keep end users apart without knowing of them.
 * No name of a database user has a colon.
 */
const PREFIX = 'end-user:';

/** The `user` of a public function. */
export const ANONYMOUS = 'browser:anonymous';

export function userOfEndUser(id: string): string {
  return PREFIX + id;
}

/** Returns the ID of the end user for whom a call is made, or undefined if it is made for a user of the cluster. */
export function endUserOf(user: string): string | undefined {
  return user.startsWith(PREFIX) ? user.slice(PREFIX.length) : undefined;
}
