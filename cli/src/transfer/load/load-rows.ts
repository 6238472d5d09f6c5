/**
 * Runs the import of one space (a table). It writes the input's rows in batches, in input order, and counts each row as
 * imported, skipped or rejected.
 */
import path from 'node:path';
import { CommandError } from '../../command-error.ts';
import { notify } from '../../console.ts';
import type { BucketAction } from '../check-row.ts';
import type { Notes } from '../notes.ts';
import { countRows, Progress } from '../progress.ts';
import { RemoteSpace } from '../remote-space.ts';
import type { SpaceLayout } from '../space-layout.ts';
import { BatchWriter, type OnConflict } from './batch-writer.ts';
import {
  type Batch,
  Batcher,
  type Entry,
  type Prefix,
  type RowSource,
  type SourceRow,
  unsettled,
} from './batches.ts';
import { Checkpoint, type CheckpointState, initialState } from './checkpoint.ts';
import { dryRunOn, writingTo } from './destination.ts';
import { RejectedFile } from './rejected-file.ts';
import { chooseStart, lastKeysAfter, type ResumeOptions, requireNoRepeat } from './resume.ts';

export interface LoadOptions extends ResumeOptions {
  readonly onConflict: OnConflict;
  readonly buckets?: BucketAction | undefined;
  readonly dryRun?: boolean;
}

/** The result of importing one space. After `--resume`, the counts include those of the earlier runs. */
export interface Loaded {
  readonly space: string;
  /** The number of rows that were imported or, in a dry run, that passed the checks. */
  readonly imported: number;
  readonly skipped: number;
  readonly rejected: number;
  /** The newest of `rejectedFiles`, or null if there is none. */
  readonly rejectedFile: string | null;
  /** The files to which rejected rows were written. The first run and each resumed run write separate files. */
  readonly rejectedFiles: readonly string[];
  /** The first few error messages. */
  readonly errors: readonly string[];
}

const ERRORS_SHOWN = 5;

/** The import of one space. A space that is not a `RemoteSpace` does not exist yet, and only gets a dry run. */
export class Load {
  readonly #space: SpaceLayout;
  readonly #options: LoadOptions & { readonly rejectedPath: string };
  readonly #notes: Notes;
  readonly #batcher: Batcher;
  readonly #writer: BatchWriter;
  /** The space that rows are written to. It is undefined in a dry run. */
  readonly #written: RemoteSpace | undefined;
  readonly #errors: string[] = [];
  #state = initialState();
  /**
   * The checkpoint of the run that is being resumed. It is cleared once the input has been read up to where that run
   * stopped.
   */
  #earlier: CheckpointState | undefined;
  /** The checkpoint file for `--resume`. It is undefined in a dry run, and if the file cannot be written. */
  #checkpoint: Checkpoint | undefined;
  #hasSent = false;
  #isNextWaiting = false;
  #mayRepeat = true;

  constructor(
    space: SpaceLayout,
    options: LoadOptions & { readonly rejectedPath: string },
    notes: Notes,
  ) {
    this.#space = space;
    this.#options = options;
    this.#notes = notes;
    this.#written = options.dryRun !== true && space instanceof RemoteSpace ? space : undefined;
    const send = this.#written === undefined ? dryRunOn(space) : writingTo(this.#written);
    this.#writer = new BatchWriter(space, send, options.onConflict);
    this.#batcher = new Batcher(space, options.buckets);
  }

