/**
 * Implements the clients of the bank workload. Each client has its own router, and either makes payments, writes notes
 * (rows that hold an increasing number) or reads. The clients validate every response, to detect two faults: two
 * replica sets both count the rows of one bucket, or a replica set serves a bucket that it no longer owns.
 */

import type { Clock } from '../../runtime/src/foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../../runtime/src/foundation/errors.ts';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ACCOUNTS, type Payment, type Total, totalOfBuckets } from './bank.ts';

/**
 * A client's router. `call` runs a function of the bank role on the replica set that owns the given bucket, and rejects
 * with the error that the cluster returns.
 */
export interface BankRouter {
  call(
    mode: 'read' | 'write',
    fn: string,
    args: readonly [bucket: number, ...more: unknown[]],
  ): Promise<unknown>;
  /** Returns the number of accounts and the sum of their money, for each replica set. */
  totals(): Promise<readonly Total[]>;
}

export interface BankClientsOptions {
  readonly clock: Clock;
  readonly routerOf: (client: string) => BankRouter;
  readonly bucketCount: number;
  readonly violate: (message: string) => void;
  readonly count: (what: string) => void;
}

/** Tracks the possible values of one note, a row to which a single client writes increasing numbers. */
export interface Note {
  readonly bucket: number;
  /** `least` and `most` are the lowest and the highest value that a read of the note may return now. */
  least: number;
  most: number;
}

export const BANK_TIMEOUT_MS = 3000;
/** These errors guarantee that the call had no effect. */
const NOTHING_DONE: ReadonlySet<ErrorCode> = new Set(['NO_LEADER', 'BUCKET_MOVING', 'OVERLOADED']);

type Outcome = { readonly value: unknown } | 'nothing' | 'unknown';

export class BankClients {
  readonly notes = new Map<string, Note>();
  readonly #options: BankClientsOptions;
  #answers = 0;

  constructor(options: BankClientsOptions) {
    this.#options = options;
  }

  /** The number of calls that have succeeded so far. */
  get answers(): number {
    return this.#answers;
  }

  /** Creates the accounts of every bucket. It must run before any faults. */
  async open(attempts = 1): Promise<void> {
    const router = this.#options.routerOf('opener');
    for (let bucket = 1; bucket <= this.#options.bucketCount; bucket++) {
      let opened: Outcome = 'nothing';
      for (let attempt = 0; attempt < attempts && typeof opened === 'string'; attempt++)
        opened = await this.#ask(router, 'write', 'open', [bucket]);
      if (typeof opened === 'string') this.#options.violate(`bucket ${bucket} was not opened`);
    }
  }

  /** Audits every bucket and the overall total. It must run after the faults have ended. */
  async auditAll(): Promise<void> {
    const router = this.#options.routerOf('auditor of all');
    for (let bucket = 1; bucket <= this.#options.bucketCount; bucket++) {
      if (!(await this.#audit(router, bucket, 0)))
        this.#options.violate(`bucket ${bucket} cannot be audited`);
    }
    await this.#addUp(router);
  }

  async run(
    {
      kind,
      name,
      signal,
    }: { readonly kind: string; readonly name: string; readonly signal: AbortSignal },
    random: SeededRandom,
  ): Promise<void> {
    const router = this.#options.routerOf(name);
    while (!signal.aborted) {
      await this.#options.clock.sleep(random.fraction() * 80);
      const bucket = 1 + random.integer(this.#options.bucketCount);
      if (kind === 'payers') await this.#pay(router, bucket, random);
      else if (kind === 'writers')
        await this.#write(router, `${name}/${random.integer(8)}`, bucket);
      else if (kind === 'auditors')
        await this.#audit(router, bucket, random.fraction() * random.pick([5, 200, 1000]));
      else await this.#addUp(router);
    }
  }

  async #pay(router: BankRouter, bucket: number, random: SeededRandom): Promise<void> {
    const from = random.integer(ACCOUNTS);
    const payment: Payment = {
      from,
      to: from + 1 + random.integer(ACCOUNTS - 1),
      money: random.integer(50),
      afterMs: random.chance(0.2) ? random.fraction() * 100 : 0,
    };
    if (random.chance(0.3)) await this.#ask(router, 'write', 'turn', [bucket, from]);
    else await this.#ask(router, 'write', 'pay', [bucket, payment]);
  }

  /**
   * Writes the next value of the note `id`, and checks it by reading it back. No other client writes this note.
   * `drawn` is a random bucket, which is used only if the note is new.
   */
  async #write(router: BankRouter, id: string, drawn: number): Promise<void> {
    const note = this.notes.get(id) ?? { bucket: drawn, least: 0, most: 0 };
    this.notes.set(id, note);
    const { bucket } = note;
    const value = note.most + 1;
    note.most = value;
    const written = await this.#ask(router, 'write', 'note', [bucket, id, value]);
    if (written === 'nothing') note.most = value - 1;
    else if (written !== 'unknown') note.least = value;
    const read = await this.#ask(router, 'read', 'read', [bucket, id]);
    if (typeof read === 'string') return;
    const found = read.value as number;
    if (found < note.least || found > note.most) {
      this.#options.violate(
        `note ${id} of bucket ${bucket} is ${found}, not ${note.least} to ${note.most}`,
      );
    }
    // A value that has been read once must never be rolled back.
    note.least = found;
  }

  /** Audits one bucket, and resolves with whether the call succeeded. */
  async #audit(router: BankRouter, bucket: number, pauseMs: number): Promise<boolean> {
    const audited = await this.#ask(router, 'read', 'audit', [bucket, pauseMs]);
    if (typeof audited === 'string') return false;
    for (const fault of audited.value as readonly string[]) {
      this.#options.violate(`an audit finds that ${fault}`);
    }
    return true;
  }

  async #addUp(router: BankRouter): Promise<void> {
    const found = await this.#outcome(router.totals());
    if (typeof found === 'string') return;
    const totals = found.value as readonly Total[];
    const accounts = totals.reduce((sum, total) => sum + total.accounts, 0);
    const money = totals.reduce((sum, total) => sum + total.money, 0);
    const wanted = totalOfBuckets(this.#options.bucketCount);
    if (accounts === wanted.accounts && money === wanted.money) return;
    this.#options.violate(
      `all replica sets together have ${accounts} accounts with ${money}, not ${wanted.accounts} with ${wanted.money}`,
    );
  }

  #ask(
    router: BankRouter,
    mode: 'read' | 'write',
    fn: string,
    args: readonly [bucket: number, ...more: unknown[]],
  ): Promise<Outcome> {
    return this.#outcome(router.call(mode, fn, args));
  }

  async #outcome(asked: Promise<unknown>): Promise<Outcome> {
    try {
      const value = await asked;
      this.#answers += 1;
      this.#options.count('done');
      return { value };
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#options.count(error.code);
      if (NOTHING_DONE.has(error.code)) return 'nothing';
      if (error.code === 'OUTCOME_UNKNOWN') return 'unknown';
      this.#options.violate(`a client was told ${error.code}: ${error.message}`);
      return 'unknown';
    }
  }
}
