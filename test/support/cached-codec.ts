/** Caches for checks that read the same objects of a backup archive many times. */
import type { Codec } from '../../runtime/src/backup/object-store.ts';

export function cached<T>(cache: Map<string, T>, key: string, make: () => T): T {
  if (!cache.has(key)) cache.set(key, make());
  return cache.get(key)!;
}

function byContent<T>(compute: (bytes: Uint8Array) => T): (bytes: Uint8Array) => T {
  const cache = new Map<string, T>();
  return (bytes) => cached(cache, Buffer.from(bytes).toString('latin1'), () => compute(bytes));
}

/** The caches are keyed by content, so a changed or damaged object is always hashed and decompressed again. */
export function cachedCodec(codec: Codec): Codec {
  return {
    compress: (bytes) => codec.compress(bytes),
    decompress: byContent((bytes) => codec.decompress(bytes)),
    sha256: byContent((bytes) => codec.sha256(bytes)),
  };
}
