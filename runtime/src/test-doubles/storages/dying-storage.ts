import { ClusterError } from '../../foundation/errors.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';
import type { EngineStorage } from './engine-storage.ts';

/**
 * Simulates a process that dies after `left` writes. The last write is applied but reports an unknown outcome, and
 * every later read or write fails.
 */
export class DyingStorage implements BucketStorage {
  readonly #storage: EngineStorage;
  readonly #died: () => void;
  #left: number;

  constructor(storage: EngineStorage, left: number, died: () => void) {
    this.#storage = storage;
    this.#left = left;
    this.#died = died;
  }

  get buckets(): BucketTable {
    return this.#storage.buckets;
  }

  get isWritable(): boolean {
    return this.#left > 0;
  }

  async write<T>(work: Parameters<EngineStorage['write']>[0]): Promise<T> {
    this.#live();
    this.#left -= 1;
    const result = (await this.#storage.write(work)) as T;
    this.#live();
    return result;
  }

  async read<T>(work: Parameters<EngineStorage['read']>[0]): Promise<T> {
    this.#live();
    return this.#storage.read(work) as Promise<T>;
  }

  makeReady(): Promise<() => void> {
    return this.#storage.makeReady();
  }

  #live(): void {
    if (this.#left > 0) return;
    this.#died();
    throw new ClusterError('OUTCOME_UNKNOWN');
  }
}
