/** Sends one workload to one shop, from wrk or from the shop's Node client in this process. A failed call rejects the run. */
import { createHistogram } from 'node:perf_hooks';
import { BASKET, ORDERS_PER_READ, type ShopStore } from '../targets/shop-store.ts';
import type { Shop } from '../targets/shops.ts';
import { runWrk, type WrkResult } from '../wrk.ts';

export interface Workload {
  readonly via: 'http' | 'client';
  readonly call: 'checkout' | 'read';
  /** Each caller waits for a response before its next call. */
  readonly callers: number;
  /** The exponent of Zipf's law by which wrk chooses customers. Default: 0, which is uniform, as the clients always are. */
  readonly exponent?: number;
}

export interface Load extends Workload {
  readonly customers: number;
  readonly seconds: number;
  readonly seed: number;
}

export interface Sample extends WrkResult {
  /** The CPU time per call of each of the shop's processes, and of the Node client if it made the calls. */
  readonly cpuMicrosOf: Readonly<Record<string, number>>;
  /** The sum of those times. */
  readonly cpuMicros: number;
}

const NS_PER_MS = 1e6;

/** Each call resolves with whether its result is complete. */
const CALLS = {
  checkout: async (store: ShopStore, customer: string): Promise<boolean> =>
    (await store.checkout(customer, BASKET))?.customer_id === customer,
  read: async (store: ShopStore, customer: string): Promise<boolean> =>
    (await store.lastOrders(customer)).length === ORDERS_PER_READ,
};

/** `prefix` is the start of the route's path. */
export async function runLoad(shop: Shop, prefix: string, load: Load): Promise<Sample> {
  const { via, call, callers, exponent = 0, customers, seconds, seed } = load;
  const cpuSeconds = (): Record<string, number> => ({
    ...(via === 'client' && { client: ownCpuSeconds() }),
    ...shop.cpuSeconds(),
  });
  const script = ['shop.lua', call, prefix, customers, exponent, seed] as const;
  const before = cpuSeconds();
  const result = await (via === 'http'
    ? runWrk({ url: shop.url, script, callers, seconds })
    : runClient(shop.store, load));
  const micros = Object.entries(cpuSeconds()).map(
    ([name, after]) => [name, ((after - (before[name] ?? 0)) / result.requests) * 1e6] as const,
  );
  const cpuMicros = micros.reduce((sum, [, figure]) => sum + figure, 0);
  return { ...result, cpuMicrosOf: Object.fromEntries(micros), cpuMicros };
}

async function runClient(
  store: ShopStore,
  { call, callers, customers, seconds }: Load,
): Promise<WrkResult> {
  const latenciesNs = createHistogram();
  const startMs = performance.now();
  const endMs = startMs + 1000 * seconds;
  const caller = async (): Promise<void> => {
    for (let sentMs = performance.now(); sentMs < endMs; sentMs = performance.now()) {
      const customer = `customer-${1 + Math.floor(Math.random() * customers)}`;
      if (!(await CALLS[call](store, customer)))
        throw new Error(`A ${call} for ${customer} has returned a wrong result.`);
      latenciesNs.record(Math.ceil((performance.now() - sentMs) * NS_PER_MS));
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return {
    requests: latenciesNs.count,
    opsPerSecond: (1000 * latenciesNs.count) / (performance.now() - startMs),
    p50Ms: latenciesNs.percentile(50) / NS_PER_MS,
    p99Ms: latenciesNs.percentile(99) / NS_PER_MS,
  };
}

function ownCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
