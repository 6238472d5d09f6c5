/** Repeatedly reads `_bucket` from the leaders of all storages, one after another, until it is stopped. */
import { setTimeout as delay } from 'node:timers/promises';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import type { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { type Reading, type SeenBucket, wrongOwners } from './owner-judge.ts';

const ITERATE_ALL = 2;
const LIMIT = 1_000_000;
const PAUSE_MS = 100;

export class OwnerWatch {
  readonly #cluster: LocalCluster;
  readonly #clients = new Map<number, IprotoClient>();
  readonly #wrong = new Set<string>();
  readonly #bucketCount: number;
  readonly #running: Promise<void>;
  #readings: readonly Reading[] = [];
  #isStopped = false;
  #count = 0;

  constructor(cluster: LocalCluster, bucketCount: number) {
    this.#cluster = cluster;
    this.#bucketCount = bucketCount;
    this.#running = this.#run();
  }

  /** Resolves with the ownership violations and the number of readings. */
  async stop(): Promise<{ readonly wrong: readonly string[]; readonly readings: number }> {
    this.#isStopped = true;
    await this.#running;
    for (const client of this.#clients.values()) client.close();
    return { wrong: [...this.#wrong], readings: this.#count };
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const reading: (readonly SeenBucket[])[] = [];
      for (const set of this.#cluster.storages.keys()) reading.push(await this.#read(set));
      // Readings from before a replica set was added cannot be compared with this one.
      const known = this.#readings.filter(({ length }) => length === reading.length);
      this.#readings = [...known.slice(-2), reading];
      for (const one of wrongOwners(this.#readings, this.#bucketCount)) this.#wrong.add(one);
      this.#count += 1;
      await delay(PAUSE_MS);
    }
  }

  async #read(set: number): Promise<readonly SeenBucket[]> {
    const client = this.#clients.get(set) ?? (await this.#connect(set));
    const reading = client.request(requestType.SELECT, [
      [key.SPACE_NAME, '_bucket'],
      [key.INDEX_ID, 0],
      [key.ITERATOR, ITERATE_ALL],
      [key.LIMIT, LIMIT],
      [key.KEY, []],
    ]);
    // A missing `_bucket` space counts as empty, because a new replica set has a leader shortly before that space is
    // created.
    const rows = await reading.catch((error: unknown) => {
      if (!String(error).includes("Space '_bucket' does not exist")) throw error;
      return [];
    });
    return (rows as readonly (readonly [number, string, number])[]).map(
      ([id, status, generation]) => ({ id, status, generation }),
    );
  }

  async #connect(set: number): Promise<IprotoClient> {
    const { port } = await this.#cluster.leaderOf(set);
    const client = await IprotoClient.connect(port, { user: 'admin', password: COOKIE });
    this.#clients.set(set, client);
    return client;
  }
}
