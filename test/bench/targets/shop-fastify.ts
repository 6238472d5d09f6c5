/**
 * The shop's routes on Fastify: `node shop-fastify.ts PORT postgresql SOCKET_FOLDER CONNECTIONS`, or `PORT redis REDIS_PORT CONNECTIONS`.
 * PostgreSQL has them twice, under `/transaction` and under `/function`. Unlike a mutation, no checkout stores a receipt.
 */
import Fastify from 'fastify';
import { connectPostgres } from './shop-postgres.ts';
import { RedisStore } from './shop-redis.ts';
import { type Item, PRICES, type ShopStore } from './shop-store.ts';

interface Read {
  readonly Params: { readonly id: string };
}

interface Checkout extends Read {
  readonly Body: { readonly items: readonly Item[] };
}

/** With this type, Fastify serializes an object, and sends a string as it is. */
const JSON_TYPE = 'application/json; charset=utf-8';

const item = {
  type: 'object',
  required: ['sku', 'quantity'],
  additionalProperties: false,
  properties: {
    sku: { enum: [...PRICES.keys()] },
    quantity: { type: 'integer', minimum: 1, maximum: 1000 },
  },
};
const basket = {
  type: 'object',
  required: ['items'],
  additionalProperties: false,
  properties: { items: { type: 'array', minItems: 1, items: item } },
};

const [port, database, address = '', count] = process.argv.slice(2);
const connections = Number(count);
const app = Fastify();

function addRoutes(prefix: string, store: ShopStore<unknown, unknown>): void {
  const route = `${prefix}/customers/:id/orders`;
  app.post<Checkout>(route, { schema: { body: basket } }, async ({ params, body }, reply) => {
    const order = await store.checkout(params.id, body.items);
    if (order === null) return reply.code(409).send({ code: 'INSUFFICIENT_FUNDS' });
    return reply.code(201).type(JSON_TYPE).send(order);
  });
  app.get<Read>(route, async ({ params }, reply) => {
    const orders = await store.lastOrders(params.id);
    return reply.type(JSON_TYPE).send(orders);
  });
}

if (database === 'redis') addRoutes('', await RedisStore.connect(Number(address), connections));
else {
  const { transaction, storedFunction } = connectPostgres(address, connections);
  addRoutes('/transaction', transaction);
  addRoutes('/function', storedFunction);
}
await app.listen({ host: '127.0.0.1', port: Number(port) });
