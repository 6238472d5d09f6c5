/**
 * Writes and reads rows through the client. It records every write in a ledger, against which the checks later compare
 * the cluster's contents.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, ClusterError } from '@tonearm/runtime/client';
import type { SeededRandom } from '@tonearm/runtime/testing';
import { parse } from 'yaml';
import { isOneOf } from '../support/wait-until.ts';
import { Ballast } from './ballast.ts';
import { TIMED_OUT } from './expected-errors.ts';
import type { storage } from './fixtures/accounts.ts';
import { ledgerSpaces, rowSpace } from './fixtures/spaces.ts';
import { type Contents, Ledger } from './ledger.ts';
import { Mirror } from './mirror.ts';
import { CLIENT_TIMEOUT_MS, messageOf } from './patience.ts';
import { Rates } from './rates.ts';
import { type RunningCluster, SHORT_TIMEOUT_MS } from './running-cluster.ts';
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
const LOAD = { writers: 2, pauseMs: 100, consumerPauseMs: 300 };
/**
 * The number of writes to different keys that it takes to reach all replica sets. With three of them, the chance that one
 * gets none of the writes is about 2 in 10,000.
 */
export const PROBES = 24;
/** No row has this ID or a higher one. */
const UNUSED_ID = 1_000_000;

const WRITTEN = [...ledgerSpaces.map(({ name }) => name), ACCOUNTS];
const REPEATS = 30;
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
  readonly ballast: Ballast;
  readonly watcher: Watcher;
  readonly rates = new Rates(() => this.#functions());
  readonly counts = { acknowledged: 0, rejected: 0, unknown: 0 };
  readonly #cluster: RunningCluster;
  readonly #random: SeededRandom;
  /** Acknowledged mutations that had an idempotency key. */
  readonly #keyed: { readonly id: number; readonly amount: number; readonly value: number }[] = [];
  #lastValue = Date.now();
  #load: { readonly stop: AbortController; readonly ended: Promise<unknown> } | undefined;

  constructor(cluster: RunningCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.ballast = new Ballast(cluster, this);
    this.watcher = new Watcher(cluster);
  }

  /** Continues the stream and the idempotency keys of a cluster that has handed over without loss. */
  continueFrom(other: Workload): void {
    this.mirror = other.mirror;
    this.#keyed.push(...other.#keyed);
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
    const write = ledger.send(key, id, Date.now());
    const options = { waitFor: 'mutationJobs', timeoutMs: CLIENT_TIMEOUT_MS } as const;
    try {
      const functions = await this.#functions();
      await functions[isDoomed ? 'openDoomed' : 'add']({ id, amount: id }, options);
      assert.ok(!isDoomed, `The dead job of account ${id} was reported as done.`);
    } catch (error) {
      const { code, details = {} } = error as ClusterError;
      if (code !== 'JOB_STILL_RUNNING' && !(isDoomed && code === 'JOB_DEAD'))
        this.#requireExpected(error);
      if (details['isCompensated'] !== true) {
        if (details['applied'] === true) ledger.acknowledge(write, Date.now());
        else if (code !== 'OUTCOME_UNKNOWN') ledger.reject(key);
        return error as Error;
      }
    }
    ledger.acknowledge(write, Date.now());
    await this.tallies().then(
      (tallies) =>
        assert.equal(tallies.get(id), id, `The jobs of account ${id} were reported too early.`),
      (error: unknown) => this.#requireExpected(error),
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
    const writers = Array.from({ length: LOAD.writers }, async () => {
      while (!stop.signal.aborted) {
        await this.#writeOne();
        await sleep(LOAD.pauseMs);
      }
    });
    writers.push(this.#readRates(stop.signal));
    this.#load = { stop, ended: Promise.all([...writers, this.#consume(stop.signal)]) };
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
    return new Map(rows.map(({ id, value }) => [id, value]));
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

  /** Reads the change stream while the load runs. A read may fail during a fault, and its events then come again. */
  async #consume(signal: AbortSignal): Promise<void> {
    const pull = async (): Promise<boolean> => this.mirror.pull(await this.#cluster.client());
    while (!signal.aborted) {
      await pull().catch((error: unknown) => this.#requireExpected(error));
      await sleep(LOAD.consumerPauseMs);
    }
  }

  async #readRates(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.rates.readNext().catch((error: unknown) => this.#requireExpected(error));
      await sleep(LOAD.pauseMs);
    }
  }

  #requireExpected(error: unknown): void {
    if (!isOneOf([...TIMED_OUT, ...this.caused, ...this.tolerated], error)) throw error;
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
    const amount = value - before;
    const isKeyed = !isSlow && value % 2 === 0;
    const options = { timeoutMs, ...(isKeyed && { idempotencyKey: String(value) }) };
    assert.equal(
      await functions[isSlow ? 'addSlowly' : 'add']({ id, amount }, options),
      value,
      `Account ${id} has a wrong sum.`,
    );
    if (isKeyed) this.#keyed.push({ id, amount, value });
  }

  async #functions() {
    return (await this.#cluster.client()).role<typeof storage>('storage');
  }

  /**
   * Writes or deletes a random row, and resolves with the error if that fails. The router uses its fast path only for
   * requests without options, so omitting `timeoutMs` tests that path.
   */
  async #writeOne(timeoutMs?: number, name?: string, isSlow = false): Promise<Error | undefined> {
    let client: Client;
    try {
      client = await this.#cluster.client();
    } catch (error) {
      this.#requireExpected(error);
      return error as Error;
    }
    const { ledger, counts } = this;
    const spaceName = name ?? this.#random.pick(WRITTEN);
    let id = this.#random.integer(IDS);
    while (!ledger.isWritable(`${spaceName}/${id}`)) id += 1;
    const key = `${spaceName}/${id}`;
    const value = this.#random.chance(DELETE_CHANCE) ? undefined : this.nextValue();
    const before = ledger.heldBy(key) ?? 0;
    const write = ledger.send(key, value, Date.now());
    try {
      if (spaceName === ACCOUNTS) await this.#mutate(id, { before, value, isSlow }, timeoutMs);
      else await writeRow(client, spaceName, { id, value }, timeoutMs);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#requireExpected(error);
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
