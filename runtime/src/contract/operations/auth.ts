/** Operations on sessions, users, API tokens and database users. */
import { z } from 'zod';
import { loginCodeSchema } from '../admin/web-ui.ts';
import {
  databaseUserChangesSchema,
  databaseUserSchema,
  newDatabaseUserSchema,
} from '../security/database-users.ts';
import {
  authSettingsChangesSchema,
  authSettingsSchema,
  createdTokenSchema,
  newTokenSchema,
  newUserSchema,
  passwordChangeSchema,
  tokenSchema,
  userChangesSchema,
  userRoleSchema,
  userSchema,
} from '../security/users.ts';
import { type Declarations, nothing } from './declaration.ts';

const LOGIN_BYTES_MAX = 16 * 1024;

const sessionSchema = z.object({
  name: z.string(),
  role: userRoleSchema.nullable(),
  via: z.string(),
  fullname: z.string().optional(),
  authEnabled: z.boolean(),
  backend: z
    .object({
      checkPassword: z.boolean(),
      getUser: z.boolean(),
      listUsers: z.boolean(),
      addUser: z.boolean(),
      editUser: z.boolean(),
      removeUser: z.boolean(),
    })
    .describe('What the auth backend implements.'),
});

export const authOperations = {
  // Logins and logouts are not audited as operations, because they have their own events in the category `auth`.
  logIn: {
    summary: 'Start a session',
    route: 'POST /admin/auth/login',
    right: 'public',
    input: z.union([
      z.object({ username: z.string(), password: z.string() }),
      z.object({ code: z.string() }),
    ]),
    validatesItself: true,
    bodyBytesMax: LOGIN_BYTES_MAX,
    output: sessionSchema,
    audit: false,
    httpOnly: true,
  },
  logOut: {
    summary: 'End the session',
    route: 'POST /admin/auth/logout',
    right: 'public',
    bodyBytesMax: LOGIN_BYTES_MAX,
    output: nothing,
    audit: false,
    httpOnly: true,
  },
  getSession: {
    summary: 'Get the identity of the caller',
    route: 'GET /admin/auth/session',
    right: 'public',
    output: sessionSchema,
  },
  createLoginCode: {
    summary: 'Create a code that logs in once as admin',
    route: 'POST /admin/auth/login-code',
    right: 'cluster',
    output: loginCodeSchema,
    audit: [],
  },
  getOwnUser: {
    summary: "Get the caller's user",
    route: 'GET /admin/auth/user',
    right: 'read',
    output: userSchema,
  },
  changeOwnPassword: {
    summary: "Change the caller's password",
    route: 'POST /admin/auth/password',
    right: 'read',
    input: passwordChangeSchema,
    output: userSchema,
    audit: false,
    httpOnly: true,
  },
  getAuthSettings: {
    summary: 'Get the authentication settings',
    route: 'GET /admin/auth/settings',
    right: 'read',
    output: authSettingsSchema,
  },
  editAuthSettings: {
    summary: 'Change authentication settings',
    route: 'PATCH /admin/auth/settings',
    right: 'admin',
    input: authSettingsChangesSchema,
    output: authSettingsSchema,
    audit: ['enabled'],
  },
  listUsers: {
    summary: 'List users',
    route: 'GET /admin/auth/users',
    right: 'admin',
    output: z.object({ users: z.array(userSchema) }),
  },
  addUser: {
    summary: 'Add a user',
    route: 'POST /admin/auth/users',
    right: 'admin',
    input: newUserSchema,
    output: userSchema,
    status: 201,
    audit: ['username', 'role'],
  },
  getUser: {
    summary: 'Get a user',
    route: 'GET /admin/auth/users/:name',
    right: 'admin',
    output: userSchema,
  },
  editUser: {
    summary: 'Edit a user',
    route: 'PATCH /admin/auth/users/:name',
    right: 'admin',
    input: userChangesSchema,
    output: userSchema,
    audit: ['role'],
  },
  removeUser: {
    summary: 'Remove a user',
    route: 'DELETE /admin/auth/users/:name',
    right: 'admin',
    output: userSchema,
    audit: [],
  },
  listTokens: {
    summary: 'List API tokens',
    route: 'GET /admin/auth/tokens',
    right: 'admin',
    output: z.object({ tokens: z.array(tokenSchema) }),
  },
  createToken: {
    summary: 'Create an API token',
    route: 'POST /admin/auth/tokens',
    right: 'admin',
    input: newTokenSchema,
    output: createdTokenSchema,
    status: 201,
    audit: ['name', 'role'],
  },
  revokeToken: {
    summary: 'Revoke an API token',
    route: 'DELETE /admin/auth/tokens/:name',
    right: 'admin',
    output: tokenSchema,
    audit: [],
  },
  listDatabaseUsers: {
    summary: 'List database users',
    route: 'GET /admin/database-users',
    right: 'admin',
    output: z.object({ users: z.array(databaseUserSchema) }),
  },
  addDatabaseUser: {
    summary: 'Add a database user',
    route: 'POST /admin/database-users',
    right: 'admin',
    input: newDatabaseUserSchema,
    output: databaseUserSchema,
    status: 201,
    audit: ['name'],
  },
  getDatabaseUser: {
    summary: 'Get a database user',
    route: 'GET /admin/database-users/:name',
    right: 'admin',
    output: databaseUserSchema,
  },
  editDatabaseUser: {
    summary: "Change a database user's password or grants",
    route: 'PATCH /admin/database-users/:name',
    right: 'admin',
    input: databaseUserChangesSchema,
    output: databaseUserSchema,
    audit: [],
  },
  removeDatabaseUser: {
    summary: 'Remove a database user',
    route: 'DELETE /admin/database-users/:name',
    right: 'admin',
    output: databaseUserSchema,
    audit: [],
  },
} as const satisfies Declarations;
