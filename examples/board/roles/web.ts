/** Serves the page on the routers, with the functions that it may call. */
import { randomBytes } from 'node:crypto';
import jwt from '@fastify/jwt';
import { defineBrowserApi, defineRole, type EndUser, type Guard } from '@tonearm/runtime/role';
import { boards, members } from './boards.ts';
import { loginRoute } from './logins.ts';
import { pageRoutes } from './page-routes.ts';

/** The guard runs in each call's transaction and with each result of a watch, so a removed member loses access at once. */
const guard: Guard<{ board: string }> = (tx, user, { board }) =>
  tx(members).get([board, user.sub]) !== undefined;

export const boardApi = defineBrowserApi({
  name: 'members',
  role: boards,
  authenticate: (request) => request.jwtVerify<EndUser>(),
  functions: {
    createBoard: { userField: 'user', allow: () => true },
    members: { guard },
    invite: { guard },
    removeMember: { guard },
    cards: { guard },
    search: { guard },
    addCard: { guard },
    moveCard: { guard },
    deleteCard: { guard },
  },
});

export const web = defineRole({
  name: 'app.roles.web',
  init(context) {
    const secret = process.env['BOARD_JWT_SECRET'] ?? randomBytes(32).toString('hex');
    if (secret.length < 32) throw new Error('BOARD_JWT_SECRET must have at least 32 characters.');
    context.http.register(async (app) => {
      await app.register(jwt, { secret });
      await app.register(loginRoute(context));
      await app.register(context.http.expose(boardApi), { prefix: '/api' });
      await app.register(pageRoutes);
    });
  },
});
