/** Mirrors the shop into PostgreSQL. It runs `psql`, which finds the database through PGHOST, PGDATABASE and the like. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect } from '@tonearm/runtime/client';

function sql(input: string): void {
  execFileSync('psql', ['--no-psqlrc', '--quiet', '--set=ON_ERROR_STOP=1'], { input });
}

sql(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'));

const [, , addresses = '127.0.0.1:3301'] = process.argv;
const { SHOP_USER: user, SHOP_PASSWORD: password } = process.env;
await using client = await connect({ addresses, user, password, timeoutMs: 60_000 });

// A batch is acknowledged only after PostgreSQL has committed it, so this program may be killed at any time.
await client.stream('mirror').consume(
  (events) => {
    const json = JSON.stringify(events, (_key, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    );
    // Hexadecimal text needs no quoting, whatever the rows contain.
    const hex = Buffer.from(json).toString('hex');
    sql(`call apply_events(convert_from(decode('${hex}', 'hex'), 'UTF8')::jsonb);`);
  },
  { leaseMs: 10_000 },
);
