/** Runs a program that writes through a connector's pool, and checks what it reports. */
import assert from 'node:assert/strict';
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { readRows, spaceIdOf } from '../../soak/row-checker.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { endWithTheTest } from '../../support/processes.ts';
import { waitUntil } from '../../support/wait-until.ts';
import type { Connector } from './install.ts';

const PATIENCE_MS = 60_000;
/** The IPROTO error numbers for a write to an instance that is not the leader, and for an unknown outcome. */
const REFUSALS = [7, 78];

/**
 * One line of output from the program that runs a connector's pool. Each line reports an event, such as a request that
 * an instance served (identified by UUID) or a `box.status` event from an instance (identified by port).
 */
interface Line {
  readonly reads?: string;
  readonly writes?: string;
  readonly acknowledged?: string;
  readonly refused?: number;
  readonly failed?: string;
  readonly 'told pool'?: string;
  readonly 'told one'?: string;
  readonly readOnly?: boolean;
}

export class Pool implements AsyncDisposable {
  readonly lines: Line[] = [];
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  #said = '';

  constructor({ command, args }: Connector, ports: readonly number[]) {
    const stdio: ['pipe', 'pipe', 'pipe'] = ['pipe', 'pipe', 'pipe'];
    this.#child = spawn(command, [...args, ...ports.map(String)], { stdio });
    endWithTheTest(this.#child);
    this.#child.stderr.on('data', (text: Buffer) => {
      this.#said = `${this.#said}${text.toString()}`.slice(-2000);
    });
    createInterface(this.#child.stdout).on('line', (line) =>
      this.lines.push(JSON.parse(line) as Line),
    );
  }

  of<K extends keyof Line>(name: K, from = 0): readonly NonNullable<Line[K]>[] {
    return this.lines.slice(from).flatMap((line) => line[name] ?? []);
  }

  /** Waits until `instance` acknowledges the pool's writes. */
  async writesOn(instance: LocalInstance): Promise<void> {
    const { uuid } = await instance.status();
    const from = this.lines.length;
    await waitUntil(
      `the pool writes on ${instance.name}`,
      () => {
        if (this.#child.exitCode !== null) throw new Error(`the pool has ended: ${this.#said}`);
        const at = this.lines.findIndex(({ writes }, index) => index > from && writes === uuid);
        return at >= 0 && this.of('acknowledged', at).length > 10;
      },
      PATIENCE_MS,
    );
  }

  /**
   * Returns the latest `is_ro` value that a watcher received from each instance, by port. `told pool` selects the
   * watcher on the pool, and `told one` the watchers on single connections.
   */
  readOnly(what: 'told pool' | 'told one'): ReadonlyMap<number, boolean> {
    const newest = new Map<number, boolean>();
    for (const line of this.lines) {
      const port = line[what];
      if (port !== undefined && line.readOnly !== undefined)
        newest.set(Number(port), line.readOnly);
    }
    return newest;
  }

  async end(): Promise<void> {
    const ended = once(this.#child, 'exit');
    this.#child.stdin.end();
    assert.deepEqual(await ended, [0, null], this.#said);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }
}

/** Asserts that only leader changes rejected writes, and that every acknowledged row is stored. */
export async function assertNothingLost(set: ReplicaSet, pool: Pool): Promise<void> {
  assert.deepEqual(
    pool.of('refused').filter((number) => !REFUSALS.includes(number)),
    [],
  );
  const client = await set.connect(await set.settled());
  const { rows } = await readRows(client, await spaceIdOf(client));
  client.close();
  const lost = pool.of('acknowledged').filter((id) => !rows.has(id));
  assert.deepEqual(lost, []);
}

/** Waits until every watcher of `box.status` knows the leader, including those whose connections were cut. */
export async function isTold(pool: Pool, set: ReplicaSet): Promise<void> {
  const leader = await set.leader();
  const wanted = new Map(set.instances.map((each) => [each.port, each !== leader]));
  for (const what of ['told pool', 'told one'] as const) {
    await waitUntil(`watchers know the leader (${what})`, () => {
      const known = pool.readOnly(what);
      return [...wanted].every(([port, isReadOnly]) => known.get(port) === isReadOnly);
    });
  }
}
