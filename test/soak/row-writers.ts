/**
 * Runs the clients that write rows in each soak round, and checks their rows. Each round continues from the rows that
 * the previous round left.
 */
import { isDeepStrictEqual } from 'node:util';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import type { IprotoClient } from '../support/clients/iproto-client.ts';
import type { LocalInstance } from '../support/clusters/local-instance.ts';
import type { ReplicaSet } from '../support/clusters/replica-set.ts';
import { despite, waitUntil } from '../support/wait-until.ts';
import { readRows, spaceIdOf } from './row-checker.ts';
import { type Pace, RowLoad, Versions } from './row-load.ts';
import { type Tuple, WriteLedger } from './write-ledger.ts';

const LEASE_EXPIRED = /error 7: .* it does not lead now/;
const LEASE_PATIENCE_MS = 15_000;

export interface Verdict {
  readonly violations: readonly string[];
  readonly told: string;
}

export type Rows = ReadonlyMap<string, Tuple>;

const WRITERS = 2;

/** The connections and loads of one round. */
export class Loads {
  readonly #clients: readonly IprotoClient[];
  readonly #loads: readonly RowLoad[];

  constructor(clients: readonly IprotoClient[], loads: readonly RowLoad[]) {
    this.#clients = clients;
    this.#loads = loads;
  }

  get acknowledgements(): number {
    return this.#loads.reduce((sum, load) => sum + load.acknowledgements, 0);
  }

  get surprises(): readonly string[] {
    return this.#loads.flatMap(({ surprises }) => surprises.slice(0, 3));
  }

  get refusals(): readonly string[] {
    return this.#loads.flatMap(({ refusal }) => refusal ?? []);
  }

  /** Whether every request has been answered, or its connection has closed. */
  get isQuiet(): boolean {
    return this.#clients.every((client) => !client.isOpen || client.outstanding === 0);
  }

  /** Stops sending, waits for the outstanding responses, and closes the connections. */
  async finish(): Promise<void> {
    for (const load of this.#loads) load.stop();
    try {
      await waitUntil('every request has a response', () => this.isQuiet);
    } finally {
      for (const client of this.#clients) client.close();
    }
  }

  /** Resolves when all connections have closed. */
  async ended(): Promise<void> {
    for (const client of this.#clients) await client.ended;
  }
}

export class RowWriters {
  readonly #set: ReplicaSet;
  readonly #random: SeededRandom;
  readonly #ledgers = Array.from({ length: WRITERS }, () => new WriteLedger());
  readonly #versions = Array.from({ length: WRITERS }, () => new Versions());

  constructor(set: ReplicaSet, random: SeededRandom) {
    this.#set = set;
    this.#random = random;
  }

  async load(instance: LocalInstance, pace: Pace = 'full'): Promise<Loads> {
    const clients: IprotoClient[] = [];
    const loads: RowLoad[] = [];
    for (const [writer, ledger] of this.#ledgers.entries()) {
      const client = await this.#set.connect(instance);
      const space = await spaceIdOf(client);
      const versions = this.#versions[writer]!;
      clients.push(client);
      loads.push(
        new RowLoad({ client, ledger, random: this.#random, space, writer, versions, pace }),
      );
    }
    return new Loads(clients, loads);
  }

  /**
   * Reads the rows of an instance, and checks that all its indexes agree. A leader whose short lease has expired on a
   * slow machine rejects reads and asks the client to repeat them. That one error is repeated, for a limited time.
   */
  read(instance: LocalInstance): Promise<{ rows: Rows; violations: readonly string[] }> {
    const probe = despite([LEASE_EXPIRED], () => this.#readOnce(instance));
    return waitUntil(`${instance.name} serves reads`, probe, LEASE_PATIENCE_MS, 100);
  }

  async #readOnce(instance: LocalInstance): Promise<{ rows: Rows; violations: readonly string[] }> {
    const client = await this.#set.connect(instance);
    try {
      const { rows, violations } = await readRows(client, await spaceIdOf(client));
      return { rows, violations: violations.map((one) => `${instance.name}: ${one}`) };
    } finally {
      client.close();
    }
  }

  /** Checks that all instances have the leader's rows, and that those match what was written. */
  async check(): Promise<Verdict> {
    const leader = await this.#set.settled();
    const { rows, violations } = await this.read(leader);
    const all = [...violations];
    for (const other of this.#set.instances.filter((instance) => instance !== leader)) {
      const found = await this.read(other);
      all.push(...found.violations);
      if (!isDeepStrictEqual(found.rows, rows))
        all.push(`${other.name} has other rows than its leader ${leader.name}`);
    }
    const settled = this.settle(rows);
    return { violations: [...all, ...settled.violations], told: settled.told };
  }

  /** Lets the next check accept any prefix of the writes since the previous one. */
  forgetAcknowledgements(): void {
    for (const ledger of this.#ledgers) ledger.forgetAcknowledgements();
  }

  /** Checks the rows against what was sent and acknowledged, and makes them the starting point of the next round. */
  settle(rows: Rows): Verdict {
    const violations: string[] = [];
    const told: string[] = [];
    for (const [writer, ledger] of this.#ledgers.entries()) {
      const own = [...rows].filter(([, tuple]) => tuple[1] === writer);
      const { steps, acknowledged, sent, wrong } = ledger.settle(new Map(own));
      told.push(`${acknowledged} <= ${steps ?? '?'} <= ${sent}`);
      if (steps !== undefined) continue;
      violations.push(
        `no prefix of ${sent} steps from ${acknowledged} acknowledged ones on explains the rows ` +
          `of writer ${writer}: ${wrong.join('; ')}`,
      );
    }
    return { violations, told: `steps ${told.join(', ')}` };
  }
}
