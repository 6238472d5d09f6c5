/** Splits WAL batches into transactions, and reads their rows without decoding the tuples. */
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import {
  fieldCount,
  firstField,
  integerAt,
  locateField,
  MISSING,
} from '../../../storage/core/memory/tuples/raw-values.ts';
import { TRANSACTION_MARK } from '../../../storage/core/row-writer.ts';
import { type Row, RowCodec, rowKinds } from '../../../storage/core/rows.ts';
import type { IndexPart } from '../../../storage/core/spaces/space-definition.ts';
import type { Batch } from '../../../storage/wal/core/log-format.ts';

export interface DataRow {
  readonly kind: 'replace' | 'delete';
  readonly space: number;
  /** The tuple of a replace, or the key of a delete. */
  readonly bytes: Uint8Array;
}

export type OtherRow = Exclude<Row, { readonly kind: DataRow['kind'] }>;
export type WalRow = DataRow | OtherRow;

export interface WalTransaction {
  /** The sequence number of the first row. */
  readonly first: number;
  readonly rows: readonly WalRow[];
}

const codec = new RowCodec();

/** Releases up to 0.3.0 did not mark where a transaction begins, so each of their batches counts as one. */
export function transactionsOf({
  firstSequence,
  payload,
}: Pick<Batch, 'firstSequence' | 'payload'>): readonly WalTransaction[] {
  const transactions: { first: number; rows: WalRow[] }[] = [];
  const count = fieldCount(payload, 0);
  let at = firstField(payload, 0);
  for (let index = 0; index < count; index++) {
    if (index === 0 || payload[at] === TRANSACTION_MARK)
      transactions.push({ first: firstSequence + index, rows: [] });
    const end = skip(payload, at);
    transactions.at(-1)?.rows.push(rowAt(payload, at, end));
    at = end;
  }
  return transactions;
}

function rowAt(payload: Uint8Array, at: number, end: number): WalRow {
  const kindAt = firstField(payload, at);
  const kind = payload[kindAt];
  if (kind !== rowKinds.replace && kind !== rowKinds.delete)
    return codec.decodeRow(payload, at) as OtherRow;
  return {
    kind: kind === rowKinds.replace ? 'replace' : 'delete',
    space: integerAt(payload, kindAt + 1),
    bytes: payload.subarray(skip(payload, kindAt + 1), end),
  };
}

export function isData(row: WalRow): row is DataRow {
  return row.kind === 'replace' || row.kind === 'delete';
}

/** Returns the primary key of a replace or a delete, as a MessagePack array. */
export function keyOf(
  { kind, bytes }: { readonly kind: string; readonly bytes: Uint8Array },
  parts: readonly IndexPart[],
): Uint8Array {
  if (kind === 'delete') return bytes;
  return encodeWith((writer) => {
    writer.arrayHeader(parts.length);
    for (const { field } of parts) {
      const at = locateField(bytes, 0, field);
      if (at === MISSING) writer.nil();
      else writer.raw(bytes, at, skip(bytes, at));
    }
  });
}
