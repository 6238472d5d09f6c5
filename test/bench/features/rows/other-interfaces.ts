/** Functions and crud through a connector, a role, HTTP and the browser client. */
import { accountOf, idOf, ownerOf, ROOM, SMALL } from '../data.ts';
import {
  aSmallOwner,
  functionCalls,
  hasRows,
  isRowOf,
  reading,
  STAMPS_BALANCE,
} from '../operations.ts';
import type { Row } from '../row.ts';
import {
  inBrowser,
  inConnector,
  inConnectorFunctions,
  inRole,
  inRoleCrud,
  overHttp,
  overHttpFunctions,
  overRoutes,
} from '../transports.ts';

const { get, list, refuse, update } = functionCalls;

/** A crud function that fails returns nil and an error, which has no rows. */
function rowsOf(result: unknown): readonly unknown[] {
  return (result as { readonly rows?: readonly unknown[] } | null)?.rows ?? [];
}

function hasAccount(result: unknown, at: number): boolean {
  return isRowOf(rowsOf(result)[0], idOf(at));
}

export const connectorRows: readonly Row[] = [
  {
    name: 'connector-get',
    about: 'a query with one get',
    measure: inConnectorFunctions(get),
    baseline: 'fn-get',
  },
  {
    name: 'connector-update',
    about: 'a mutation with one update',
    measure: inConnectorFunctions(update),
    baseline: 'fn-update',
  },
  {
    name: 'connector-crud-get',
    about: 'crud.get',
    measure: inConnector({
      run: async (call, at) => hasAccount(await call('crud.get', 'account', [idOf(at)]), at),
    }),
    baseline: 'crud-get',
  },
  {
    name: 'connector-crud-options',
    about: 'crud.get with a timeout',
    measure: inConnector({
      run: async (call, at) =>
        hasAccount(await call('crud.get', 'account', [idOf(at)], { timeout: 5 }), at),
    }),
    baseline: 'connector-crud-get',
  },
  {
    name: 'connector-crud-replace',
    about: 'crud.replace_object',
    measure: inConnector({
      effect: STAMPS_BALANCE,
      run: async (call, at) =>
        hasAccount(await call('crud.replace_object', 'account', accountOf(at)), at),
    }),
    baseline: 'crud-insert',
  },
];

export const roleRows: readonly Row[] = [
  { name: 'role-get', about: 'a query with one get', measure: inRole('get'), baseline: 'fn-get' },
  {
    name: 'role-update',
    about: 'a mutation with one update',
    measure: inRole('update'),
    baseline: 'fn-update',
  },
  { name: 'role-crud-get', about: 'a crud get', measure: inRoleCrud('get'), baseline: 'crud-get' },
  {
    name: 'role-crud-update',
    about: 'a crud update',
    measure: inRoleCrud('update'),
    baseline: 'crud-update',
  },
  {
    name: 'role-crud-select',
    about: "a crud select of a key's first ten rows",
    measure: inRoleCrud('select'),
    baseline: 'crud-select-key',
  },
];

export const httpRows: readonly Row[] = [
  {
    name: 'route-get',
    about: "one get behind a role's own route",
    measure: overRoutes(get),
    baseline: 'fn-get',
  },
  {
    name: 'route-list',
    about: '100 rows behind such a route',
    measure: overRoutes(list),
    baseline: 'fn-list-100',
  },
  {
    name: 'route-app-error',
    about: 'an AppError that such a route does not catch',
    measure: overRoutes(refuse),
    baseline: 'route-get',
  },
  {
    name: 'http-get',
    about: 'one get through /functions, with an API token',
    measure: overHttpFunctions(get),
    baseline: 'route-get',
  },
  {
    name: 'http-update',
    about: 'one update through /functions',
    measure: overHttpFunctions(update),
    baseline: 'route-get',
  },
  {
    name: 'http-list',
    about: '100 rows through /functions',
    measure: overHttpFunctions(list),
    baseline: 'route-list',
  },
  {
    name: 'http-crud-get',
    about: '/crud/get',
    measure: overHttp({
      run: async (post, at) =>
        hasAccount(await post('/crud/get', { space: 'account', key: idOf(at) }), at),
    }),
    baseline: 'route-get',
  },
  {
    name: 'http-crud-replace',
    about: '/crud/replace_object',
    measure: overHttp({
      effect: STAMPS_BALANCE,
      run: async (post, at) =>
        hasAccount(
          await post('/crud/replace_object', { space: 'account', object: accountOf(at) }),
          at,
        ),
    }),
    baseline: 'route-get',
  },
  {
    name: 'http-crud-select',
    about: "/crud/select of a key's 100 rows",
    measure: overHttp({
      callers: 16,
      async run(post, at) {
        const conditions = [['=', 'owner', ownerOf(SMALL, at)]];
        return hasRows(100, SMALL)(
          rowsOf(await post('/crud/select', { space: 'item', conditions })),
          at,
        );
      },
    }),
    baseline: 'route-list',
  },
];

export const browserRows: readonly Row[] = [
  {
    name: 'browser-get',
    about: 'one get behind a guard',
    measure: inBrowser(
      reading(
        'getItem',
        (at) => ({ ...aSmallOwner(at), n: 0 }),
        (row, at) => isRowOf(row, ownerOf(SMALL, at)),
      ),
    ),
    baseline: 'route-get',
  },
  {
    name: 'browser-list',
    about: '100 rows behind a guard',
    measure: inBrowser(list),
    baseline: 'route-list',
  },
  {
    name: 'browser-update',
    about: 'one update behind a guard',
    measure: inBrowser(
      reading(
        'setPrice',
        (at) => ({ owner: ownerOf(ROOM, 0), n: at % ROOM.rows, price: at }),
        (price, at) => price === at,
      ),
    ),
    baseline: 'route-get',
  },
];
