import type { AppendFile } from '../disk.ts';

const SYNC_BYTES = 8 * 1024 * 1024;

/**
 * A large file that is synced in the background while it is written, which keeps the final fsync short.
 *
 * A failed fsync fails all later ones. The kernel reports lost pages only once, so a later success would prove nothing.
 */
export class BulkFile implements AppendFile {
  readonly #file: AppendFile;
  #unsyncedBytes = 0;
  #syncing: Promise<void> = Promise.resolve();

  constructor(file: AppendFile) {
    this.#file = file;
  }

  write(bytes: Uint8Array): void {
    this.#file.write(bytes);
    this.#unsyncedBytes += bytes.length;
  }

  /** Starts an fsync if one is due. It waits only for the previous one, so that the writer cannot outrun the disk. */
  async keepUp(): Promise<void> {
    if (this.#unsyncedBytes < SYNC_BYTES) return;
    await this.#syncing;
    this.sync().catch(() => undefined);
  }

  sync(): Promise<void> {
    this.#unsyncedBytes = 0;
    this.#syncing = this.#syncing.then(() => this.#file.sync());
    return this.#syncing;
  }

  async close(): Promise<void> {
    await this.#syncing.catch(() => undefined);
    await this.#file.close();
  }
}
