/** Serves the shop's page on the routers, with the functions that a customer's browser may call. */
import { randomBytes } from 'node:crypto';
import jwt from '@fastify/jwt';
import { defineBrowserApi, defineRole, type EndUser } from '@tonearm/runtime/role';
import { pageRoutes } from '../page/routes.ts';
import { loginRoutes } from './login-routes.ts';
import { shop } from './shop.ts';

/** The router sets each `userField` to the subject of the token, so customers reach only their own rows. */
export const customerApi = defineBrowserApi({
  name: 'customers',
  role: shop,
  authenticate: (request) => request.jwtVerify<EndUser>(),
  functions: {
    account: { userField: 'customer_id' },
    listOrders: { userField: 'customer_id' },
    checkout: { userField: 'customer_id' },
    transfer: { userField: 'from' },
  },
});

export const storefront = defineRole({
  name: 'app.roles.storefront',

  init(context) {
    const secret = process.env['SHOP_JWT_SECRET'] ?? randomBytes(32).toString('hex');
    if (secret.length < 32) throw new Error('SHOP_JWT_SECRET must have at least 32 characters.');
    if (process.env['SHOP_JWT_SECRET'] === undefined)
      context.logger.warn(
        {},
        'SHOP_JWT_SECRET is not set, so a login is valid only on this router and until it restarts',
      );

    context.http.register(async (app) => {
      await app.register(jwt, { secret });
      await app.register(loginRoutes(context));
      await app.register(context.http.expose(customerApi), { prefix: '/api' });
      await app.register(pageRoutes);
    });
  },
});
