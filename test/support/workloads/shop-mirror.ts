/** Runs the example that mirrors the shop into PostgreSQL as a process, and compares its tables with the shop's rows. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { killAtExit } from '../processes.ts';
import type { Postgres } from '../servers/postgres.ts';

const PROGRAM = path.resolve(import.meta.dirname, '../../../examples/shop/mirror/mirror.ts');

const COLUMNS = {
  customer: ['customer_id', 'name'],
  wallet: ['customer_id', 'balance'],
  order: ['customer_id', 'number', 'lines', 'total', 'placed_at'],
} as const;

/** The database user of the mirror. It has no grant except the one for its stream. */
export const MIRROR_USER = {
  name: 'mirror',
  password: 'mirror-password',
  grants: { execute: ['tonearm.stream.mirror'] },
};

type Row = Readonly<Record<string, unknown>>;

export class ShopMirror implements AsyncDisposable {
  readonly #postgres: Postgres;
  #child: ChildProcess | undefined;
  #errors = '';

  constructor(postgres: Postgres) {
    this.#postgres = postgres;
  }

  start(addresses: string): void {
    const login = { SHOP_USER: MIRROR_USER.name, SHOP_PASSWORD: MIRROR_USER.password };
    const child = spawn(process.execPath, ['--conditions=source', PROGRAM, addresses], {
      env: { ...this.#postgres.environment, ...login },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    child.stderr.on('data', (chunk: Buffer) => {
      this.#errors += chunk.toString();
    });
    killAtExit(child);
    this.#child = child;
  }

  /** The mirror exits by itself only after an error, such as a gap in the event numbers. */
  requireRunning(): void {
    if (this.#child?.exitCode !== null) throw new Error(`The mirror has exited: ${this.#errors}`);
  }

  /** Checks that each table has exactly the rows that `rowsOf` returns for the space of the same name. */
  async requireEqual(rowsOf: (space: string) => Promise<readonly Row[]>): Promise<void> {
    this.requireRunning();
    for (const [space, columns] of Object.entries(COLUMNS)) {
      const byKey = (rows: readonly Row[]): Map<string, unknown[]> =>
        new Map(
          rows.map((row) => [
            JSON.stringify([row['customer_id'], row['number']]),
            columns.map((column) => row[column]),
          ]),
        );
      const mirrored = await this.#postgres.rows(`select ${columns.join()} from "${space}"`);
      const stored = await rowsOf(space);
      assert.ok(stored.length > 0, `The space ${space} is empty.`);
      assert.equal(mirrored.length, stored.length, `The table ${space} has other rows.`);
      assert.deepEqual(byKey(mirrored), byKey(stored));
    }
  }

  /** Returns the position of the last applied event of each bucket. It changes with every new event. */
  positions(): Promise<readonly Row[]> {
    return this.#postgres.rows('select * from applied order by bucket');
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child === undefined || (child.exitCode ?? child.signalCode) !== null) return;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
