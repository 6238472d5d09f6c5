/** Sends one workload to one shop, from wrk or from the shop's Node client in this process. A failed call rejects the run. */
import { createHistogram } from 'node:perf_hooks';
import { median } from '../statistics.ts';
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

/** The figures of a sample that suites compare. */
export const RATE = { figure: 'opsPerSecond', unit: 'per-second', title: 'rate' } as const;
export const TIME = { figure: 'p50Ms', unit: 'ms', title: 'median time' } as const;
export const CPU = { figure: 'cpuMicros', unit: 'microseconds', title: 'CPU per call' } as const;
export const P99 = { figure: 'p99Ms', unit: 'ms', title: 'p99' } as const;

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
  return withCpu(cpuSeconds, () =>
    via === 'http'
      ? runWrk({ url: shop.url, script, callers, seconds })
      : runClient(shop.store, load),
  );
}

/** Adds the CPU time per call of each process to the result of a load. */
export async function withCpu(
  cpuSeconds: () => Readonly<Record<string, number>>,
  run: () => Promise<WrkResult>,
): Promise<Sample> {
  const before = cpuSeconds();
  const result = await run();
  const micros = Object.entries(cpuSeconds()).map(
    ([name, after]) => [name, ((after - (before[name] ?? 0)) / result.requests) * 1e6] as const,
  );
  const cpuMicros = micros.reduce((sum, [, figure]) => sum + figure, 0);
  return { ...result, cpuMicrosOf: Object.fromEntries(micros), cpuMicros };
}

export function medianCpuOf(samples: readonly Sample[]): Readonly<Record<string, number>> {
  const medians = Object.keys(samples[0]?.cpuMicrosOf ?? {}).map(
    (name) => [name, median(samples.map(({ cpuMicrosOf }) => cpuMicrosOf[name] ?? 0))] as const,
  );
  return Object.fromEntries(medians);
}

function runClient(
  store: ShopStore,
  { call, callers, customers, seconds }: Load,
): Promise<WrkResult> {
  return runCallers(callers, seconds, async () => {
    const customer = `customer-${1 + Math.floor(Math.random() * customers)}`;
    if (!(await CALLS[call](store, customer)))
      throw new Error(`A ${call} for ${customer} has returned a wrong result.`);
  });
}

export async function runCallers(
  callers: number,
  seconds: number,
  call: () => Promise<void>,
): Promise<WrkResult> {
  const latenciesNs = createHistogram();
  const startMs = performance.now();
  const endMs = startMs + 1000 * seconds;
  const caller = async (): Promise<void> => {
    for (let sentMs = performance.now(); sentMs < endMs; sentMs = performance.now()) {
      await call();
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

export function ownCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
