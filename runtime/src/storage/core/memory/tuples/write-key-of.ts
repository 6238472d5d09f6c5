import type { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import type { IndexDefinition } from '../../spaces/space-definition.ts';
import { locateField, MISSING } from './raw-values.ts';

/** Writes the key of an encoded tuple, without decoding any value. The index must have no paths. */
export function writeKeyOf(
  { parts }: IndexDefinition,
  bytes: Uint8Array,
  start: number,
  writer: MsgpackWriter,
): void {
  writer.arrayHeader(parts.length);
  for (const { field } of parts) {
    const at = locateField(bytes, start, field);
    if (at === MISSING) writer.value(null);
    else writer.raw(bytes, at, skip(bytes, at));
  }
}
