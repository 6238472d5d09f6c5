/** Reads and writes the rows of a sharded space in the cluster. */
import { filledLength, readMetadata, withMissingValues } from '@tonearm/runtime/internal';
import {
  decode,
  EncodedValue,
  MsgpackReader,
  skip,
  type Tuple,
  type Value,
} from '@tonearm/runtime/internal/wire';
import { Refusal } from '../connection/admin-client.ts';
import type { EncodedRow } from './check-row.ts';
import type { Crud, CrudError, CrudFunction, CrudResponse } from './crud.ts';
import { BUCKET_ID } from './fields.ts';
import { itemsOf, readPages } from './pages.ts';
import { SpaceLayout } from './space-layout.ts';

export type Change = 'insert' | 'replace';

export interface ReservedKeys {
  /**
   * The auto-increment keys that were reserved from the space's sequence, each with the bucket of its row. Keys of the
   * same bucket are in the order in which their rows were sent.
   */
  readonly keys: readonly (readonly [bucket: number, key: number | bigint])[];
  readonly errors: readonly CrudError[];
}

export class RemoteSpace extends SpaceLayout {
  readonly #crud: Crud;

  private constructor(crud: Crud, ...layout: ConstructorParameters<typeof SpaceLayout>) {
    super(...layout);
    this.#crud = crud;
  }

  static async open(
    crud: Crud,
    name: string,
    use: 'read' | 'write' = 'read',
  ): Promise<RemoteSpace> {
    return new RemoteSpace(crud, name, ...(await crud.describe(name, use)));
  }

  async length(): Promise<number> {
    return Number(decode(await this.#crud.read('len', [this.name])));
  }

  /** Yields the encoded rows of the whole space, or of one bucket, page by page. */
  pages(bucket?: number): AsyncGenerator<readonly Uint8Array[]> {
    const conditions = bucket === undefined ? null : [['==', BUCKET_ID, bucket]];
    let index: Value = true;
    return readPages(async (first, last) => {
      const after = last === undefined ? null : this.#positionOf(last);
      const options = { first, batch_size: first, after, index, fullscan: true };
      const page = pageOf(await this.#crud.read('select', [this.name, conditions], options));
      index = page.index ?? index;
      return page.rows;
    });
  }

  /** Finds the stored row that has the same primary key and bucket as this one. */
  async find(tuple: Tuple): Promise<Uint8Array | undefined> {
    const locator = this.locatorOf(tuple);
    const key = this.primary.map((at) => locator[at] ?? null);
    const conditions = [['==', this.uniqueIndexes[0]?.name ?? '', key]];
    const options = { first: 1, bucket_id: locator[this.bucketField] ?? null, mode: 'write' };
    return pageOf(await this.#crud.read('select', [this.name, conditions], options)).rows[0];
  }

  async write(change: Change, rows: readonly EncodedRow[]): Promise<readonly CrudError[]> {
    return (await this.#send(`${change}_many`, rows, { noreturn: true })).errors;
  }

  /** Tries a write without storing anything, and returns the errors that `write` would return. */
  async check(change: Change, rows: readonly EncodedRow[]): Promise<readonly CrudError[]> {
    return (await this.#send(`check_${change}_many`, rows)).errors;
  }

  /** Reserves an auto-increment key from the space's sequence for each row that has no key. */
  async reserveKeys(rows: readonly EncodedRow[]): Promise<ReservedKeys> {
    const response = await this.#send('reserve_keys', rows);
    const result = decode(response.result) as { readonly rows: ReservedKeys['keys'] } | null;
    return { keys: result?.rows ?? [], errors: response.errors };
  }

  /** The import has already decided which rows keep a bucket of their own, so the cluster must not reject those. */
  async #send(
    name: CrudFunction,
    rows: readonly EncodedRow[],
    options: Readonly<Record<string, Value>> = {},
  ): Promise<CrudResponse> {
    const args = [this.name, rows.map(({ bytes }) => new EncodedValue(bytes))];
    if (!rows.some(({ tuple }) => this.#hasOwnBucket(tuple)))
      return this.#crud.call(name, args, options);
    try {
      return await this.#crud.call(name, args, { ...options, check_bucket_id: false });
    } catch (error) {
      // An instance of 0.6.0 does not know the option, and does not check buckets by default.
      if (!(error instanceof Refusal) || !error.message.includes('opts.check_bucket_id'))
        throw error;
      return this.#crud.call(name, args, options);
    }
  }

  #hasOwnBucket(tuple: Tuple): boolean {
    const isNamed = (tuple[this.bucketField] ?? null) !== null;
    return isNamed && this.storedBucketOf(tuple) !== this.bucketOf(tuple);
  }

  /** Returns the pagination cursor for a row: a copy with only its bucket and its primary key fields. */
  #positionOf(row: Uint8Array): Tuple {
    return itemsOf(row, 0).map((field, at) =>
      at === this.bucketField || this.primary.includes(at) ? new EncodedValue(field) : null,
    );
  }
}

function pageOf(result: Uint8Array): { rows: readonly Uint8Array[]; index?: Value } {
  const reader = new MsgpackReader(result);
  const page: ReturnType<typeof pageOf> = { rows: [] };
  let format: ReturnType<typeof readMetadata> = [];
  for (let left = reader.mapHeader(); left > 0; left--) {
    const key = reader.value();
    if (key === 'index') page.index = decode(result, reader.position);
    if (key === 'metadata')
      format = readMetadata(decode(result, reader.position) as { name: string }[]);
    if (key === 'rows') page.rows = itemsOf(result, reader.position);
    if (left > 1) reader.position = skip(result, reader.position);
  }
  if (filledLength(format) === 0) return page;
  // A file must hold the values that nil stands for, because the space that it is imported into may not know them.
  const rows = page.rows.map(
    (bytes) => withMissingValues(format, { bytes, start: 0, end: bytes.length }).bytes,
  );
  return { ...page, rows };
}
