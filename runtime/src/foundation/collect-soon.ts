/** Twice what V8 takes for a reason to look through its whole heap. */
const BYTES = 128 * 1024 * 1024;

/**
 * Makes V8 look for garbage, as a rule in small steps: for memory that it does not count, and would not miss for hours.
 * It counts a plain buffer, and one that is never touched takes no memory.
 */
export function collectSoon(): void {
  new ArrayBuffer(BYTES);
}