  async run(source: RowSource): Promise<Loaded> {
    using file = new RejectedFile(this.#options.rejectedPath, source.rejectedHeader);
    using progress = new Progress(this.#space.name);
    using handlers = new DisposableStack();
    handlers.use(onInterruption(() => notify(this.#soFar())));
    let writing = Promise.resolve();
    try {
      for await (const batch of this.#batcher.batches(source.rows, (row) => this.#start(row))) {
        this.#isNextWaiting = true;
        await writing;
        this.#isNextWaiting = false;
        progress.show(batch.prefix.rows - batch.entries.length, source.share());
        writing = this.#load(batch, file);
        // This write is awaited only after the next batch has been read. The empty handler keeps Node from reporting an
        // unhandled rejection in the meantime.
        writing.catch(() => undefined);
      }
      await writing;
      if (this.#earlier !== undefined)
        throw changedInput(this.#earlier.inFlight ?? this.#earlier.settled);
    } catch (error) {
      await writing.catch(() => undefined);
      throw new CommandError(`${(error as Error).message}\n${this.#soFar()}`);
    }
    const { imported, skipped, rejected, rejectedFiles } = this.#state;
    const files = { rejectedFile: rejectedFiles.at(-1) ?? null, rejectedFiles };
    return { space: this.#space.name, imported, skipped, rejected, ...files, errors: this.#errors };
  }

  /** Deletes the checkpoint. Call this only when the whole command has finished, so that nothing is left to resume. */
  finish(): void {
    this.#checkpoint?.remove();
  }

  async #start(first: SourceRow): Promise<void> {
    const space = this.#space;
    if (!(space instanceof RemoteSpace)) return;
    const { rejectedPath } = this.#options;
    const folder = rejectedPath.startsWith('/dev/') ? '.' : path.dirname(rejectedPath);
    const checkpoint = new Checkpoint(folder, space.name, first.rejected(''));
    const earlier = await chooseStart(space, checkpoint, this.#options, this.#notes);
    if (this.#written !== undefined) this.#checkpoint = checkpoint;
    if (earlier === undefined) return;
    notify(`${space.name}: resuming after ${countRows(earlier.settled.rows)}.`);
    this.#earlier = earlier;
    this.#state = structuredClone(earlier);
    this.#mayRepeat = false;
    this.#batcher.cuts = [earlier.settled.rows, earlier.inFlight?.rows ?? 0];
  }

  async #load({ entries, prefix }: Batch, file: RejectedFile): Promise<void> {
    if (this.#earlier === undefined) await this.#prepare(entries);
    else if (this.#catchUp(this.#earlier, { entries, prefix }) === 'settled') return;
    const keys = entries.map(({ key }) => key?.toString() ?? null);
    this.#state.inFlight = { ...prefix, keys: keys.some((key) => key !== null) ? keys : [] };
    this.#save();
    this.#hasSent ||= this.#written !== undefined && unsettled(entries).length > 0;
    await this.#writer.write(entries);
    this.#count(entries, file);
    this.#state.settled = prefix;
    this.#state.inFlight = null;
    // A batch that is waiting saves this state at once, unless it has to ask the cluster for keys first.
    if (!this.#isNextWaiting || this.#space.sequenceField !== undefined) this.#save();
  }

  async #prepare(entries: readonly Entry[]): Promise<void> {
    const space = this.#space;
    if (this.#mayRepeat && space instanceof RemoteSpace)
      this.#mayRepeat = !(await requireNoRepeat(space, entries, this.#options.onConflict));
    if (!unsettled(entries).some(({ encoded }) => space.needsKey(encoded.tuple))) return;
    this.#state.hasGeneratedKeys = true;
    if (this.#written !== undefined) await this.#writer.reserveKeys(entries);
  }

  /**
   * Compares a batch with the checkpoint of the interrupted run. Returns `settled` if that run finished the batch, and
   * `open` if the batch still has to be sent. If the batch was in flight, its rows get the same auto-increment keys as
   * in that run, so that resending them cannot store them twice.
   */
  #catchUp({ settled, inFlight }: CheckpointState, { entries, prefix }: Batch): 'settled' | 'open' {
    if (prefix.rows < settled.rows) return 'settled';
    const expected = prefix.rows === settled.rows ? settled : (inFlight ?? settled);
    if (prefix.digest !== expected.digest) throw changedInput(expected);
    if (expected === (inFlight ?? settled)) this.#earlier = undefined;
    if (expected !== inFlight) return 'settled';
    const keys = new Map(entries.map((entry, at) => [entry, inFlight.keys[at] ?? null]));
    for (const entry of unsettled(entries)) {
      const key = keys.get(entry) ?? null;
      if (key !== null) this.#writer.giveKey(entry, BigInt(key));
      entry.isInDoubt = true;
    }
    return 'open';
  }

  #count(entries: readonly Entry[], file: RejectedFile): void {
    const state = this.#state;
    const lines = entries.flatMap(({ row, outcome }) => {
      if (typeof outcome !== 'object') return [];
      const error = `${row.place()}: ${outcome.rejected}`;
      if (this.#errors.length < ERRORS_SHOWN) this.#errors.push(error);
      return [row.rejected(error)];
    });
    if (lines.length > 0) {
      file.add(lines.join(''));
      if (!state.rejectedFiles.includes(file.path)) state.rejectedFiles.push(file.path);
    }
    const imported = entries.filter(({ outcome }) => outcome === 'imported');
    state.imported += imported.length;
    state.rejected += lines.length;
    state.skipped += entries.length - imported.length - lines.length;
    state.lastKeys = lastKeysAfter(this.#space, imported, state.lastKeys);
  }

  #save(): void {
    const checkpoint = this.#checkpoint;
    try {
      checkpoint?.write(this.#state);
    } catch (error) {
      const why = `the checkpoint cannot be written (${(error as Error).message})`;
      // If an older checkpoint is still on disk, the import must stop. Otherwise a later `--resume` would start from
      // that checkpoint, and send the rows after it a second time.
      if (checkpoint?.read() !== undefined) throw new CommandError(why);
      this.#checkpoint = undefined;
      this.#notes.warn(
        `${why}, so this import cannot be resumed. The checkpoint is stored next to the --rejected file.`,
      );
    }
  }

  #soFar(): string {
    const { name } = this.#space;
    const { imported, rejectedFiles, hasGeneratedKeys } = this.#state;
    if (!this.#hasSent) return `Nothing was imported into ${name} by this run.`;
    const saved =
      rejectedFiles.length === 0 ? '' : ` Rejected rows are in ${rejectedFiles.join(', ')}.`;
    const withoutCheckpoint = hasGeneratedKeys
      ? 'It has no checkpoint, and its keys come from a sequence: delete its rows before you run it again.'
      : 'To continue, run it again with --on-conflict skip.';
    const advice =
      this.#checkpoint === undefined
        ? withoutCheckpoint
        : `To continue, run it again with --resume, which reads ${this.#checkpoint.path}.`;
    return `The import stopped after at least ${countRows(imported)} of ${name}.${saved} ${advice}`;
  }
}

function changedInput({ rows }: Prefix): CommandError {
  return new CommandError(
    `the import cannot be resumed, because the first ${countRows(rows)} of the input differ from those that it had read. Use the same options, and undo changes to these rows; rejected rows are corrected in their own file.`,
  );
}

/** Runs `say` on an interrupting signal, and then lets the signal end the process. */
function onInterruption(say: () => void): Disposable {
  const signals = ['SIGINT', 'SIGTERM'] as const;
  const handle = (signal: NodeJS.Signals): void => {
    say();
    process.kill(process.pid, signal);
  };
  // With --kubernetes, an earlier listener exits the process, so this one must come first.
  for (const signal of signals) process.prependOnceListener(signal, handle);
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) process.off(signal, handle);
    },
  };
}
