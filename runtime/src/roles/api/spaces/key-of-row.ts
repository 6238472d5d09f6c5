import { rememberParts } from '../../../net/core/values/remembered.ts';

/**
 * Builds a key from the given fields of a row that was read, so that it identifies exactly that row.
 *
 * A plain `[row.id]` may identify another row, because decoding can lose information: invalid UTF-8 becomes U+FFFD, and
 * a UUID in a `scalar` field becomes a string. The returned key is encoded exactly as the fields were stored.
 */
export function keyOfRow<Row extends object>(
  row: Row,
  fields: readonly (keyof Row & string)[],
): readonly unknown[] {
  const key = fields.map((field) => row[field]);
  rememberParts(row, key, fields);
  return key;
}
