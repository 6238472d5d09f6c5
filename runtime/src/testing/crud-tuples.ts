import { MsgpackReader } from '../core/msgpack/decode.ts';
import type { Tuple } from '../core/schema/values.ts';
import type { CrudRows } from '../services/crud/crud-rows.ts';

/** The rows of an answer as they are stored. */
export function tuplesOf({ rows }: CrudRows): readonly Tuple[] {
  const reader = new MsgpackReader(rows);
  const tuples: Tuple[] = [];
  while (reader.position < rows.length) tuples.push(reader.value() as Tuple);
  return tuples;
}
