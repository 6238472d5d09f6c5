/** Runs Debian's PostgreSQL with its data in a temporary folder. It listens only on a socket in that folder. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { installWithApt } from '../debian-packages.ts';
import { killAtExit } from '../processes.ts';
import { despite, waitUntil } from '../wait-until.ts';

export interface Postgres extends AsyncDisposable {
  /** The environment in which `psql` is on the PATH and connects to this server. */
  readonly environment: NodeJS.ProcessEnv;
  readonly pid: number;
  execute(statements: string): Promise<void>;
  /** Runs a query, and returns its rows as objects. */
  rows(query: string): Promise<readonly Record<string, unknown>[]>;
}

export interface PostgresOptions {
  /** Server settings, as `name=value`. */
  readonly settings?: readonly string[];
  /** More environment variables for the server. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
  /** Makes the server a streaming replica of this one. */
  readonly leader?: Postgres;
}

const run = promisify(execFile);
const STARTING =
  /No such file or directory|Connection refused|the database system is (starting up|not yet)/;

/** Returns the folder of PostgreSQL's programs, if it is installed. */
export function findPostgres(): string | undefined {
  const initdb = globSync('/usr/lib/postgresql/*/bin/initdb').toSorted().at(-1);
  return initdb && path.dirname(initdb);
}

/** Returns whether PostgreSQL is available, after trying to install Debian's package. In CI, it throws if not. */
export function hasPostgres(): boolean {
  if (findPostgres() === undefined) installWithApt('--no-install-recommends', 'postgresql');
  if (findPostgres() !== undefined) return true;
  if (process.env['CI'] === 'true') throw new Error('CI needs PostgreSQL.');
  return false;
}

export async function startPostgres({
  settings = [],
  variables,
  leader,
}: PostgresOptions = {}): Promise<Postgres> {
  const programs = findPostgres() ?? '';
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-postgres-'));
  const owner = serverAccount();
  if (owner !== undefined) chownSync(folder, owner.uid, owner.gid);
  const environment = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('PG'))),
    PATH: `${programs}${path.delimiter}${process.env['PATH'] ?? ''}`,
    PGHOST: folder,
    PGUSER: 'postgres',
    PGDATABASE: 'postgres',
    PGCLIENTENCODING: 'UTF8',
    LC_ALL: 'C',
  };
  const options = { ...owner, cwd: folder, env: environment };
  const data = ['-D', path.join(folder, 'data')];
  const initial = ['--username=postgres', '--auth=trust', '--encoding=UTF8', '--no-locale'];
  if (leader === undefined) await run('initdb', [...data, ...initial, '--no-sync'], options);
  else {
    const source = ['--host', leader.environment['PGHOST'] ?? '', '--write-recovery-conf'];
    await run('pg_basebackup', [...data, ...source, '--checkpoint=fast', '--no-sync'], options);
  }
  const all = ['listen_addresses=', 'fsync=off', ...settings];
  const flags = [...data, '-k', folder, ...all.flatMap((setting) => ['-c', setting])];
  const server = spawn('postgres', flags, {
    ...options,
    env: { ...environment, ...variables },
    stdio: 'ignore',
  });
  killAtExit(server);
  const exited = once(server, 'exit');
  const postgres: Postgres = {
    environment,
    pid: server.pid ?? 0,
    async execute(statements) {
      await run('psql', ['-Xqc', statements], { env: environment });
    },
    async rows(query) {
      const command = `select coalesce(json_agg(found), '[]') from (${query}) found`;
      const limits = { env: environment, maxBuffer: 256 * 1024 * 1024 };
      const { stdout } = await run('psql', ['-XAtc', command], limits);
      return JSON.parse(stdout) as Record<string, unknown>[];
    },
    async [Symbol.asyncDispose]() {
      server.kill('SIGINT');
      await exited;
      rmSync(folder, { recursive: true, force: true });
    },
  };
  try {
    await waitUntil(
      'PostgreSQL accepts queries',
      despite([STARTING], () => postgres.rows('select 1')),
    );
  } catch (error) {
    await postgres[Symbol.asyncDispose]();
    throw error;
  }
  return postgres;
}

/** PostgreSQL refuses to run as root, so root runs it under the account that Debian's package creates for it. */
function serverAccount(): { readonly uid: number; readonly gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']).toString());
  return { uid: idOf('-u'), gid: idOf('-g') };
}
