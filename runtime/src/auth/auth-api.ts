/**
 * Operations on users, API tokens and authentication settings, independent of the transport. Each one checks the
 * caller's rights and validates its input, and rejects with a `ClusterError`.
 */
import type {
  AuthSettings,
  AuthSettingsChanges,
  CreatedToken,
  NewToken,
  NewUser,
  Token,
  User,
  UserChanges,
} from '../contract/security/users.ts';
import type { Identity } from './core/identity.ts';

/** Which operations the auth backend has. The others reject with NOT_SUPPORTED. */
export interface BackendFeatures {
  readonly checkPassword: boolean;
  readonly getUser: boolean;
  readonly listUsers: boolean;
  readonly addUser: boolean;
  readonly editUser: boolean;
  readonly removeUser: boolean;
}

export interface AuthApi {
  /** Returns what the auth backend supports. Like `settings`, it takes no caller, because it needs no credentials. */
  features(): BackendFeatures;
  settings(): AuthSettings;
  editSettings(caller: Identity, changes: AuthSettingsChanges): Promise<AuthSettings>;
  listUsers(caller: Identity): Promise<readonly User[]>;
  /**
   * Returns a user, or rejects with NOT_FOUND if there is none. A caller who is not an admin may read only their own
   * user.
   */
  getUser(caller: Identity, username: string): Promise<User>;
  addUser(caller: Identity, user: NewUser): Promise<User>;
  /** Edits a user. Setting a new password ends the user's sessions. */
  editUser(caller: Identity, username: string, changes: UserChanges): Promise<User>;
  /** Returns the removed user. Nobody can remove themselves. */
  removeUser(caller: Identity, username: string): Promise<User>;
  /**
   * Changes the caller's own password, which any user may do. This method does not check the current password, so the
   * HTTP handler must have done that.
   */
  changeOwnPassword(caller: Identity, password: string): Promise<User>;
  listTokens(caller: Identity): readonly Token[];
  createToken(caller: Identity, token: NewToken): Promise<CreatedToken>;
  revokeToken(caller: Identity, name: string): Promise<Token>;
}
