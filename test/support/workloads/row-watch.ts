/** Repeatedly reads rows that are known to exist. Each must be found, and a listing must contain each exactly once. */
import { setTimeout as sleep } from 'node:timers/promises';

export interface WatchedRows {
  /** The IDs of the stored rows. There must be at least one. */
  readonly ids: readonly string[];
  /** Looks up a row, and describes the response's status and whether it was the right row. */
  find(id: string): Promise<string>;
  /** Lists the IDs of all rows with one request. */
  list(): Promise<readonly string[]>;
}

const PAUSE_MS = 5;

export class RowWatch {
  /** Descriptions of the reads that returned a wrong result. */
  readonly faults: string[] = [];
  reads = 0;
  readonly #rows: WatchedRows;
  readonly #running: Promise<void>;
  #isStopping = false;

  constructor(rows: WatchedRows) {
    this.#rows = rows;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    const wanted = this.#rows.ids.toSorted().join();
    while (!this.#isStopping) {
      const id = this.#rows.ids[this.reads % this.#rows.ids.length] ?? '';
      const found = await this.#rows.find(id).catch(String);
      if (found !== 'found') this.faults.push(`${id}: ${found}`);
      const listed = await this.#rows.list().then(
        (ids) => ids.toSorted().join(),
        (error: unknown) => String(error),
      );
      if (listed !== wanted) this.faults.push(`listed: ${listed}`);
      this.reads += 1;
      await sleep(PAUSE_MS);
    }
  }
}
