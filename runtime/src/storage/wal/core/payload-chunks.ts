/**
 * Stores payloads in chunks of memory that are used again.
 *
 * V8 frees a buffer that has lived for a while only in a full garbage collection, and starts one after every 64 MB of
 * such buffers. A cache that kept the buffers it is given would therefore cause one every few seconds under load.
 */

const CHUNK_BYTES_MAX = 512 * 1024;
/** A chunk has room for at least this many payloads, which limits the waste at its end. */
const PAYLOADS_MIN = 8;
const CHUNKS_MIN = 8;

export interface Chunk {
  readonly bytes: Uint8Array;
  payloads: number;
}

/** A payload that may be overwritten once it is released. */
export interface StoredPayload {
  payload: Uint8Array;
  /** This is undefined while the payload is in a buffer of its own. */
  chunk: Chunk | undefined;
}

export class PayloadChunks {
  readonly #chunkBytes: number;
  #current: Chunk | undefined;
  #usedBytes = 0;
  #spare: Chunk | undefined;

  /** `totalBytes` is about the most that will be stored at one time. */
  constructor(totalBytes: number) {
    this.#chunkBytes = Math.min(CHUNK_BYTES_MAX, Math.floor(totalBytes / CHUNKS_MIN));
  }

  /** Replaces a payload with a copy in a chunk, unless it is large or is in one already. */
  store(stored: StoredPayload): void {
    const { length } = stored.payload;
    if (stored.chunk !== undefined || length * PAYLOADS_MIN > this.#chunkBytes) return;
    if (this.#current === undefined || this.#usedBytes + length > this.#chunkBytes) {
      this.#current = this.#spare ?? { bytes: new Uint8Array(this.#chunkBytes), payloads: 0 };
      this.#spare = undefined;
      this.#usedBytes = 0;
    }
    const chunk = this.#current;
    chunk.bytes.set(stored.payload, this.#usedBytes);
    chunk.payloads += 1;
    stored.payload = chunk.bytes.subarray(this.#usedBytes, (this.#usedBytes += length));
    stored.chunk = chunk;
  }

  release({ chunk }: StoredPayload): void {
    if (chunk === undefined || --chunk.payloads > 0) return;
    if (chunk === this.#current) this.#usedBytes = 0;
    else this.#spare = chunk;
  }
}
