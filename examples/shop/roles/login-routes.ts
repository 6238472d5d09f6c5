/** Signs customers up and logs them in. Both routes return a JSON Web Token. */
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import rateLimit from '@fastify/rate-limit';
import { AppError, ClusterError, type RoleContext, type RoleRoutes } from '@tonearm/runtime/role';
import { z } from 'zod';
import { logins } from './logins.ts';

const hashOf = promisify<string, Uint8Array, number, Buffer>(scrypt);
const HASH_BYTES = 32;

const body = z.strictObject({
  name: z.string().regex(/^[a-z0-9-]{1,40}$/, 'must have 1 to 40 of a-z, 0-9 and "-"'),
  password: z.string().min(8).max(200),
});

export function loginRoutes(context: Pick<RoleContext, 'call'>): RoleRoutes {
  const store = context.call(logins);
  return async (app) => {
    await app.register(rateLimit, { max: 30, timeWindow: '1 minute' });
    const tokenFor = (sub: string) => ({ token: app.jwt.sign({ sub }, { expiresIn: '1h' }) });

    app.post('/sign-up', { schema: { body } }, async ({ body: { name, password } }) => {
      const salt = randomBytes(16);
      try {
        await store.signUp({
          customer_id: name,
          salt,
          hash: await hashOf(password, salt, HASH_BYTES),
        });
      } catch (error) {
        if (!(error instanceof ClusterError) || error.code !== 'DUPLICATE_KEY') throw error;
        throw new AppError('NAME_TAKEN', { status: 409, message: 'This name is taken.' });
      }
      return tokenFor(name);
    });

    app.post('/log-in', { schema: { body } }, async ({ body: { name, password } }) => {
      const stored = await store.passwordOf(name);
      if (stored && timingSafeEqual(stored.hash, await hashOf(password, stored.salt, HASH_BYTES)))
        return tokenFor(name);
      throw new AppError('LOGIN_FAILED', { message: 'The name or the password is wrong.' });
    });
  };
}
