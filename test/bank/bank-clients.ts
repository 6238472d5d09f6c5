/**
 * Clients of the bank, each behind a router of its own: they pay, write notes, and read. What they were told is compared
 * with what may be: a bucket that was seen twice, or with the rows of an earlier owner, does not fit.
 */

import type { Clock } from '../../runtime/src/foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../../runtime/src/foundation/errors.ts';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ACCOUNTS, type Payment, type Total, totalOfBuckets } from './bank.ts';

/** Functions of the bank's role, wherever the bucket is. They reject with what the cluster says. */
export interface BankRouter {
  call(
    mode: 'read' | 'write',
    fn: string,
    args: readonly [bucket: number, ...more: unknown[]],
  ): Promise<unknown>;
  /** Of each replica set. */
  totals(): Promise<readonly Total[]>;
}

export interface BankClientsOptions {
  readonly clock: Clock;
  readonly routerOf: (client: string) => BankRouter;
  readonly bucketCount: number;
  readonly violate: (message: string) => void;
  readonly count: (what: string) => void;
}

/** What was acknowledged, or may have happened. */
export interface Note {
  readonly bucket: number;
  /** The least and the greatest value that may be read now. */
  least: number;
  most: number;
}

export const BANK_TIMEOUT_MS = 3000;
/** Nothing was done, or nobody knows: everything else is a surprise. */
const NOTHING_DONE: ReadonlySet<ErrorCode> = new Set(['NO_LEADER', 'BUCKET_MOVING']);

type Outcome = { readonly value: unknown } | 'nothing' | 'unknown';

export class BankClients {
  readonly notes = new Map<string, Note>();
  readonly #options: BankClientsOptions;
  #answers = 0;

  constructor(options: BankClientsOptions) {
    this.#options = options;
  }

  /** Grows with everything that was done for clients. */
  get answers(): number {
    return this.#answers;
  }

  /** Every bucket gets its accounts, while nothing is wrong. */
  async open(): Promise<void> {
    const router = this.#options.routerOf('opener');
    for (let bucket = 1; bucket <= this.#options.bucketCount; bucket++) {
      const opened = await this.#ask(router, 'write', 'open', [bucket]);
      if (typeof opened === 'string') this.#options.violate(`bucket ${bucket} was not opened`);
    }
  }

  /** All that there is, once nothing is wrong any more. */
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

  /** Only this client writes the note, one value after the other; then it reads what it has written. */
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
    // What was seen once stays.
    note.least = found;
  }

  /** Was there an answer? */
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
