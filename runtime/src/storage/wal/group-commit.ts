/**
 * Syncs the open files of a WAL. One sync is in flight at a time, and the rows that are written meanwhile share the next.
 *
 * A failed sync is final, because a later one can succeed although the kernel has dropped the data.
 */
import { assert } from '../../foundation/assert.ts';
import type { AppendFile } from '../disk.ts';

export interface GroupCommitOptions {
  /** Called with the last durable row after each sync. The next sync has begun by then, if one is wanted. */
  readonly onSynced: (sequence: number) => void;
  readonly onFailure: (error: unknown) => void;
}

/** A writer that asks for no sync, such as a restore, keeps at most about this many files open. */
const RETIRED_MAX = 32;

export class GroupCommit {
  readonly #options: GroupCommitOptions;
  #file: AppendFile | undefined;
  /** Files that get no more rows, oldest first. The next sync closes them. */
  #retired: AppendFile[] = [];
  #written = 0;
  #wanted = 0;
  #synced = 0;
  /** The sync in flight, or the one that has failed. */
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: GroupCommitOptions) {
    this.#options = options;
  }

  /** The file that takes the next rows, if one is open. */
  get file(): AppendFile | undefined {
    return this.#file;
  }

  /** The sequence number of the last row that survives a power cut. */
  get synced(): number {
    return this.#synced;
  }

  /** Declares that the WAL ends with this row, and is durable. */
  reset(sequence: number): void {
    assert(this.#running === undefined, 'no sync is in flight when the end of the WAL moves');
    this.#written = this.#wanted = this.#synced = sequence;
  }

  /** Replaces the open file without waiting for the disk. */
  use(file: AppendFile | undefined): void {
    if (this.#file !== undefined) this.#retired.push(this.#file);
    this.#file = file;
    if (this.#retired.length >= RETIRED_MAX) this.request();
  }

  wrote(sequence: number): void {
    this.#written = sequence;
  }

  /** Makes sure that a sync will cover all rows that are written. */
  request(): void {
    if (this.#isClosed) return;
    this.#wanted = this.#written;
    if (this.#running === undefined && this.#wanted > this.#synced) this.#start();
  }

  /** Resolves once every row that was written before the call is durable. It does nothing after `close`. */
  async sync(): Promise<void> {
    this.request();
    const wanted = this.#wanted;
    while (this.#synced < wanted) await this.#running;
  }

  /** Waits for the syncs that were requested, and closes all files. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.sync().catch(() => undefined);
    await this.closeFiles();
  }

  /** No row may be waiting for a sync. */
  async closeFiles(): Promise<void> {
    this.use(undefined);
    for (const file of this.#retired.splice(0)) await file.close();
  }

  #start(): void {
    const { onSynced, onFailure } = this.#options;
    const sequence = this.#written;
    this.#running = this.#syncFiles().then(() => {
      this.#running = undefined;
      this.#synced = sequence;
      if (this.#wanted > sequence) this.#start();
      onSynced(sequence);
    });
    this.#running.catch(onFailure);
  }

  async #syncFiles(): Promise<void> {
    const file = this.#file;
    for (let left = this.#retired.length; left > 0; left--) {
      await this.#retired[0]?.sync();
      await this.#retired.shift()?.close();
    }
    await file?.sync();
  }
}
