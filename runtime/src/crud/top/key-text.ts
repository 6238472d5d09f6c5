import type { Value } from '../../net/core/values/values.ts';
import { valueToJson } from '../json/crud-json-values.ts';

const KEY_LENGTH_MAX = 300;

/** Returns a sharding key as `tonearm key` accepts it. A very long key is cut. */
export function keyText(key: readonly Value[]): string {
  const text = JSON.stringify(valueToJson(key.length === 1 ? (key[0] ?? null) : key, 'number'));
  if (text.length <= KEY_LENGTH_MAX) return text;
  // The characters are copied, because a slice would keep the whole string in memory.
  return [...text.slice(0, KEY_LENGTH_MAX).toWellFormed().split(''), '…'].join('');
}
