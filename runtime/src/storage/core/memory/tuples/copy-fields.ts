/** Copies some of the fields of an encoded tuple, without decoding them. */
import type { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { isMultikeyPart } from '../../spaces/index-paths.ts';
import type { IndexPart } from '../../spaces/space-definition.ts';
import type { EncodedTuple } from '../../tuple-update.ts';
import { copyWithOneItem } from './raw-paths.ts';
import { fieldCount, locateField, MISSING } from './raw-values.ts';

/**
 * Writes a row's position for pagination: a tuple that has the row's values in the sort fields and nil elsewhere.
 * Pass `fields` if the given row has only some of the space's fields. It lists the numbers of those fields, in the
 * order in which the row has them. For a multikey index, `item` names the entry (see `spaces/index-paths.ts`).
 */
export function copySortFields(
  writer: MsgpackWriter,
  order: readonly IndexPart[],
  { bytes, start, item = 0 }: Pick<EncodedTuple, 'bytes' | 'start'> & { readonly item?: number },
  fields?: readonly number[],
): void {
  const last = Math.max(...order.map(({ field }) => field));
  const many = order.find(isMultikeyPart);
  writer.arrayHeader(last + 1);
  for (let field = 0; field <= last; field++) {
    const column = fields === undefined ? field : fields.indexOf(field);
    const isThere = order.some((part) => part.field === field);
    const at = isThere ? locateField(bytes, start, column) : MISSING;
    if (many?.field === field) copyWithOneItem(writer, { bytes, at }, many, item);
    else copyValue(writer, bytes, at);
  }
}

export function copyFields(
  writer: MsgpackWriter,
  fields: readonly number[] | undefined,
  { bytes, start, end }: EncodedTuple,
): void {
  if (fields === undefined) return writer.raw(bytes, start, end);
  writer.arrayHeader(fields.length);
  const count = fieldCount(bytes, start);
  // Fields are usually requested in format order. The end of each copied field is therefore remembered, so that the
  // following field can be found without scanning the tuple again.
  let next = -1;
  let nextAt = 0;
  for (const field of fields) {
    const at = field === next && field < count ? nextAt : locateField(bytes, start, field);
    nextAt = copyValue(writer, bytes, at);
    next = field + 1;
  }
}

/** Copies the value at `position` and returns the offset after it. For `MISSING`, writes nil and returns `MISSING`. */
function copyValue(writer: MsgpackWriter, bytes: Uint8Array, position: number): number {
  const end = position === MISSING ? MISSING : skip(bytes, position);
  if (end === MISSING) writer.nil();
  else writer.raw(bytes, position, end);
  return end;
}
