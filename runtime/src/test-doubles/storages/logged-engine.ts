/** An engine with a WAL, snapshots and a store for disk spaces, as in an instance. */
import { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import { transact } from '../reference-engine/random-steps.ts';
import { SimulatedRowDatabase } from '../simulated/simulated-row-database.ts';

export interface Limits {
  readonly changeBytes: number;
  readonly waitingBytes: number;
  readonly pageBytes: number;
}

export class LoggedEngine {
  engine: MemoryEngine;
  readonly #limits: Limits;
  #store = new SimulatedRowDatabase();
  #log: Batch[] = [];
  #snapshot = { start: 0, blocks: [] as Uint8Array[] };

  constructor(limits: Limits) {
    this.#limits = limits;
    this.engine = this.#newEngine();
  }

  get end(): number {
    const last = this.#log.at(-1);
    return last === undefined ? 0 : last.firstSequence + last.rowCount - 1;
  }

  get batches(): readonly Batch[] {
    return this.#log;
  }

  write(): Batch | undefined {
    if (this.engine.rows.count === 0) return undefined;
    const batch = { term: 1, firstSequence: this.end + 1, ...this.engine.rows.take() };
    this.#log.push(batch);
    this.engine.disk?.note(batch);
    return batch;
  }

  follow(batch: Batch | undefined): void {
    if (batch === undefined) return;
    this.#log.push(batch);
    this.engine.applyBatch(batch);
  }

  flush(part: number): void {
    this.engine.disk?.flush(Math.floor(this.end * part));
    this.engine.disk?.stored.collectGarbage();
  }

  snapshot(): void {
    const blocks: Uint8Array[] = [];
    let next: Parameters<MemoryEngine['scan']>[0];
    do {
      const scanned = this.engine.scan(next, 64);
      blocks.push(scanned.payload.slice());
      ({ next } = scanned);
    } while (next !== undefined);
    this.#snapshot = { start: this.end, blocks };
  }

  restart({ keepsStore }: { readonly keepsStore: boolean }): void {
    const { start, blocks } = this.#snapshot;
    const position = { term: 1, sequence: start };
    if (!keepsStore) this.#store = new SimulatedRowDatabase();
    let engine = this.#newEngine();
    if (engine.disk?.hasAllBefore(position) === false) {
      this.#store = new SimulatedRowDatabase();
      engine = this.#newEngine();
    }
    engine.beginLoad(position);
    for (const block of blocks) {
      // The reader of a snapshot reuses its buffer, so the engine must keep no view of a block.
      const lent = block.slice();
      engine.apply(lent);
      lent.fill(0xc1);
    }
    for (const batch of this.#log) if (batch.firstSequence > start) engine.applyBatch(batch);
    engine.endLoad();
    this.engine = engine;
  }

  /** Drops every space and returns how many entries remain in the on-disk store, including its metadata record. */
  sizeWithoutSpaces(): number {
    transact(this.engine, (tx) => {
      for (const { name } of tx.spaces()) tx.dropSpace(name);
    });
    this.write();
    this.flush(1);
    while (this.engine.disk?.stored.collectGarbage());
    return this.#store.size;
  }

  #newEngine(): MemoryEngine {
    return new MemoryEngine({ store: this.#store, diskLimits: { ...this.#limits, rowBytes: 0 } });
  }
}
