/** Login, logout, users, API tokens and authentication settings, under `/admin/auth`. */

import type { FastifyInstance, FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { AuthApi } from '../../../auth/auth-api.ts';
import type { Identity } from '../../../auth/core/identity.ts';
import type { DatabaseLogins } from '../../../auth/database-logins.ts';
import type { DatabaseUserService } from '../../../auth/database-user-service.ts';
import { callerOf, needs } from '../../../auth/route-rights.ts';
import {
  authSettingsChangesSchema,
  newTokenSchema,
  newUserSchema,
  passwordChangeSchema,
  userChangesSchema,
} from '../../../contract/users.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { parseBody } from '../parse-body.ts';
import { addDatabaseUserRoutes } from './database-user-routes.ts';
import type { HttpAuth } from './http-auth.ts';

export interface Auth {
  readonly api: AuthApi;
  readonly http: HttpAuth;
  readonly databaseUsers: DatabaseUserService;
  readonly databaseLogins: DatabaseLogins;
}

interface Named {
  readonly Params: { readonly name: string };
}

export const loginSchema = z.union([
  z.object({ username: z.string(), password: z.string() }),
  z.object({ code: z.string() }),
]);
const LOGIN_BYTES_MAX = 16 * 1024;

export function authRoutes(auth: Auth): FastifyPluginAsync {
  const { api, http } = auth;
  return async (app) => {
    app.addHook(
      'onSend',
      async (_request, reply) => void reply.header('cache-control', 'no-store'),
    );
    await app.register(async (scope) => addSessionRoutes(scope, auth, '/admin/auth'));
    app.get('/admin/auth/session', needs('public'), async (request) =>
      describe(api, callerOf(request)),
    );
    app.post('/admin/auth/login-code', needs('cluster'), async () => http.issueCode());
    app.post('/admin/auth/password', needs('read'), async (request, reply) => {
      const { currentPassword, password } = parseBody(passwordChangeSchema, request.body);
      const caller = callerOf(request);
      await http.checkPassword(request, reply, {
        username: caller.name,
        password: currentPassword,
      });
      const user = await api.changeOwnPassword(caller, password);
      await http.refreshSession(request, reply);
      return user;
    });
    app.get('/admin/auth/settings', needs('read'), async () => api.settings());
    app.patch('/admin/auth/settings', needs('admin'), async (request) =>
      api.editSettings(callerOf(request), parseBody(authSettingsChangesSchema, request.body)),
    );
    addUserRoutes(app, auth);
    addTokenRoutes(app, api);
    addDatabaseUserRoutes(app, auth.databaseUsers);
  };
}

/** Cartridge's `/login` and `/logout`. Register it after the roles: an application's own routes keep these paths. */
export function cartridgeSessionRoutes(auth: Auth): FastifyPluginAsync {
  return async (app) => addSessionRoutes(app, auth, '');
}

function addSessionRoutes(app: FastifyInstance, { api, http }: Auth, prefix: string): void {
  const isFree = (url: string): boolean =>
    (app.findRoute({ method: 'POST', url }) as unknown) === null;
  const options = { bodyLimit: LOGIN_BYTES_MAX, ...needs('public') };
  // An application may have added parsers for all routes.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(
    '*',
    { parseAs: 'string' },
    async (_request: unknown, text: unknown) => text,
  );
  if (isFree(`${prefix}/login`)) {
    app.post(`${prefix}/login`, options, async (request, reply) =>
      describe(api, await http.login(request, reply, loginOf(request))),
    );
  }
  if (isFree(`${prefix}/logout`)) {
    app.post(`${prefix}/logout`, options, async (request, reply) => {
      await http.logout(request, reply);
      return {};
    });
  }
}

function addUserRoutes(app: FastifyInstance, { api, http }: Auth): void {
  const admin = needs('admin');
  app.get('/admin/auth/users', admin, async (request) => ({
    users: await api.listUsers(callerOf(request)),
  }));
  app.post('/admin/auth/users', admin, async (request, reply) => {
    const user = await api.addUser(callerOf(request), parseBody(newUserSchema, request.body));
    return reply.code(201).send(user);
  });
  app.get<Named>('/admin/auth/users/:name', admin, async (request) =>
    api.getUser(callerOf(request), request.params.name),
  );
  app.patch<Named>('/admin/auth/users/:name', admin, async (request, reply) => {
    const caller = callerOf(request);
    const changes = parseBody(userChangesSchema, request.body);
    const user = await api.editUser(caller, request.params.name, changes);
    if (user.username === caller.name && typeof changes.password === 'string')
      await http.refreshSession(request, reply);
    return user;
  });
  app.delete<Named>('/admin/auth/users/:name', admin, async (request) =>
    api.removeUser(callerOf(request), request.params.name),
  );
}

function addTokenRoutes(app: FastifyInstance, api: AuthApi): void {
  const admin = needs('admin');
  app.get('/admin/auth/tokens', admin, async (request) => ({
    tokens: api.listTokens(callerOf(request)),
  }));
  app.post('/admin/auth/tokens', admin, async (request, reply) => {
    const token = await api.createToken(callerOf(request), parseBody(newTokenSchema, request.body));
    return reply.code(201).send(token);
  });
  app.delete<Named>('/admin/auth/tokens/:name', admin, async (request) =>
    api.revokeToken(callerOf(request), request.params.name),
  );
}

function describe(api: AuthApi, caller: Identity): object {
  return { ...caller, authEnabled: api.settings().enabled, backend: api.features() };
}

/** From JSON, a form or the query string. As in Cartridge, a missing field is a failed login. */
function loginOf(request: FastifyRequest): z.infer<typeof loginSchema> {
  const text = typeof request.body === 'string' ? request.body : '';
  const fields = text.trimStart().startsWith('{')
    ? parseJson(text)
    : Object.fromEntries(new URLSearchParams(text));
  const { data } = loginSchema.safeParse({ ...(request.query as object), ...fields });
  if (data !== undefined) return data;
  const message = 'Send "username" and "password" as strings, in JSON or as a URL-encoded form.';
  throw new ClusterError('LOGIN_FAILED', { message });
}

function parseJson(text: string): object {
  try {
    return JSON.parse(text) as object;
  } catch {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'body',
      message: 'The body is not valid JSON.',
    });
  }
}
