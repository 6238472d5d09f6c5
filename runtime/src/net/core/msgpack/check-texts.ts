/**
 * Checks that MessagePack strings are valid UTF-8. Lua, Go and C clients can send any bytes as a string, and JavaScript
 * would silently replace invalid ones with U+FFFD.
 */
import { contentAt, step } from './skip.ts';

const strict = new TextDecoder('utf-8', { fatal: true });

/** Returns whether all strings from `at` to `end`, at any depth, are UTF-8. The MessagePack must be valid. */
export function hasOnlyUtf8(bytes: Uint8Array, at: number, end: number): boolean {
  let position = at;
  while (position < end) {
    const first = bytes[position] as number;
    const isShortText = (first & 0xe0) === 0xa0;
    const next = isShortText ? position + 1 + (first & 0x1f) : step(bytes, position);
    if (isText(first) && !isUtf8(bytes, contentAt(bytes, position), next)) return false;
    position = next;
  }
  return true;
}

function isText(first: number): boolean {
  return (first >= 0xa0 && first < 0xc0) || (first >= 0xd9 && first <= 0xdb);
}

function isUtf8(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  while (at < end && (bytes[at] as number) < 0x80) at++;
  if (at === end) return true;
  try {
    strict.decode(bytes.subarray(at, end));
    return true;
  } catch {
    return false;
  }
}
