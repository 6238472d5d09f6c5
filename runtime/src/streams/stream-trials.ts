/** Reads and ends the batches of handlers, and keeps the durable count of lost ones that `core/trial.ts` describes. */
import type { WorkHost } from '../jobs/work-host.ts';
import type { Transaction } from '../storage/core/engine.ts';
import type { StoredBatch } from './core/batch.ts';
import { lost, resumed, started, survived, suspectsOf, type Trial } from './core/trial.ts';
import { storedTrial, storeTrial } from './stream-definitions.ts';
import type { StreamStorage } from './stream-storage.ts';

/** Calls `giveBack` on the current leader of this instance's replica set. */
export type TellLeader = (name: string, lease: string) => Promise<unknown>;

/** After a switchover, the former leader has this long to say that it has survived its batch. */
const GIVE_BACK_MS = 3000;
const GIVE_BACK_PAUSE_MS = 100;

export class StreamTrials {
  readonly #host: WorkHost;
  readonly #storage: StreamStorage;
  readonly #tellLeader: TellLeader;
  /** The lease of the batch that this process has marked last, by stream name. */
  readonly #marked = new Map<string, string>();
  /** When this instance began to lead, on the wall clock. */
  #leadsSince = 0;

  constructor(host: WorkHost, storage: StreamStorage, tellLeader: TellLeader) {
    this.#host = host;
    this.#storage = storage;
    this.#tellLeader = tellLeader;
  }

  beginTerm(): void {
    this.#leadsSince = Math.floor(this.#host.clock.wallMs());
  }

  /** Counts a batch that an earlier process has left running. The result is still `running` while that process may report. */
  async current(name: string): Promise<Trial | null> {
    const { storage, clock, logger } = this.#host;
    const trial = await storage().read((rows) => storedTrial(rows, name), { consistency: 'local' });
    const lease = trial?.running;
    if (lease == null) return trial;
    if (lease === this.#marked.get(name)) return this.giveBack(name, lease);
    if (clock.wallMs() < this.#leadsSince + GIVE_BACK_MS) return trial;
    logger.error({ stream: name }, 'a leader was lost while it ran the handler of a stream');
    return this.#change(name, (now) => (now?.running === lease ? lost(now) : now));
  }

  /** Returns the next batch. It has a single event if the trial has suspects, and is null once they are all delivered. */
  read(name: string, count: number, trial: Trial | null): Promise<StoredBatch | null> {
    const only = suspectsOf(trial);
    const onRead = (rows: Transaction, batch: StoredBatch): void => {
      if (batch.events.length === 0) {
        if (only === undefined) return;
        storeTrial(rows, name, null);
        this.#storage.changes.notify();
      } else if (
        only !== undefined ||
        batch.events.some(([, , [, , , time]]) => time < this.#leadsSince)
      ) {
        storeTrial(rows, name, started(storedTrial(rows, name), batch));
        this.#marked.set(name, batch.receipt.lease);
      }
    };
    const forever = Number.POSITIVE_INFINITY;
    return this.#storage.read(name, only === undefined ? count : 1, forever, { only, onRead });
  }

  acknowledge({ receipt }: StoredBatch): Promise<void> {
    const { name, lease } = receipt;
    return this.#storage.acknowledge(receipt, (rows) => {
      if (this.#marked.get(name) === lease)
        storeTrial(rows, name, survived(storedTrial(rows, name), lease));
    });
  }

  /** Ends a batch that was not acknowledged. It never rejects, and at worst lets the next leader count the batch as lost. */
  async release({ receipt }: StoredBatch): Promise<void> {
    const { name, lease } = receipt;
    const { storage, clock } = this.#host;
    this.#storage.release(receipt);
    const deadlineMs = clock.monotonicMs() + GIVE_BACK_MS;
    while (this.#marked.get(name) === lease && clock.monotonicMs() < deadlineMs) {
      try {
        await (storage().isWritable ? this.giveBack(name, lease) : this.#tellLeader(name, lease));
        return;
      } catch {
        await clock.sleep(GIVE_BACK_PAUSE_MS);
      }
    }
  }

  /** Ends a batch whose handler had to be stopped. That counts as a loss, because each retry would block the leader again. */
  async stopped(batch: StoredBatch): Promise<void> {
    this.#storage.release(batch.receipt);
    // If the stall has cost the lease, the write fails. A later term of this process must then count the mark as a loss.
    this.#marked.delete(batch.receipt.name);
    await this.#change(batch.receipt.name, (trial) => lost(started(trial, batch)));
  }

  giveBack(name: string, lease: string): Promise<Trial | null> {
    return this.#change(name, (trial) => survived(trial, lease));
  }

  resume(name: string): Promise<Trial | null> {
    return this.#change(name, resumed);
  }

  async #change(
    name: string,
    change: (trial: Trial | null) => Trial | null,
  ): Promise<Trial | null> {
    const write = (rows: Transaction): Trial | null => {
      const before = storedTrial(rows, name);
      const after = change(before);
      if (after !== before) storeTrial(rows, name, after);
      return after;
    };
    const trial = await this.#host.storage().write(write, { isEssential: true });
    this.#storage.changes.notify();
    return trial;
  }
}
