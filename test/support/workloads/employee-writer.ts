/**
 * Writes employees continuously, and tracks which rows must exist afterwards.
 *
 * It interprets responses as the documentation tells users to:
 * - A 2xx is an acknowledgement.
 * - A 503 means that the write had no effect. The row is sent again.
 * - A 504 or a broken connection leaves the outcome unknown. The row is sent again.
 * - A 409 means that the row exists. It counts as an acknowledgement, but only after an unknown outcome for that row.
 *
 * Any other response or error is recorded in `surprises`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Answer } from '../../../runtime/src/testing/admin-request.ts';
import { isOneOf, UNANSWERED, UNREACHABLE, waitUntil } from '../wait-until.ts';

interface Answering {
  request(method: string, url: string, body?: unknown): Promise<Answer>;
}

export interface EmployeeWriterOptions {
  readonly cluster: { setOf(id: string): number };
  /** The prefix of all the writer's IDs. */
  readonly prefix: string;
  /** Chooses the instance to send to. It is called before each request. */
  readonly through: () => Answering;
  /** The writer uses only IDs that belong to this storage replica set. */
  readonly set: number;
  /** The first of 1000 values of the `salary` field that only this writer uses. It lists its rows by these values. */
  readonly salaryFrom: number;
  /** The pause between two rows. */
  readonly pauseMs?: number;
}

/** The number of rows that share one salary. It is low enough for one listing by salary to return all of them. */
const ROWS_PER_SALARY = 400;
const PAUSE_MS = 10;
const NO_RESPONSE = [UNREACHABLE, UNANSWERED, /\bE(HOST|NET)UNREACH\b/];
const ROW = { name: 'Jane Doe', department: 'Delivery', position: 'Developer' };

export class EmployeeWriter {
  readonly acknowledged: string[] = [];
  readonly surprises: string[] = [];
  /** The number of responses by HTTP status. Status 0 stands for no response. */
  readonly answers = new Map<number, number>();
  readonly #options: EmployeeWriterOptions;
  readonly #running: Promise<void>;
  #isStopping = false;
  #count = 0;
  #lastMs = performance.now();
  #longestGapMs = 0;

  constructor(options: EmployeeWriterOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** The longest time between two acknowledged writes, including the time since the last one. */
  get longestGapMs(): number {
    return Math.round(Math.max(this.#longestGapMs, performance.now() - this.#lastMs));
  }

  async acknowledges(more: number): Promise<void> {
    const goal = this.acknowledged.length + more;
    await waitUntil(
      `${more} more writes are acknowledged`,
      () => this.acknowledged.length >= goal,
      60_000,
    );
  }

  /** Stops writing, and resolves once the outcome of the last write is known. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  /** Returns the IDs of all the writer's rows, as listed through a router. */
  async stored(): Promise<readonly string[]> {
    const ids: string[] = [];
    const end = this.#salary + 1;
    for (let salary = this.#options.salaryFrom; salary < end; salary++) {
      const answer = await this.#options.through().request('GET', `/employees?salary=${salary}`);
      if (answer.status !== 200) throw new Error(`listing failed: ${JSON.stringify(answer)}`);
      const rows = answer.body as readonly { employee_id: string; salary: number }[];
      ids.push(...rows.filter((row) => row.salary === salary).map((row) => row.employee_id));
    }
    return ids.toSorted();
  }

  get #salary(): number {
    return this.#options.salaryFrom + Math.floor(this.acknowledged.length / ROWS_PER_SALARY);
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#write(this.#nextId(), this.#salary);
      await sleep(this.#options.pauseMs ?? PAUSE_MS);
    }
  }

  async #write(id: string, salary: number): Promise<void> {
    let isOpen = false;
    for (;;) {
      const status = await this.#post({ employee_id: id, salary, ...ROW });
      this.answers.set(status, (this.answers.get(status) ?? 0) + 1);
      if (status === 201 || (status === 409 && isOpen)) {
        this.#acknowledge(id);
        return;
      }
      if (status === 504 || status === 0) isOpen = true;
      else if (status !== 503) {
        this.surprises.push(`${id}: ${status}${isOpen ? ' after an open outcome' : ''}`);
        return;
      }
      await sleep(PAUSE_MS);
    }
  }

  async #post(employee: unknown): Promise<number> {
    try {
      return (await this.#options.through().request('POST', '/employee', employee)).status;
    } catch (error) {
      if (!isOneOf(NO_RESPONSE, error))
        this.surprises.push(`${String(error)}: ${String((error as Error).cause)}`);
      return 0;
    }
  }

  #acknowledge(id: string): void {
    const nowMs = performance.now();
    this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.acknowledged.push(id);
  }

  #nextId(): string {
    const { cluster, prefix, set } = this.#options;
    for (;;) {
      const id = `${prefix}-${String(this.#count++).padStart(6, '0')}`;
      if (cluster.setOf(id) === set) return id;
    }
  }
}
