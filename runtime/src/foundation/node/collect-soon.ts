/** V8 starts a full collection when external memory has grown by 64 MiB. This is twice that amount. */
const BYTES = 128 * 1024 * 1024;

/**
 * Prompts V8 to start a garbage collection, normally an incremental one.
 *
 * A small JavaScript object can own much native memory that V8 does not count. V8 then sees no need to collect, and
 * that memory can stay allocated for hours. So this function allocates a large buffer, which V8 does count. The buffer
 * is never written to, so it uses no real memory.
 */
export function collectSoon(): void {
  new ArrayBuffer(BYTES);
}
