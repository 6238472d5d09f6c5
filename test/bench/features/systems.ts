/** Starts each system when a row first needs it, and keeps it until the session ends. */
import assert from 'node:assert/strict';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import { EXAMPLE } from '../../support/clusters/operated-cluster.ts';
import { TonearmUp } from '../../support/clusters/tonearm-up.ts';
import { type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';
import type { Session } from '../session.ts';
import { Redis } from '../targets/redis.ts';
import { connectRedis, type RedisConnection } from '../targets/shop-redis.ts';
import { Tarantool } from '../targets/tarantool.ts';
import { Bed, type Server } from './bed.ts';
import { connectorOf } from './connector.ts';
import { ACCOUNTS, accountOf, allItems, allScores, itemsOf, SMALL, times } from './data.ts';
import type { Survey } from './effect.ts';
import type { Caller } from './operations.ts';

export interface Plan {
  /** The number of rounds that count, and the length of each. */
  readonly rounds: number;
  readonly seconds: number;
  /** The most rounds that a row may spend on warming up. */
  readonly warmUpRounds: number;
  /** The number of rows that are imported, exported or expired. */
  readonly rows: number;
  /** How long an instance rests before its memory is read. */
  readonly restSeconds: number;
  /** The size of the shop. */
  readonly customers: number;
}

export interface LuaServer extends Server {
  readonly call: Caller;
}

export interface RedisServer extends Server {
  readonly connection: RedisConnection;
}

const POSTGRES_SETTINGS = [
  ...['shared_buffers=256MB', 'max_wal_size=4GB'],
  // Tonearm does not sync its WAL here, and has no background work that a vacuum would correspond to.
  ...['full_page_writes=off', 'autovacuum=off'],
];
const LOAD_ROWS = 2000;

export class Systems {
  readonly session: Session;
  plan: Plan;
  /** The number of the next operation. It starts above every value in the loaded rows. */
  next = 1_000_000;
  #bed: Promise<Bed> | undefined;
  #tarantool: Promise<LuaServer> | undefined;
  #redis: Promise<RedisServer> | undefined;
  #postgres: Promise<Postgres> | undefined;
  #example: Promise<TonearmUp> | undefined;

  constructor(session: Session, plan: Plan) {
    this.session = session;
    this.plan = plan;
  }

  bed(): Promise<Bed> {
    return (this.#bed ??= Bed.start(this.session.resources));
  }

  tarantool(): Promise<LuaServer> {
    return (this.#tarantool ??= startTarantool(this.session));
  }

  /** A Redis with a sorted set for each leaderboard, in which a member is named by its points. */
  redis(): Promise<RedisServer> {
    return (this.#redis ??= startRedis(this.session));
  }

  postgres(): Promise<Postgres> {
    return (this.#postgres ??= startPostgres({ settings: POSTGRES_SETTINGS }).then((server) =>
      this.session.resources.use(server),
    ));
  }

  /** The employees example under `tonearm up`, which is what `npm start` runs. */
  example(): Promise<TonearmUp> {
    return (this.#example ??= startExample(this.session));
  }
}

async function startExample({ resources }: Session): Promise<TonearmUp> {
  const up = resources.use(new TonearmUp());
  up.start('-f', `${EXAMPLE}/cluster.yaml`);
  await up.address('employees-router');
  return up;
}

async function startRedis(session: Session): Promise<RedisServer> {
  const [port = 0] = await freePorts(1);
  const server = new Redis({ name: 'Redis', port, folder: session.newFolder(), appendFile: 'no' });
  assert.ok(await session.open(server), 'Redis has not started.');
  const connection = connectRedis(port);
  session.resources.defer(() => connection.disconnect());
  await Promise.all(allScores().map(({ owner, points }) => connection.zadd(owner, points, points)));
  return {
    pids: { storage: [server.pid] },
    connection,
    survey: () => Promise.reject(new Error('No row surveys the writes to Redis.')),
  };
}

async function startTarantool(session: Session): Promise<LuaServer> {
  const [port = 0] = await freePorts(1);
  const server = new Tarantool({
    ...{ name: 'Tarantool', port, folder: session.newFolder(), script: 'features.lua' },
    ...{ primaryIndex: 'TREE', logMode: 'write', rowsMax: 0 },
  });
  session.resources.defer(() => server.kill());
  await server.start();
  const connect = async (): Promise<IprotoClient> => {
    await server.prepare();
    return IprotoClient.connect(port, { user: 'guest', password: '' });
  };
  const client = await waitUntil('Tarantool responds', despite([/no greeting/], connect));
  session.resources.defer(() => client.close());
  const connector = connectorOf(client);
  const loaded = {
    account: times(ACCOUNTS, (at) => accountOf(at, 0)),
    item: allItems(),
    archive: itemsOf(SMALL),
  };
  for (const [space, rows] of Object.entries(loaded)) {
    for (let from = 0; from < rows.length; from += LOAD_ROWS)
      await connector('load', space, rows.slice(from, from + LOAD_ROWS));
  }
  return {
    pids: { storage: [server.pid] },
    call: (name, input) => connector(name, input ?? null),
    survey: async ({ space, field }) => (await connector('survey', space, field)) as Survey,
  };
}
