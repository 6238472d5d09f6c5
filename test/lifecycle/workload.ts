/**
 * Writes and reads rows through the client. It records every write in a ledger, against which the checks later compare
 * the cluster's contents.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, ClusterError } from '@tonearm/runtime/client';
import type { SeededRandom } from '@tonearm/runtime/testing';
import { parse } from 'yaml';
import { Ballast } from './ballast.ts';
import { isExpected } from './expected-errors.ts';
import type { Storage } from './fixtures/accounts.ts';
import { ledgerSpaces, rowSpace } from './fixtures/spaces.ts';
import { type Contents, type Cut, Ledger, PRESENT } from './ledger.ts';
import { Mirror } from './mirror.ts';
import type { OperatedCluster } from './operated-cluster.ts';
import { CLIENT_TIMEOUT_MS, isoTime, messageOf, SHORT_TIMEOUT_MS } from './patience.ts';
import { Rates } from './rates.ts';
import { Sessions } from './sessions.ts';
import { Watcher } from './watcher.ts';

/** The prefix of the ledger keys of config sections. The key of a row starts with the name of its space instead. */
export const CONFIG_KEY = 'config/';
/** The name prefix of the config sections that the test writes and tracks in the ledger. */
export const NOTE_SECTION = 'note-';

/**
 * The name of the space that the application declares in code. Only the application's mutation functions write to it.
 */
export const ACCOUNTS = 'account';

/** The key range is small, so that writes often replace or delete an existing row. */
const IDS = 300;
const DELETE_CHANCE = 0.25;
const LOAD = { writers: 2, pauseMs: 100, longPauseMs: 300 };
/**
 * The number of writes to different keys that it takes to reach all replica sets. With three of them, the chance that one
 * gets none of the writes is about 2 in 10,000.
 */
export const PROBES = 24;
/** No row has this ID or a higher one. */
const UNUSED_ID = 1_000_000;

const WRITTEN = [...ledgerSpaces.map(({ name }) => name), ACCOUNTS];
const REPEATS = 30;
/** Idempotency keys expire, so a long run repeats only the latest ones. */
const KEYS_KEPT = 300;
const BURST = { rows: 3, accounts: 8 };
const RECENT_ROWS = 20;
/** A cluster that returns these errors is still `Ready`, because it serves reads. */
const ANSWERS: readonly string[] = ['READ_ONLY', 'DISK_FULL'];

interface Change {
  readonly before: number;
  /** The new value of the account, or undefined to close it. */
  readonly value: number | undefined;
  readonly isSlow: boolean;
}

