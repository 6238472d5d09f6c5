/** The shop's calls on PostgreSQL through `pg`, as prepared statements on the tables of `shop.sql`. */
import pg from 'pg';
import { ORDERS_PER_READ, type Order, PRICES, type ShopStore } from './shop-store.ts';

export interface PostgresStores extends AsyncDisposable {
  /** Its checkout runs two statements in a transaction. */
  readonly transaction: ShopStore;
  /** Its checkout calls the stored function. */
  readonly storedFunction: ShopStore;
}

type Values = [customer: string, lines: string, total: number, placedAt: number];
type Placed = { readonly number: number | null };
/** Resolves with the number of the new order, or with null if the wallet has too little. */
type Place = (pool: pg.Pool, values: Values) => Promise<number | null>;

const DEBIT = 'update wallet set balance = balance - $2 where customer_id = $1 and balance >= $2';
const INSERT = `insert into "order"
  select $1::text, coalesce(max(number), 0) + 1, $2::jsonb, $3::integer, $4::bigint from "order" where customer_id = $1
  returning number`;
const CALL = 'select checkout($1, $2, $3, $4) as number';
/** Without the cast, `pg` would return a bigint as a string. */
const LAST = `select customer_id, number, lines, total, placed_at::float8 from "order"
  where customer_id = $1 order by number desc limit ${ORDERS_PER_READ}`;

export function poolOf(socketFolder: string, connections: number): pg.Pool {
  const server = { host: socketFolder, port: 5432, user: 'postgres', database: 'postgres' };
  // Idle connections stay open, so that they keep their prepared statements between rounds.
  const pool = new pg.Pool({ ...server, max: connections, idleTimeoutMillis: 0 });
  // Ctrl-C also stops the server, and the error of an idle connection would end this process before it has cleaned up.
  pool.on('error', () => undefined);
  return pool;
}

export function connectPostgres(socketFolder: string, connections: number): PostgresStores {
  const pool = poolOf(socketFolder, connections);
  return {
    transaction: storeOf(pool, inTransaction),
    storedFunction: storeOf(pool, inFunction),
    [Symbol.asyncDispose]: () => pool.end(),
  };
}

function storeOf(pool: pg.Pool, place: Place): ShopStore {
  return {
    async checkout(customer, items) {
      const lines = items.map(({ sku, quantity }) => ({
        sku,
        quantity,
        price: PRICES.get(sku) ?? 0,
      }));
      const total = lines.reduce((sum, line) => sum + line.quantity * line.price, 0);
      const now = Date.now();
      const number = await place(pool, [customer, JSON.stringify(lines), total, now]);
      if (number === null) return null;
      return { customer_id: customer, number, lines, total, placed_at: now };
    },
    async lastOrders(customer) {
      const { rows } = await pool.query<Order>({ name: 'last', text: LAST, values: [customer] });
      return rows;
    },
  };
}

async function inTransaction(pool: pg.Pool, values: Values): Promise<number | null> {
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

async function inFunction(pool: pg.Pool, values: Values): Promise<number | null> {
  const { rows } = await pool.query<Placed>({ name: 'call', text: CALL, values });
  return rows[0]?.number ?? null;
}
