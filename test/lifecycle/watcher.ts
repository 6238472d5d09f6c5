/** Watches some accounts through all steps, and records what a watcher must never see. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@tonearm/runtime/browser';
import { isOneOf } from '../support/wait-until.ts';
import { DISRUPTIONS, POD_DOWN } from './expected-errors.ts';
import type { Storage } from './fixtures/accounts.ts';
import type { AccountApi } from './fixtures/web.ts';
import type { OperatedCluster } from './operated-cluster.ts';
import { messageOf } from './patience.ts';

/** This many keys reach nearly every bucket. */
const WATCHED = 100;
/** Every tenth account is watched by its own browser client, and the others by the TypeScript client. */
const BROWSER_EVERY = 10;
const PAUSE_MS = 300;

export class Watcher {
  /** The latest result for each account, which is null if it has no row. An account that may be out of date is absent. */
  readonly latest = new Map<number, number | null>();
  ids: readonly number[] = Array.from({ length: WATCHED }, (_, id) => id);
  readonly faults: string[] = [];
  /** The values that were seen since the last check, by account. */
  readonly seen: [id: number, value: number][] = [];
  mayGoBack = false;
  readonly #highest = new Map<number, number>();
  readonly #cluster: OperatedCluster;
  #isStarted = false;

  constructor(cluster: OperatedCluster) {
    this.#cluster = cluster;
  }

  /** Watches until the cluster is stopped. */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    void this.#run().finally(() => {
      this.#isStarted = false;
    });
  }

  /** The test closes its client when the router gets another port, which ends the watches. */
  async #run(): Promise<void> {
    const stops = this.ids.filter((id) => id % BROWSER_EVERY === 0).map((id) => this.#browse(id));
    const ids = this.ids.filter((id) => id % BROWSER_EVERY !== 0);
    while (this.#cluster.isRunning) {
      const client = await this.#connect();
      const watch = client?.role<Storage>('storage').balance.watch;
      const follow = async (id: number): Promise<void> => {
        const onStale = (): void => void this.latest.delete(id);
        for await (const value of watch?.(id, { onStale }) ?? []) this.#saw(id, value);
      };
      await Promise.all(
        ids.map((id) => follow(id).catch((error: unknown) => this.faults.push(messageOf(error)))),
      );
      for (const id of ids) this.latest.delete(id);
      await sleep(PAUSE_MS);
    }
    for (const stop of stops) stop();
    this.latest.clear();
  }

  #browse(id: number): () => void {
    const options = { token: String(id), fetch: this.#cluster.fetchFromRouter };
    return connect<AccountApi>('', options).balance.watch(id, (value) => this.#saw(id, value), {
      onStale: () => void this.latest.delete(id),
      onError: (error) => void this.faults.push(messageOf(error)),
    });
  }

  async #connect() {
    try {
      return await this.#cluster.client();
    } catch (error) {
      if (!isOneOf([...DISRUPTIONS, POD_DOWN], error)) this.faults.push(messageOf(error));
      return undefined;
    }
  }

  /** Every write to an account stores a higher value than all earlier ones. */
  #saw(id: number, value: number | null): void {
    this.latest.set(id, value);
    if (value === null) return;
    const highest = this.#highest.get(id) ?? 0;
    if (value < highest && !this.mayGoBack)
      this.faults.push(`Account ${id} went back from ${highest} to ${value}.`);
    this.#highest.set(id, value);
    this.seen.push([id, value]);
  }
}
