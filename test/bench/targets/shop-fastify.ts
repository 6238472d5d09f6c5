/**
 * The shop's checkout on Fastify and PostgreSQL: `node shop-fastify.ts PORT`, with the database in PGHOST and the like.
 * The route under `/transaction` runs two prepared statements in a transaction, and that under `/function` calls the
 * stored function of `shop.sql`. Unlike a mutation, neither stores a receipt.
 */
import Fastify from 'fastify';
import pg from 'pg';

interface Checkout {
  readonly Params: { readonly id: string };
  readonly Body: { readonly items: readonly { readonly sku: string; readonly quantity: number }[] };
}

type Values = [customer: string, lines: string, total: number, placedAt: number];
type Placed = { readonly number: number | null };

const PRICES = new Map([['tea', 450]]);
const DEBIT = 'update wallet set balance = balance - $2 where customer_id = $1 and balance >= $2';
const INSERT = `insert into "order"
  select $1::text, coalesce(max(number), 0) + 1, $2::jsonb, $3::integer, $4::bigint from "order" where customer_id = $1
  returning number`;
const CALL = 'select checkout($1, $2, $3, $4) as number';

// Idle connections stay open, so that they keep their prepared statements between rounds.
const pool = new pg.Pool({ max: 16, idleTimeoutMillis: 0 });

async function inTransaction(values: Values): Promise<number | null> {
  const [customer, , total] = values;
  const client = await pool.connect();
  try {
    await client.query('begin');
    // The update locks the wallet, so the next statement sees the customer's latest order.
    const debit = await client.query({ name: 'debit', text: DEBIT, values: [customer, total] });
    const placed =
      debit.rowCount === 1
        ? await client.query<Placed>({ name: 'insert', text: INSERT, values })
        : undefined;
    await client.query('commit');
    client.release();
    return placed?.rows[0]?.number ?? null;
  } catch (error) {
    // Closing the connection rolls the transaction back.
    client.release(true);
    throw error;
  }
}

async function inFunction(values: Values): Promise<number | null> {
  const { rows } = await pool.query<Placed>({ name: 'call', text: CALL, values });
  return rows[0]?.number ?? null;
}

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

const app = Fastify();
for (const [prefix, place] of Object.entries({
  transaction: inTransaction,
  function: inFunction,
})) {
  const route = `/${prefix}/customers/:id/orders`;
  app.post<Checkout>(route, { schema: { body: basket } }, async ({ params, body }, reply) => {
    const lines = body.items.map(({ sku, quantity }) => ({
      sku,
      quantity,
      price: PRICES.get(sku) ?? 0,
    }));
    const total = lines.reduce((sum, line) => sum + line.quantity * line.price, 0);
    const now = Date.now();
    const number = await place([params.id, JSON.stringify(lines), total, now]);
    if (number === null) return reply.code(409).send({ code: 'INSUFFICIENT_FUNDS' });
    return reply.code(201).send({ customer_id: params.id, number, lines, total, placed_at: now });
  });
}
await app.listen({ host: '127.0.0.1', port: Number(process.argv[2]) });