export class Workload {
  ledger = new Ledger();
  mirror = new Mirror();
  /** The errors that the steps whose work is unfinished can cause. */
  caused: readonly RegExp[] = [];
  /** Further errors that writes may get, while a step causes them on purpose. */
  tolerated: readonly RegExp[] = [];
  /** Multiplies the pauses of the load. */
  slowdown = 1;
  /** By how much each account differs from its tally, because a permitted loss has left a job half done. */
  tallyErrors: ReadonlyMap<number, number> = new Map();
  readonly sessions: Sessions;
  readonly ballast: Ballast;
  readonly watcher: Watcher;
  readonly rates = new Rates(() => this.#functions());
  readonly counts = { acknowledged: 0, rejected: 0, unknown: 0 };
  readonly #cluster: OperatedCluster;
  readonly #random: SeededRandom;
  /** Acknowledged mutations that had an idempotency key. */
  readonly #keyed: { readonly id: number; readonly amount: number; readonly value: number }[] = [];
  #recent: readonly { readonly name: string; readonly id: number }[] = [];
  #lossSinceMs = Infinity;
  #lastValue = Date.now();
  #load: { readonly stop: AbortController; readonly ended: Promise<unknown> } | undefined;

  constructor(cluster: OperatedCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.ballast = new Ballast(cluster, this);
    this.sessions = new Sessions(cluster);
    this.watcher = new Watcher(cluster);
  }

  /** Continues the stream and the idempotency keys of a cluster that has handed over without loss. */
  continueFrom(other: Workload): void {
    this.mirror = other.mirror;
    this.#keyed.push(...other.#keyed);
  }

  get mayLoseWrites(): boolean {
    return this.#lossSinceMs !== Infinity;
  }

  /** Permits the loss of writes that were acknowledged after this time, until `forbidLoss`. */
  allowLoss(sinceMs: number): void {
    this.#lossSinceMs = Math.min(this.#lossSinceMs, sinceMs);
    this.watcher.mayGoBack = this.rates.mayGoBack = true;
  }

  forbidLoss(): void {
    this.#lossSinceMs = Infinity;
    this.watcher.mayGoBack = this.rates.mayGoBack = false;
    // A lost mutation has lost its receipt too, so a repeat would run again.
    this.#keyed.length = 0;
  }

  /** Returns what a read must find that starts after this time. */
  cutAt(atMs: number): Cut {
    return { ...PRESENT, acknowledgedByMs: Math.min(atMs, this.#lossSinceMs) };
  }

  /** Returns a value that has not been used before, so that each value identifies its write. */
  nextValue(): number {
    return ++this.#lastValue;
  }

  /** Writes or deletes `count` random rows at once. Resolves with the errors. */
  async writeMany(count: number, timeoutMs: number, space?: string): Promise<readonly Error[]> {
    const writes = Array.from({ length: count }, () => this.#writeOne(timeoutMs, space));
    return (await Promise.all(writes)).flatMap((error) => error ?? []);
  }

  /** Sends a few writes of each kind at once. The accounts are new, so their sums do not depend on writes that may be lost. */
  async burst(): Promise<void> {
    await Promise.all([
      ...ledgerSpaces.map(({ name }) => this.writeMany(BURST.rows, SHORT_TIMEOUT_MS, name)),
      ...Array.from({ length: BURST.accounts }, () =>
        this.#writeOne(SHORT_TIMEOUT_MS, ACCOUNTS, false, this.nextValue()),
      ),
    ]);
  }

  /** Changes `count` random accounts at once, with a mutation that keeps its storage busy. Resolves with the errors. */
  async mutateSlowly(count: number, timeoutMs: number): Promise<readonly Error[]> {
    const writes = Array.from({ length: count }, () => this.#writeOne(timeoutMs, ACCOUNTS, true));
    return (await Promise.all(writes)).flatMap((error) => error ?? []);
  }

  /**
   * Opens an account and waits for the mutation's jobs, after which its tally must be right at once. With `isDoomed`, the
   * tally comes from the compensation of a job that dies. Resolves with the error if a fault has prevented that.
   */
  async openAwaited(isDoomed: boolean): Promise<Error | undefined> {
    const { ledger } = this;
    const id = this.nextValue();
    const key = `${ACCOUNTS}/${id}`;
    const sentMs = Date.now();
    const write = ledger.send(key, id, sentMs);
    const options = { waitFor: 'mutationJobs', timeoutMs: CLIENT_TIMEOUT_MS } as const;
    try {
      const functions = await this.#functions();
      await functions[isDoomed ? 'openDoomed' : 'add']({ id, amount: id }, options);
      assert.ok(!isDoomed, `The dead job of account ${id} was reported as done.`);
    } catch (error) {
      const { code, details = {} } = error as ClusterError;
      if (code !== 'JOB_STILL_RUNNING' && !(isDoomed && code === 'JOB_DEAD'))
        this.#requireExpected(error, sentMs);
      if (details['isCompensated'] !== true) {
        if (details['applied'] === true) ledger.acknowledge(write, Date.now());
        else if (code !== 'OUTCOME_UNKNOWN') ledger.reject(key);
        return error as Error;
      }
    }
    ledger.acknowledge(write, Date.now());
    await this.tallies().then(
      (tallies) =>
        assert.ok(
          tallies.get(id) === id || this.mayLoseWrites,
          `The jobs of account ${id} were reported too early.`,
        ),
      (error: unknown) => this.#requireExpected(error, sentMs),
    );
    return undefined;
  }

  /** Checks that every replica set accepts writes. */
  async requireWrites(): Promise<void> {
    const [error] = await this.writeMany(PROBES, CLIENT_TIMEOUT_MS);
    assert.ok(error === undefined, `A write failed: ${messageOf(error)}`);
  }

  /**
   * Deletes rows that do not exist, which changes nothing but needs the leader of every replica set. Resolves with the first
   * error. The rejection by a read-only cluster or for a full disk counts as an answer.
   */
  async probe(): Promise<unknown> {
    const remove = async (id: number): Promise<unknown> =>
      (await this.#cluster.client())
        .space(rowSpace('in_memory'))
        .delete(id, { timeoutMs: SHORT_TIMEOUT_MS });
    const outcomes = await Promise.allSettled(
      Array.from({ length: PROBES }, (_, at) => remove(UNUSED_ID + at)),
    );
    return outcomes
      .flatMap((outcome): unknown[] => (outcome.status === 'rejected' ? [outcome.reason] : []))
      .find((error) => !(error instanceof ClusterError && ANSWERS.includes(error.code)));
  }

  startLoad(): void {
    if (this.#load !== undefined) return;
    const stop = new AbortController();
    const repeat = async (pauseMs: number, call: () => Promise<unknown>): Promise<void> => {
      while (!stop.signal.aborted) {
        const sentMs = Date.now();
        await call().catch((error: unknown) => this.#requireExpected(error, sentMs));
        await sleep(pauseMs * this.slowdown);
      }
    };
    const clients = [
      ...Array.from({ length: LOAD.writers }, () => repeat(LOAD.pauseMs, () => this.#writeOne())),
      repeat(LOAD.pauseMs, () => this.rates.readNext()),
      repeat(LOAD.longPauseMs, () => this.#readOne()),
      repeat(LOAD.longPauseMs, () => this.sessions.openBrief()),
      // A read of the stream may fail during a fault, and its events then come again.
      repeat(LOAD.longPauseMs, async () => this.mirror.pull(await this.#cluster.client())),
    ];
    this.#load = { stop, ended: Promise.all(clients) };
    // This only prevents an unhandled rejection. `stopLoad` awaits the same promise, and reports the failure.
    this.#load.ended.catch(() => undefined);
  }

  async stopLoad(): Promise<void> {
    const load = this.#load;
    this.#load = undefined;
    load?.stop.abort();
    await load?.ended;
  }

  async sections(): Promise<Readonly<Record<string, unknown>>> {
    const config = await this.#cluster.admin('GET', '/admin/cluster-config');
    return (config as { sections: Record<string, unknown> }).sections;
  }

  /** Returns the definitions of the spaces that the step `schema` has added to the cluster config. */
  async schemaSpaces(): Promise<Readonly<Record<string, object>>> {
    const { schema } = await this.sections();
    if (typeof schema !== 'string') return {};
    return (parse(schema) as { spaces: Record<string, object> }).spaces;
  }

  /** Reads all rows and config sections that the ledger tracks. `isHurried` selects a short timeout. */
  async read(isHurried = false): Promise<Contents> {
    const found = new Map(
      await this.ballast.audit(isHurried ? SHORT_TIMEOUT_MS : CLIENT_TIMEOUT_MS),
    );
    for (const [name, section] of Object.entries(await this.sections())) {
      if (name.startsWith(NOTE_SECTION))
        found.set(`${CONFIG_KEY}${name}`, (section as { value: number }).value);
    }
    const added = Object.keys(await this.schemaSpaces());
    for (const name of added) found.set(`${CONFIG_KEY}schema/${name}`, 1);
    for (const space of [...WRITTEN, ...added]) {
      const rows =
        space === ACCOUNTS ? this.accounts('primary', isHurried) : this.rowsOf(space, isHurried);
      for (const { id, value } of await rows) {
        assert.ok(!found.has(`${space}/${id}`), `${space}/${id} is there twice.`);
        found.set(`${space}/${id}`, value);
      }
    }
    return found;
  }

  /**
   * Reads all rows of a space, and checks their number against the space's `count()`. That detects a row that is
   * wrongly stored in two replica sets: a select returns such a row only once, but `count()` counts both copies.
   */
  async rowsOf(name: string, isHurried = false): Promise<readonly { id: number; value: number }[]> {
    const space = (await this.#cluster.client()).space(rowSpace(name));
    const options = {
      timeoutMs: isHurried ? SHORT_TIMEOUT_MS : CLIENT_TIMEOUT_MS,
      mode: 'write',
    } as const;
    const rows = await space.select([], { ...options, first: 2 * IDS });
    const count = await space.count([], options);
    assert.equal(count, rows.length, `${name} counts ${count} rows, and returns ${rows.length}.`);
    return rows;
  }

  /** Reads all rows of the space `account` from every replica set, through the given index. */
  async accounts(
    index: string,
    isHurried = false,
  ): Promise<readonly { id: number; value: number }[]> {
    const timeoutMs = isHurried ? SHORT_TIMEOUT_MS : CLIENT_TIMEOUT_MS;
    return (await this.#functions()).all(index, { timeoutMs });
  }

  /** Returns the tally of each account, by the account's ID. */
  async tallies(): Promise<ReadonlyMap<number, number>> {
    const options = { timeoutMs: CLIENT_TIMEOUT_MS };
    const rows = await (await this.#functions()).tallies(undefined, options);
    return new Map(rows.map(({ id, total }) => [id, total]));
  }

  /**
   * Resends random earlier mutations with their idempotency keys, and checks that each returns its original result. If
   * a resent mutation changes its row again, the later comparison of the rows with the ledger detects that.
   */
  async repeatMutations(): Promise<void> {
    const functions = await this.#functions();
    const repeats =
      this.#keyed.length === 0
        ? []
        : Array.from({ length: REPEATS }, () => this.#random.pick(this.#keyed));
    for (const { id, amount, value } of repeats) {
      const options = { idempotencyKey: String(value), timeoutMs: CLIENT_TIMEOUT_MS };
      assert.equal(
        await functions.add({ id, amount }, options),
        value,
        `A repeat changed account ${id}.`,
      );
    }
  }

  /** Reads a recently written row. A leader must return the latest value, and a follower one that was written. */
  async #readOne(): Promise<void> {
    const { ledger } = this;
    if (this.#recent.length === 0) return;
    const { name, id } = this.#random.pick(this.#recent);
    const isFromLeader = this.#random.chance(0.5);
    const sentMs = Date.now();
    const row = await (await this.#cluster.client()).space(rowSpace(name)).get(id, {
      timeoutMs: SHORT_TIMEOUT_MS,
      ...(isFromLeader ? { mode: 'write' } : { preferReplica: true }),
    });
    const cut = this.cutAt(isFromLeader ? sentMs - 1 : -1);
    const difference = ledger.differenceOf(`${name}/${id}`, row?.value, cut);
    assert.ok(difference === undefined, `A read at ${isoTime(sentMs)} found that ${difference}.`);
  }

  #requireExpected(error: unknown, sentMs: number): void {
    const allowed = [...this.caused, ...this.tolerated];
    const { mayStall } = this.#cluster;
    if (!isExpected(error, { allowed, tookMs: Date.now() - sentMs, mayStall })) throw error;
  }

  async #mutate(
    id: number,
    { before, value, isSlow }: Change,
    timeoutMs = SHORT_TIMEOUT_MS,
  ): Promise<void> {
    const functions = await this.#functions();
    if (value === undefined) {
      await functions.close(id, { timeoutMs });
      return;
    }
    if (this.mayLoseWrites) {
      await functions.set({ id, amount: value }, { timeoutMs });
      return;
    }
    const amount = value - before;
    const isKeyed = !isSlow && value % 2 === 0;
    const options = { timeoutMs, ...(isKeyed && { idempotencyKey: String(value) }) };
    assert.equal(
      await functions[isSlow ? 'addSlowly' : 'add']({ id, amount }, options),
      value,
      `Account ${id} has a wrong sum.`,
    );
    if (isKeyed) this.#keyed.push({ id, amount, value });
    if (this.#keyed.length > KEYS_KEPT) this.#keyed.shift();
  }

  #chooseRow(name: string, firstId: number): number {
    let id = firstId;
    while (!this.ledger.isWritable(`${name}/${id}`)) id += 1;
    if (name !== ACCOUNTS) this.#recent = [...this.#recent, { name, id }].slice(-RECENT_ROWS);
    return id;
  }

  async #functions() {
    return (await this.#cluster.client()).role<Storage>('storage');
  }

  /** Writes or deletes a random row, and resolves with the error if that fails. */
  async #writeOne(
    timeoutMs?: number,
    name?: string,
    isSlow = false,
    firstId = this.#random.integer(IDS),
  ): Promise<Error | undefined> {
    const sentMs = Date.now();
    let client: Client;
    try {
      client = await this.#cluster.client();
    } catch (error) {
      this.#requireExpected(error, sentMs);
      return error as Error;
    }
    const { ledger, counts } = this;
    const spaceName = name ?? this.#random.pick(WRITTEN);
    const id = this.#chooseRow(spaceName, firstId);
    const key = `${spaceName}/${id}`;
    const value = this.#random.chance(DELETE_CHANCE) ? undefined : this.nextValue();
    const before = ledger.heldBy(key) ?? 0;
    const write = ledger.send(key, value, Date.now());
    try {
      if (spaceName === ACCOUNTS) await this.#mutate(id, { before, value, isSlow }, timeoutMs);
      else await writeRow(client, spaceName, { id, value }, timeoutMs);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#requireExpected(error, sentMs);
      const isUnknown = error.code === 'OUTCOME_UNKNOWN';
      if (!isUnknown) ledger.reject(key);
      counts[isUnknown ? 'unknown' : 'rejected'] += 1;
      return error;
    }
    ledger.acknowledge(write, Date.now());
    counts.acknowledged += 1;
    return undefined;
  }
}

/** Replaces the row, or deletes it if `value` is undefined. */
async function writeRow(
  client: Client,
  name: string,
  { id, value }: { readonly id: number; readonly value: number | undefined },
  timeoutMs: number | undefined,
): Promise<void> {
  const space = client.space(rowSpace(name));
  const options = timeoutMs === undefined ? {} : { timeoutMs };
  if (value === undefined) await space.delete(id, options);
  else await space.replace({ id, value }, options);
}
