/**
 * Roughly estimates the memory that a call's arguments use. The router needs the estimate to limit how much memory the
 * calls that wait for a leader may hold together.
 */
const OF_SCALAR = 8;
const OF_ENTRY = 16;

export function estimateBytes(value: unknown): number {
  if (typeof value === 'string') return OF_ENTRY + value.length;
  if (ArrayBuffer.isView(value)) return OF_ENTRY + value.byteLength;
  if (typeof value !== 'object' || value === null) return OF_SCALAR;
  let bytes = OF_ENTRY;
  if (Array.isArray(value)) for (const item of value) bytes += OF_SCALAR + estimateBytes(item);
  else
    for (const key in value)
      bytes += OF_SCALAR + key.length + estimateBytes((value as Record<string, unknown>)[key]);
  return bytes;
}
