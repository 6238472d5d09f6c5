/**
 * A *run*: consecutive requests of one connection that differ only in their sync number, their bucket id, and their key
 * or tuple. What they share is checked once. The engine then takes all of them through one step at a time, so that
 * their cache misses overlap.
 *
 * A run never reports an error. It ends before the first request that fails or is unusual, and leaves no trace of that
 * request, which the session then executes by itself.
 */

export const RUN_MAX = 64;

export class RequestRun {
  bytes: Uint8Array = new Uint8Array(0);
  /** A view of the same memory as `bytes`. */
  view: DataView = new DataView(this.bytes.buffer);
  count = 0;
  type = 0;
  space = 0;
  index = 0;
  iterator = 0;
  limit = 0;
  /** Whether the requests name a bucket. Either all of them do, or none does. */
  hasBuckets = false;
  readonly bucketIds = new Uint32Array(RUN_MAX);
  /** Where each key or tuple starts, and where its frame ends. The bytes in between have not been validated. */
  readonly starts = new Int32Array(RUN_MAX);
  readonly ends = new Int32Array(RUN_MAX);
  readonly syncHighs = new Int32Array(RUN_MAX);
  readonly syncLows = new Int32Array(RUN_MAX);

  /** Empties the run, and sets the buffer in which its frames are. */
  begin(bytes: Uint8Array): void {
    this.count = 0;
    if (bytes === this.bytes) return;
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}
