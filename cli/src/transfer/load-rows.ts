/** Writes the rows of any source to a space in batches, in their order. Each row ends up imported, skipped or rejected. */
import type { Tuple } from '@tonearm/runtime/wire';
import { CommandError } from '../command-error.ts';
import { type BucketAction, encodeRow } from './check-row.ts';
import { RowFault } from './fields.ts';
import { countRows, Progress } from './progress.ts';
import { RejectedFile } from './rejected-file.ts';
import type { CrudError, RemoteSpace } from './remote-space.ts';

export interface SourceRow {
  /** Such as "line 7". */
  readonly place: string;
  /** Throws `RowFault`. `hasOwnBucket`: the application chose a bucket that does not follow from the sharding key. */
  read(): { readonly tuple: Tuple; readonly hasOwnBucket?: boolean };
  /** Its line in the file of rejected rows. */
  rejected(error: string): string;
}

export interface RowSource {
  readonly rows: AsyncIterable<readonly SourceRow[]>;
  readonly rejectedHeader: string;
  /** How much has been read, from 0 to 1, if that is known. */
  share(): number | undefined;
}

export interface LoadOptions {
  readonly onConflict: 'reject' | 'skip' | 'replace';
  readonly buckets?: BucketAction | undefined;
  readonly dryRun?: boolean;
}

export interface Loaded {
  readonly space: string;
  /** In a dry run, the rows that passed the checks. */
  imported: number;
  skipped: number;
  rejected: number;
  rejectedFile: string | null;
  /** The first few. */
  readonly errors: string[];
}

interface Pending {
  readonly row: SourceRow;
  readonly bytes: Uint8Array;
}

const BATCH_ROWS = 1000;
const BATCH_BYTES = 1024 * 1024;
const ATTEMPTS = 3;
const ERRORS_SHOWN = 5;
/** Any other error is about the cluster, not about the row. */
const ROW_ERRORS = ['TUPLE_INVALID', 'DUPLICATE_KEY', 'REQUEST_INVALID'];

export async function loadRows(
  space: RemoteSpace,
  source: RowSource,
  options: LoadOptions & { readonly rejectedPath: string },
): Promise<Loaded> {
  using file = new RejectedFile(options.rejectedPath, source.rejectedHeader);
  using progress = new Progress(space.name);
  const load = new Load(space, options, file);
  const { result } = load;
  let writing = Promise.resolve();
  try {
    for await (const batch of load.batches(source.rows)) {
      await writing;
      progress.show(result.imported + result.skipped + result.rejected, source.share());
      writing = load.write(batch);
      // It is awaited only after the next batch has been read.
      writing.catch(() => undefined);
    }
    await writing;
    return result;
  } catch (error) {
    await writing.catch(() => undefined);
    throw new CommandError(`${(error as Error).message}${soFar(result, load.hasSent)}`);
  }
}

function soFar({ space, imported, rejectedFile }: Loaded, hasSent: boolean): string {
  if (!hasSent) return `\nNothing was imported into ${space}.`;
  const saved = rejectedFile === null ? '' : ` Rejected rows are in ${rejectedFile}.`;
  return `\nThe import stopped after at least ${countRows(imported)} of ${space}.${saved} To continue, run it again with --on-conflict skip.`;
}

class Load {
  readonly result: Loaded;
  hasSent = false;
  readonly #space: RemoteSpace;
  readonly #options: LoadOptions;
  readonly #file: RejectedFile;

  constructor(space: RemoteSpace, options: LoadOptions, file: RejectedFile) {
    this.#space = space;
    this.#options = options;
    this.#file = file;
    const counts = { imported: 0, skipped: 0, rejected: 0 };
    this.result = { space: space.name, ...counts, rejectedFile: null, errors: [] };
  }

  async *batches(chunks: RowSource['rows']): AsyncGenerator<readonly Pending[]> {
    let batch: Pending[] = [];
    let [rows, size] = [0, 0];
    for await (const chunk of chunks) {
      for (const row of chunk) {
        const bytes = this.#encode(row);
        if (bytes !== undefined) batch.push({ row, bytes });
        size += bytes?.length ?? 0;
        if (++rows < BATCH_ROWS && size < BATCH_BYTES) continue;
        yield batch;
        [batch, rows, size] = [[], 0, 0];
      }
    }
    yield batch;
  }

  async write(batch: readonly Pending[]): Promise<void> {
    if (this.#options.dryRun === true) {
      this.result.imported += batch.length;
      return;
    }
    const change = this.#options.onConflict === 'replace' ? 'replace' : 'insert';
    for (let attempt = 1, left = batch; left.length > 0; attempt++) {
      this.hasSent = true;
      const sent = left;
      const errors = await this.#space.write(
        change,
        sent.map(({ bytes }) => bytes),
      );
      const failure = errors.find((error) => !isOfRow(error));
      left = this.#settle(sent, errors, attempt > 1);
      if (failure !== undefined && attempt === ATTEMPTS)
        throw new CommandError(`${failure.err} (${failure.code})`);
    }
  }

  /** Returns the rows to send again. */
  #settle(
    sent: readonly Pending[],
    errors: readonly CrudError[],
    isRetry: boolean,
  ): readonly Pending[] {
    if (errors.some(({ at }) => at === undefined)) return sent;
    const byPosition = new Map(errors.map((error) => [error.at, error]));
    return sent.filter(({ row }, at) => {
      const error = byPosition.get(at);
      if (error === undefined) this.result.imported++;
      else if (!isOfRow(error)) return true;
      else if (error.code !== 'DUPLICATE_KEY') this.#reject(row, error.err);
      else if (this.#options.onConflict === 'skip') this.result.skipped++;
      else
        this.#reject(
          row,
          `${error.err}${isRetry ? ' A retry of this import may have met its own row.' : ''}`,
        );
      return false;
    });
  }

  #encode(row: SourceRow): Uint8Array | undefined {
    try {
      const { tuple, hasOwnBucket = false } = row.read();
      const buckets = this.#options.buckets ?? (hasOwnBucket ? 'keep' : 'check');
      return encodeRow(this.#space, tuple, buckets);
    } catch (error) {
      if (!(error instanceof RowFault)) throw error;
      this.#reject(row, error.message);
      return undefined;
    }
  }

  #reject(row: SourceRow, why: string): void {
    const error = `${row.place}: ${why}`;
    this.#file.add(row.rejected(error));
    this.result.rejected++;
    this.result.rejectedFile = this.#file.path;
    if (this.result.errors.length < ERRORS_SHOWN) this.result.errors.push(error);
  }
}

function isOfRow({ code, kind }: CrudError): boolean {
  return kind === 'failed' && ROW_ERRORS.includes(code);
}
