/**
 * The shop's calls on Redis through ioredis, with automatic pipelining. A wallet is a counter, and a
 * customer's orders are a list of JSON strings. A checkout runs `shop-redis.lua`, and then waits for the replica.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { installFromNpm } from '../../integration/connectors/install.ts';
import {
  type Account,
  BALANCE,
  type Item,
  ORDERS_PER_READ,
  type Order,
  PRICES,
  type ShopStore,
} from './shop-store.ts';

const IOREDIS_VERSION = '6.2.0';
/** The first checkouts also wait for the replica to start. */
const REPLICA_PATIENCE_MS = 60_000;
const ACCOUNT_SCRIPT = `return { redis.call('get', KEYS[1]), redis.call('llen', KEYS[2]) }`;

type Argument = string | number;

/** The part of ioredis that the suite uses. It is no dependency of the project, so its own types are not available. */
export interface RedisConnection {
  script(subcommand: 'load', source: string): Promise<string>;
  evalsha(digest: string, keyCount: number, ...args: Argument[]): Promise<string | null>;
  eval(source: string, keyCount: number, ...args: Argument[]): Promise<unknown>;
  wait(replicas: number, timeoutMs: number): Promise<number>;
  lrange(key: string, first: number, last: number): Promise<string[]>;
  hset(key: string, fields: Readonly<Record<string, Argument>>): Promise<number>;
  set(key: string, value: Argument): Promise<unknown>;
  zadd(key: string, score: number, member: Argument): Promise<number>;
  zrevrank(key: string, member: Argument): Promise<number | null>;
  zincrby(key: string, increment: number, member: string): Promise<string>;
  disconnect(): void;
}

interface IoRedis {
  readonly Redis: new (options: object) => RedisConnection;
}

export function connectRedis(port: number): RedisConnection {
  const folder = installFromNpm('ioredis', IOREDIS_VERSION);
  const { Redis } = createRequire(path.join(folder, 'package.json'))('ioredis') as IoRedis;
  const options = {
    host: '127.0.0.1',
    port,
    enableAutoPipelining: true,
    // After reconnecting, ioredis would send checkouts again, and WAIT would not cover those of the old connection.
    retryStrategy: () => null,
  };
  return new Redis(options);
}

export class RedisStore implements ShopStore<string, string>, Disposable {
  /** The same calls with their results as objects, as the other Node clients return them. */
  readonly parsed: ShopStore = {
    checkout: async (customer, items) =>
      JSON.parse((await this.checkout(customer, items)) ?? 'null') as Order | null,
    lastOrders: async (customer) => JSON.parse(await this.lastOrders(customer)) as Order[],
  };
  /** The connection for everything but checkouts. */
  readonly #redis: RedisConnection;
  readonly #connections: readonly RedisConnection[];
  readonly #checkoutDigest: string;
  #turns = 0;
  /** What the checkouts of this turn of the event loop share. */
  #turn: { readonly connection: RedisConnection; readonly wait: Promise<void> } | undefined;

  private constructor(connections: readonly RedisConnection[], checkoutDigest: string) {
    this.#redis = connections[0]!;
    this.#connections = connections;
    this.#checkoutDigest = checkoutDigest;
  }

  static async connect(port: number, count: number): Promise<RedisStore> {
    const connections = Array.from({ length: count }, () => connectRedis(port));
    const source = readFileSync(path.join(import.meta.dirname, 'shop-redis.lua'), 'utf8');
    return new RedisStore(connections, await connections[0]!.script('load', source));
  }

  async checkout(customer: string, items: readonly Item[]): Promise<string | null> {
    const keys = ['prices', `wallet:${customer}`, `orders:${customer}`, 'placed_at'];
    const args: Argument[] = [...keys, customer, Date.now()];
    for (const { sku, quantity } of items) args.push(sku, quantity);
    // WAIT blocks its connection and covers all earlier writes on it, so the checkouts of one turn of the event loop share
    // one. It is scheduled before the script, so that it still joins the pipeline that ioredis sends after this turn.
    const { connection, wait } = this.#turn ?? this.#beginTurn();
    const [, order] = await Promise.all([
      wait,
      connection.evalsha(this.#checkoutDigest, keys.length, ...args),
    ]);
    return order;
  }

  async lastOrders(customer: string): Promise<string> {
    const orders = await this.#redis.lrange(`orders:${customer}`, 0, ORDERS_PER_READ - 1);
    return `[${orders.join(',')}]`;
  }

  async addPrices(): Promise<void> {
    await this.#redis.hset('prices', Object.fromEntries(PRICES));
  }

  async register(customer: string): Promise<void> {
    await this.#redis.set(`wallet:${customer}`, BALANCE);
  }

  async account(customer: string): Promise<Account> {
    const keys = [`wallet:${customer}`, `orders:${customer}`];
    const reply = await this.#redis.eval(ACCOUNT_SCRIPT, keys.length, ...keys);
    const [balance, orders] = reply as [string, number];
    return { customer_id: customer, balance: Number(balance), orders };
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections) connection.disconnect();
  }

  #beginTurn(): { readonly connection: RedisConnection; readonly wait: Promise<void> } {
    const connection = this.#connections[this.#turns++ % this.#connections.length]!;
    this.#turn = { connection, wait: this.#waitForReplica(connection) };
    return this.#turn;
  }

  async #waitForReplica(connection: RedisConnection): Promise<void> {
    await nextTurn();
    this.#turn = undefined;
    const replicas = await connection.wait(1, REPLICA_PATIENCE_MS);
    if (replicas < 1) throw new Error('The Redis replica has not acknowledged a checkout.');
  }
}
