/** Turns a stored batch into the events that consumers see. */

import { decodeRemembering } from '../net/core/msgpack/decode-remembering.ts';
import { setKey, type Tuple, type Value } from '../net/core/values/values.ts';
import type { RowChange } from '../roles/api/define-stream.ts';
import { BUCKET_ID } from '../storage/core/buckets/sharding-metadata.ts';
import { type Layout, operations } from '../storage/core/capture/stream-spaces.ts';
import { valueOfNil } from '../storage/core/spaces/missing-values.ts';
import type { EventList } from './core/batch.ts';

export type AnyChange = RowChange<Readonly<Record<string, Value>>>;

export function changeEvents({ group, events, layouts }: EventList): AnyChange[] {
  return events.map(([epoch, layout, event]) => {
    const [bucket, number, transaction, time, operation, space] = event;
    const [fields = [], keyFields = [], , missing] = layouts[layout] ?? [];
    const [before, after] = [tupleOf(event[6]), tupleOf(event[7])];
    const keyed = after ?? before;
    return {
      id: `${epoch}-${bucket}-${number}`,
      group,
      bucket,
      epoch,
      number,
      transaction,
      time,
      space,
      operation: operations[operation],
      key: keyed && keyFields.map((field) => keyed[field]),
      before: before && rowOf(fields, before, missing),
      after: after && rowOf(fields, after, missing),
    } as AnyChange;
  });
}

function tupleOf(bytes: Uint8Array | null): Tuple | null {
  return bytes && (decodeRemembering(bytes) as Tuple);
}

function rowOf(fields: readonly string[], tuple: Tuple, missing: Layout[3]): Record<string, Value> {
  const row: Record<string, Value> = {};
  for (const [at, name] of fields.entries())
    if (name !== BUCKET_ID) setKey(row, name, tuple[at] ?? valueOfNil(missing?.[at] ?? undefined));
  return row;
}
