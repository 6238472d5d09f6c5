/** Sends HTTP load to the employees example with wrk. Each route is warmed up before its first measurement. */
import type { LocalCluster } from '../support/clusters/local-cluster.ts';
import { cpuSecondsOf } from './targets/server-process.ts';
import { runWrk } from './wrk.ts';

export const HTTP_CALLERS = 64;
/** A route runs at about half speed until it is JIT-compiled, and wrk has no warm-up of its own. */
const WARM_UP_SECONDS = 8;
/** The number of employees that are added in advance with known IDs. */
const KNOWN = 1000;
/** The number of employees who are added with the high salary. A salary search returns exactly these rows. */
const RANGE_ROWS = 10;
const SALARIES = { high: 500_000, usual: 1000 };

export type HttpOperation = 'post' | 'get' | 'range';

export interface HttpSample {
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  /** The CPU time per request of all threads of the router's data process. */
  readonly routerCpuMicros: number;
  /** The CPU time per request of all storages together. */
  readonly storageCpuMicros: number;
}

export class HttpLoad {
  readonly #cluster: LocalCluster;
  readonly #url: string;
  readonly #warm = new Set<HttpOperation>();
  #nextEmployee = 0;

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
    this.#url = `http://127.0.0.1:${cluster.router.httpPort}`;
  }

  /** Each caller has its own connection, and waits for a response before it sends the next request. */
  async measure(
    operation: HttpOperation,
    seconds: number,
    callers = HTTP_CALLERS,
  ): Promise<HttpSample> {
    await this.#addKnown();
    if (!this.#warm.has(operation)) await this.#wrk(operation, WARM_UP_SECONDS, HTTP_CALLERS);
    this.#warm.add(operation);
    const before = this.#cpuSeconds();
    const { requests, ...speed } = await this.#wrk(operation, seconds, callers);
    const after = this.#cpuSeconds();
    return {
      ...speed,
      routerCpuMicros: ((after.router - before.router) / requests) * 1e6,
      storageCpuMicros: ((after.storages - before.storages) / requests) * 1e6,
    };
  }

  #cpuSeconds(): { readonly router: number; readonly storages: number } {
    const { router, instances } = this.#cluster;
    const storages = instances.filter((instance) => instance !== router);
    return {
      router: cpuSecondsOf(router.dataPid),
      storages: storages.reduce((sum, { dataPid }) => sum + cpuSecondsOf(dataPid), 0),
    };
  }

  /** Adds the employees with known IDs that gets and searches read. All of them are stored when this resolves. */
  async #addKnown(): Promise<void> {
    const headers = { 'content-type': 'application/json' };
    const employee = { name: 'Ann Novak', department: 'support', position: 'engineer' };
    const add = async (): Promise<void> => {
      while (this.#nextEmployee < KNOWN) {
        const number = this.#nextEmployee++;
        const salary = number < RANGE_ROWS ? SALARIES.high : SALARIES.usual;
        const body = JSON.stringify({ employee_id: `w${number}`, ...employee, salary });
        const { status } = await fetch(`${this.#url}/employee`, { method: 'POST', headers, body });
        if (status !== 201) throw new Error(`an employee was not added: status ${status}`);
      }
    };
    await Promise.all(Array.from({ length: 16 }, add));
  }

  async #wrk(
    operation: HttpOperation,
    seconds: number,
    callers: number,
  ): Promise<{ readonly requests: number } & Pick<HttpSample, 'opsPerSecond' | 'p50Ms'>> {
    const script = ['employees.lua', operation, this.#nextEmployee, KNOWN, SALARIES.high] as const;
    const load = { url: this.#url, script, callers, seconds };
    const { requests, opsPerSecond, p50Ms } = await runWrk(load);
    // When wrk stops, each caller may have one request in flight. wrk does not count it, but it may have added a row.
    // One extra ID per caller is therefore skipped, so that no ID is used twice.
    if (operation === 'post') this.#nextEmployee += requests + callers;
    return { requests, opsPerSecond, p50Ms };
  }
}
