/** Mirrors the shop into PostgreSQL. `pg` finds the database through PGHOST, PGDATABASE and the like. */
import { readFileSync } from 'node:fs';
import { connect } from '@tonearm/runtime/client';
import pg from 'pg';

// A pool replaces a connection that was lost while it was idle.
const postgres = new pg.Pool({ max: 1, allowExitOnIdle: true });
postgres.on('error', (error) => process.emitWarning(error));
await postgres.query(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'));

const [, , addresses = '127.0.0.1:3301'] = process.argv;
const { SHOP_USER: user, SHOP_PASSWORD: password } = process.env;
await using client = await connect({ addresses, user, password, timeoutMs: 60_000 });

// A batch is acknowledged only after PostgreSQL has committed it, so this program may be killed at any time.
await client.stream('mirror').consume(
  async (events) => {
    const json = JSON.stringify(events, (_key, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    );
    await postgres.query('call apply_events($1)', [json]);
  },
  { leaseMs: 10_000 },
);
