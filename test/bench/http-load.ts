/** Sends HTTP load to the employees example with wrk. Each route is warmed up before its first measurement. */
import type { LocalCluster } from '../support/clusters/local-cluster.ts';
import { runWrk } from './wrk.ts';

export const HTTP_CALLERS = 64;
/** A route runs at about half speed until it is JIT-compiled, and wrk has no warm-up of its own. */
const WARM_UP_SECONDS = 8;
/** The number of employees that are added in advance with known IDs. */
const KNOWN = 1000;
/** The number of employees who are added with the high salary. A salary search returns exactly these rows. */
const RANGE_ROWS = 10;
const SALARIES = { high: 500_000, usual: 1000 };

type HttpOperation = 'get' | 'range';

export interface HttpSample {
  readonly opsPerSecond: number;
  readonly p50Ms: number;
}

export class HttpLoad {
  readonly #url: string;
  readonly #warm = new Set<HttpOperation>();
  #nextEmployee = 0;

  constructor(cluster: LocalCluster) {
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
    return this.#wrk(operation, seconds, callers);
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

  async #wrk(operation: HttpOperation, seconds: number, callers: number): Promise<HttpSample> {
    const script = ['employees.lua', operation, KNOWN, SALARIES.high] as const;
    const { opsPerSecond, p50Ms } = await runWrk({ url: this.#url, script, callers, seconds });
    return { opsPerSecond, p50Ms };
  }
}
