import type { GuestAccess } from '../../contract/identity.ts';
import { type Keyring, keyringOf } from '../../foundation/keyring.ts';
import { provesPassword } from '../../net/core/iproto/greeting.ts';

const ADMIN = 'admin';
const GUEST = 'guest';

/** Who may do what over the binary protocol. */
export interface IprotoUsers {
  /** Whether `scramble` proves the password of `user` for this salt. */
  authenticate(user: string, salt: Uint8Array, scramble: Uint8Array): boolean;
  mayRead(user: string): boolean;
  mayWrite(user: string): boolean;
  mayCall(user: string): boolean;
}

/** `admin` knows the cluster's cookie, `guest` has an empty password; what a guest may do is an option. */
export function usersOf({
  clusterCookie,
  guestAccess,
}: {
  readonly clusterCookie: string | Keyring;
  readonly guestAccess: GuestAccess;
}): IprotoUsers {
  const keyring = keyringOf(clusterCookie);
  const may = (user: string, access: GuestAccess): boolean =>
    user === ADMIN || (user === GUEST && levels[guestAccess] >= levels[access]);
  return {
    authenticate: (user, salt, scramble) =>
      (user === ADMIN && keyring.accepted.some((one) => provesPassword(one, salt, scramble))) ||
      (user === GUEST && provesPassword('', salt, scramble)),
    mayRead: (user) => may(user, 'read'),
    mayWrite: (user) => may(user, 'write'),
    mayCall: (user) => may(user, 'write'),
  };
}

const levels: Readonly<Record<GuestAccess, number>> = { none: 0, read: 1, write: 2 };
