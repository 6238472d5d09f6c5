import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import type { Value } from '../../net/core/values/values.ts';
import { valueToJson } from '../json/crud-json-values.ts';

const KEY_LENGTH_MAX = 300;

/** Returns a sharding key as `tonearm key` accepts it. Equal keys get the same text, and a very long key is cut. */
export function keyText(given: readonly Value[]): string {
  const key = given.map(normalized);
  const text = JSON.stringify(valueToJson(key.length === 1 ? (key[0] ?? null) : key, 'number'));
  if (text.length <= KEY_LENGTH_MAX) return text;
  // The characters are copied, because a slice would keep the whole string in memory.
  return [...text.slice(0, KEY_LENGTH_MAX).toWellFormed().split(''), '…'].join('');
}

function normalized(part: Value): Value {
  if (part instanceof Decimal) return part.trimmed();
  return part instanceof DateTime ? (DateTime.of(part.seconds, part.nanoseconds) ?? part) : part;
}
