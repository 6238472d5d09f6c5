/**
 * Measures resident memory without the mapped pages of disk spaces. Those are a cache that the kernel takes back before
 * it kills a container, and they can be many times the memory limit.
 */
import { readFileSync } from 'node:fs';

const startBytes = process.memoryUsage.rss();

/** The pages of Node itself, which the process cannot do without. They are measured before any database is mapped. */
export const PROGRAM_BYTES = Math.max(0, startBytes - (anonymousBytes() ?? startBytes));

export function residentBytes(): number {
  const anonymous = anonymousBytes();
  return anonymous === undefined ? process.memoryUsage.rss() : anonymous + PROGRAM_BYTES;
}

/** Only Linux reports this figure. */
function anonymousBytes(): number | undefined {
  try {
    const kib = /^RssAnon:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
    return kib === undefined ? undefined : 1024 * Number(kib);
  } catch {
    return undefined;
  }
}
