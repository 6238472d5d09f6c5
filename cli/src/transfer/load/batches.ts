/** Encodes the rows of an import, whether from a file or a Tarantool server, and groups them into batches to send. */
import { createHash } from 'node:crypto';
import type { Tuple } from '@tonearm/runtime/internal/wire';
import { type BucketAction, type EncodedRow, encodeRow } from '../check-row.ts';
import { RowFault } from '../fields.ts';
import type { SpaceLayout } from '../space-layout.ts';

export interface SourceRow {
  /** The row's location for messages, such as "line 7". */
  place(): string;
  /**
   * Returns the row's values, or throws `RowFault`. `hasOwnBucket` means that the application chose the row's bucket,
   * instead of computing it from the sharding key.
   */
  read(): { readonly tuple: Tuple; readonly hasOwnBucket?: boolean };
  /** Renders the row's line for the file of rejected rows. */
  rejected(error: string): string;
}

export interface RowSource {
  readonly rows: AsyncIterable<readonly SourceRow[]>;
  readonly rejectedHeader: string;
  /** How much has been read, from 0 to 1, if that is known. */
  share(): number | undefined;
}

export type Outcome = 'imported' | 'skipped' | { readonly rejected: string };

/**
 * A row that is being imported. `outcome` is undefined until the row has been imported, skipped or rejected. A row that
 * cannot be encoded is rejected from the start.
 */
export interface Entry {
  readonly row: SourceRow;
  encoded: EncodedRow | undefined;
  outcome: Outcome | undefined;
  /** The auto-increment key that was reserved for this row from the space's sequence, if the row had no key. */
  key?: bigint;
  /** Whether an earlier attempt may have stored the row. */
  isInDoubt?: boolean;
}

export type EncodedEntry = Entry & { encoded: EncodedRow };

/**
 * Identifies the first rows of an input by their count and a hash of their values. `--resume` uses it to check that the
 * input has not changed.
 */
export interface Prefix {
  readonly rows: number;
  readonly digest: string;
}

export interface Batch {
  readonly entries: readonly Entry[];
  /** Identifies the source's rows up to the last one of this batch. */
  readonly prefix: Prefix;
}

const BATCH_ROWS = 1000;
const BATCH_BYTES = 1024 * 1024;
/** Stands for an unreadable row in the digest of the input. No encoded row starts with this byte. */
const UNREADABLE_ROW = Uint8Array.of(0);

export class Batcher {
  /**
   * Row counts at which a batch must end early. A checkpoint has digests of the input up to certain rows, and a digest
   * is computed only at the end of a batch. A resumed import must therefore end its batches at those rows to compare
   * them.
   */
  cuts: readonly number[] = [];
  readonly #space: SpaceLayout;
  readonly #buckets: BucketAction | undefined;

  constructor(space: SpaceLayout, buckets: BucketAction | undefined) {
    this.#space = space;
    this.#buckets = buckets;
  }

  /** `onFirstRow` is called before the first row is added to a batch. */
  async *batches(
    chunks: RowSource['rows'],
    onFirstRow: (row: SourceRow) => Promise<void>,
  ): AsyncGenerator<Batch> {
    const hash = createHash('sha256');
    let entries: Entry[] = [];
    let [rows, size] = [0, 0];
    const take = (): Batch => {
      hash.update(Buffer.concat(entries.map(({ encoded }) => encoded?.bytes ?? UNREADABLE_ROW)));
      const batch = { entries, prefix: { rows, digest: hash.copy().digest('hex') } };
      [entries, size] = [[], 0];
      return batch;
    };
    for await (const chunk of chunks) {
      for (const row of chunk) {
        if (rows++ === 0) await onFirstRow(row);
        const entry = this.#entryOf(row);
        entries.push(entry);
        size += entry.encoded?.bytes.length ?? 0;
        if (entries.length === BATCH_ROWS || size >= BATCH_BYTES || this.cuts.includes(rows))
          yield take();
      }
    }
    if (entries.length > 0) yield take();
  }

  #entryOf(row: SourceRow): Entry {
    try {
      const { tuple, hasOwnBucket = false } = row.read();
      const buckets = this.#buckets ?? (hasOwnBucket ? 'keep' : 'check');
      return { row, encoded: encodeRow(this.#space, tuple, buckets), outcome: undefined };
    } catch (error) {
      if (!(error instanceof RowFault)) throw error;
      return { row, encoded: undefined, outcome: { rejected: error.message } };
    }
  }
}

/** The entries that still have to be sent. */
export function unsettled(entries: readonly Entry[]): EncodedEntry[] {
  return entries.filter(
    (entry): entry is EncodedEntry => entry.outcome === undefined && entry.encoded !== undefined,
  );
}
