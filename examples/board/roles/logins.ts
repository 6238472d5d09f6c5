/** Stores password hashes, and exchanges a password for a JSON Web Token. The first login with a name registers it. */
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import rateLimit from '@fastify/rate-limit';
import {
  AppError,
  defineRole,
  defineSpace,
  mutation,
  query,
  type RoleContext,
  type RoleRoutes,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { name } from './boards.ts';

const hashOf = promisify<string, Uint8Array, number, Buffer>(scrypt);

const accounts = defineSpace({
  name: 'account',
  fields: { user: 'string', salt: 'varbinary', hash: 'varbinary' },
  primaryKey: ['user'],
  shardingKey: ['user'],
});

export const logins = defineRole({
  name: 'app.roles.logins',
  spaces: [accounts],
  functions: {
    find: query({ input: name, by: (user) => user, run: (tx, user) => tx(accounts).get(user) }),
    register: mutation({
      input: accounts.validator,
      by: 'user',
      run: (tx, account) => tx(accounts).get(account.user) ?? tx(accounts).insert(account),
    }),
  },
});

export function loginRoute(context: Pick<RoleContext, 'call'>): RoleRoutes {
  const store = context.call(logins);
  const body = z.object({ user: name, password: z.string().min(8).max(200) });
  return async (app) => {
    await app.register(rateLimit, { max: 30, timeWindow: '1 minute' });
    app.post('/log-in', { schema: { body } }, async ({ body: { user, password } }) => {
      const known = await store.find(user);
      const salt = known?.salt ?? randomBytes(16);
      const hash = await hashOf(password, salt, 32);
      const account = known ?? (await store.register({ user, salt, hash }));
      if (!timingSafeEqual(account.hash, hash))
        throw new AppError('LOGIN_FAILED', { message: 'The password is wrong.' });
      return { token: app.jwt.sign({ sub: user }, { expiresIn: '8h' }) };
    });
  };
}
