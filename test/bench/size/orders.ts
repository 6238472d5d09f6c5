/** The client of the suite `size`. It loads the orders, adds more at a steady rate, and reads them back. */
import type { Client } from '@tonearm/runtime/client';
import { type History, LOADED_ORDERS } from './app/history.ts';
import type { SizeOptions } from './size-options.ts';

const WRITE_EVERY_MS = 50;
const CALLS_AT_ONCE = 4;

/** The numbers of the steady writes. */
export interface Ledger {
  next: number;
  acknowledged: number[];
}

export interface Writes {
  readonly acknowledged: number[];
  readonly errors: string[];
  longestMs: number;
  /** The time at which the slowest write was sent, for a search in the logs. */
  longestAt?: string;
}

export class Orders implements AsyncDisposable {
  readonly #client: Client;
  readonly #customers: readonly number[];
  readonly #ledger: Ledger;

  constructor(client: Client, { mib, rowBytes }: SizeOptions, ledger: Ledger) {
    const length = Math.ceil((mib * 2 ** 20) / (rowBytes * LOADED_ORDERS));
    this.#client = client;
    this.#customers = Array.from({ length }, (_, customer) => customer);
    this.#ledger = ledger;
  }

  load(): Promise<void> {
    return forEach(this.#customers, (customer) => this.#put(customer, 0, LOADED_ORDERS));
  }

  /** Writes until `work` ends. A write is sent on time even if earlier ones are still waiting. */
  async writeDuring(work: () => Promise<void>): Promise<Writes> {
    const writes: Writes = { acknowledged: [], errors: [], longestMs: 0 };
    const sent: Promise<void>[] = [];
    const timer = setInterval(() => sent.push(this.#write(writes)), WRITE_EVERY_MS);
    await work().finally(() => clearInterval(timer));
    await Promise.all(sent);
    return writes;
  }

  /** Throws unless these steady writes, and the loaded orders of their customers, are intact. */
  requireWrites(numbers: readonly number[]): Promise<void> {
    return this.#require([...new Set(numbers.map((number) => this.#customerOf(number)))]);
  }

  requireAll(): Promise<void> {
    return this.#require(this.#customers);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#client.close();
  }

  #require(customers: readonly number[]): Promise<void> {
    const loaded = Array.from({ length: LOADED_ORDERS }, (_, number) => number);
    const added = Map.groupBy(this.#ledger.acknowledged, (number) => this.#customerOf(number));
    return forEach(customers, async (customer) => {
      const intact = new Set(await this.#client.role<History>('history').intact(customer));
      const lost = [...loaded, ...(added.get(customer) ?? [])].filter((one) => !intact.has(one));
      if (lost.length > 0) throw new Error(`Customer ${customer} has lost orders ${lost.join()}.`);
    });
  }

  async #write(writes: Writes): Promise<void> {
    const number = this.#ledger.next++;
    const sentAt = new Date();
    try {
      await this.#put(this.#customerOf(number), number, 1);
      for (const { acknowledged } of [writes, this.#ledger]) acknowledged.push(number);
    } catch (error) {
      writes.errors.push(String(error));
    }
    const tookMs = Date.now() - sentAt.getTime();
    if (tookMs <= writes.longestMs) return;
    writes.longestMs = tookMs;
    writes.longestAt = sentAt.toISOString();
  }

  async #put(customer: number, from: number, count: number): Promise<void> {
    await this.#client.role<History>('history').put({ customer, from, count });
  }

  #customerOf(number: number): number {
    return (number * 7919) % this.#customers.length;
  }
}

async function forEach(
  all: readonly number[],
  call: (one: number) => Promise<void>,
): Promise<void> {
  const waiting = all.values();
  const work = async (): Promise<void> => {
    for (const one of waiting) await call(one);
  };
  await Promise.all(Array.from({ length: CALLS_AT_ONCE }, work));
}
