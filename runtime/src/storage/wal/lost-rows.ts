/**
 * Saves the rows that were truncated from this WAL because their leader was deposed and the new leader did not have
 * them. They are kept in `lost/<term>.xlog` until a merge has applied or listed them.
 *
 * Normally no client was told that these rows were written, because they had not reached all in-sync replicas. There
 * are two exceptions. The space or the request may have required only the leader's own WAL. Or the new leader was
 * promoted by force, and may then lack even rows that all in-sync replicas had. A file raises an issue unless its origin
 * rules out both.
 *
 * The rows are saved before the WAL is truncated, so a crash between the two steps does not lose them. Rows that could
 * not be saved, or whose file was damaged later, are counted in `unsaved`.
 */
import { z } from 'zod';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { inSlices, type SliceOptions } from '../../foundation/async/slices.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { RowCodec } from '../core/rows.ts';
import { renameDamaged } from '../damaged-files.ts';
import type { Disk } from '../disk.ts';
import { JsonFile } from '../small-files/json-file.ts';
import {
  type Batch,
  encodeBatches,
  encodeHeader,
  type FoundBatch,
  FRAME,
  HEADER,
  lastSequence,
  nextBatch,
  readHeader,
  validBatches,
} from './core/log-format.ts';
import { isHarmless, type LostFile, type LostOrigin, lostOriginSchema } from './core/lost-file.ts';
import { countRows, type RowRanges, rowsOf, without } from './core/row-ranges.ts';
import { readAroundDamage } from './salvage.ts';
import { UnsavedRows } from './unsaved-rows.ts';

const FOLDER = 'lost';
const PIECE_BYTES = 256 * 1024;
const originSchema = lostOriginSchema.extend({ v: z.literal(1) });

/** A part of a file that is read at once. It ends at the offset `end`, with the row `last`. */
interface Piece {
  readonly end: number;
  readonly last: number;
}

interface KeptFile {
  readonly file: LostFile;
  readonly count: number;
  readonly pieces: readonly Piece[];
  readonly rows: RowRanges;
  readonly isDamaged: boolean;
}

export class LostRows {
  readonly unsaved: UnsavedRows;
  readonly #disk: Disk;
  readonly #codec: RowCodec;
  readonly #slices: SliceOptions;
  readonly #kept = new Map<number, KeptFile>();

  constructor(disk: Disk, codec: RowCodec, clock: Clock) {
    this.#slices = { clock, sliceMs: 10, pauseRatio: 0 };
    this.#disk = disk;
    this.#codec = codec;
    this.unsaved = new UnsavedRows(disk);
  }

  async load(): Promise<void> {
    await this.unsaved.load();
    for (const name of await this.#disk.list(FOLDER))
      if (/^\d+\.xlog$/.test(name)) await this.#load(Number.parseInt(name, 10));
  }

  /**
   * Saves batches that are about to be truncated from the WAL, merging them into one file per term. A term is skipped
   * if its only row is the `begin-term` marker, which carries no data.
   */
  async keep(batches: readonly Batch[], origin?: LostOrigin): Promise<void> {
    for (const [term, unsorted] of Map.groupBy(batches, (batch) => batch.term)) {
      const cut = inOrder(unsorted);
      if (this.#count(cut) === 0) continue;
      const before = await this.#readForRewrite(term);
      const all = before.length === 0 ? cut : inOrder(before.concat(cut));
      const saved = origin && (await this.#saveOrigin(term, origin));
      const bytes = await encoded(all, this.#slices);
      await this.#disk.writeAtomic(rowsPath(term), bytes);
      await this.#note(term, bytes, saved ?? this.#kept.get(term)?.file.origin ?? null);
    }
  }

  /** Durably records those of `rows` that no file has, and returns their number. */
  async giveUp(rows: RowRanges): Promise<number> {
    this.unsaved.note(rows, this.#saved);
    await this.unsaved.store();
    return countRows(this.notSaved(rows));
  }

  notSaved(rows: RowRanges): RowRanges {
    return without(rows, this.#saved);
  }

  get #saved(): RowRanges {
    return [...this.#kept.values()].flatMap(({ rows }) => rows);
  }

  /** The number of lost rows over all terms. */
  get count(): number {
    return [...this.#kept.values()].reduce((sum, { count }) => sum + count, 0);
  }

  /** The number of lost rows that may have been acknowledged. */
  get countInDoubt(): number {
    const inDoubt = [...this.#kept.values()].filter(({ file }) => !isHarmless(file));
    return inDoubt.reduce((sum, { count }) => sum + count, 0);
  }

  /** Describes a term's file if it has rows, and none of them was ever acknowledged. */
  describeHarmless(term: number): string | undefined {
    const kept = this.#kept.get(term);
    if (kept === undefined || kept.count === 0 || !isHarmless(kept.file)) return undefined;
    return `The leader lacks ${kept.count} rows that were written in term ${term}. The replica set never acknowledged them, so nothing has to be done. They are kept in ${rowsPath(term)}.`;
  }

  /** Returns the files that have rows, and forgets those that a user has deleted. */
  async files(): Promise<readonly LostFile[]> {
    for (const term of [...this.#kept.keys()]) {
      if ((await this.#disk.size(rowsPath(term))) === undefined) this.#kept.delete(term);
    }
    return [...this.#kept.values()].flatMap(({ file, count }) => (count > 0 ? [file] : []));
  }

  /** Looks for deleted files in the background, so that their issues end. If the disk fails, the issues stay. */
  refresh(): void {
    this.files().catch(() => undefined);
  }

  /** Returns the next batches of a term that have rows from `sequence` on, or none at the end of the file. */
  async read(term: number, sequence: number): Promise<readonly Batch[]> {
    const pieces = this.#kept.get(term)?.pieces ?? [];
    const at = pieces.findIndex(({ last }) => last >= sequence);
    const piece = pieces[at];
    if (piece === undefined) return [];
    const start = pieces[at - 1]?.end ?? 0;
    const bytes = await this.#disk.readPart(rowsPath(term), start, piece.end - start);
    const batches = validBatches(bytes ?? new Uint8Array());
    if (!fills(batches, start === 0 ? HEADER : 0, piece.end - start)) await this.#load(term);
    return batches
      .filter((batch) => lastSequence(batch) >= sequence)
      .map(({ firstSequence, rowCount, payload }) => ({ term, firstSequence, rowCount, payload }));
  }

  /** Deletes a file, unless it has gained rows since it was described. */
  async remove({ term, first, last }: Omit<LostFile, 'origin'>): Promise<void> {
    const kept = this.#kept.get(term);
    if (kept?.file.first !== first || kept.file.last !== last) return;
    await this.unsaved.store();
    await (kept.isDamaged
      ? renameDamaged(this.#disk, rowsPath(term))
      : this.#disk.remove(rowsPath(term)));
    this.#kept.delete(term);
    await this.#disk.remove(originFile(term).path);
  }

  /** `missingOf` counts the lost rows of a file's term that the file lacks. */
  issues(
    isMerged: (file: LostFile) => boolean = () => false,
    missingOf: (file: LostFile) => number = () => 0,
  ): readonly RaisedIssue[] {
    return [...this.#kept.values()]
      .filter(({ file, count }) => count > 0 && !isHarmless(file) && !isMerged(file))
      .map(({ file, file: { term }, count }) => {
        const message =
          `${count} rows of term ${term} are not in the data: their leader was deposed, and the new leader ` +
          'did not have them. The writes may have been acknowledged if the promotion was forced, if a disk was lost or restored, ' +
          'or if they did not wait for the in-sync members (ack: local, failover mode eventual). This instance cannot rule that out. ' +
          `They are kept in ${rowsPath(term)}. Recover them with "tonearm repair merge" before this instance or its ` +
          `volume is removed, or remove the file.${describeMissing(missingOf(file))}`;
        return raise('warning', 'lost-rows', message);
      });
  }

  /** Reads a term's file, and counts the rows that damage has taken from it. */
  async #load(term: number): Promise<Uint8Array | undefined> {
    const bytes = await readAroundDamage(this.#disk, rowsPath(term));
    if (bytes === undefined) return undefined;
    const kept = await this.#note(term, bytes, await this.#readOrigin(term));
    this.unsaved.note(writtenRows(kept, bytes), kept.rows);
    // If this fails, the file shows the damage again. It is not removed or rewritten until the record is stored.
    await this.unsaved.store().catch(() => undefined);
    return bytes;
  }

  async #readForRewrite(term: number): Promise<readonly Batch[]> {
    const bytes = await this.#load(term);
    if (bytes === undefined) return [];
    if (this.#kept.get(term)?.isDamaged === true) {
      await this.unsaved.store();
      await this.#disk.writeAtomic(`${rowsPath(term)}.copy`, bytes);
      await renameDamaged(this.#disk, `${rowsPath(term)}.copy`);
    }
    return batchesIn(bytes, this.#slices);
  }

  async #note(term: number, bytes: Uint8Array, origin: LostOrigin | null): Promise<KeptFile> {
    const batches = await batchesIn(bytes, this.#slices);
    const pieces: Piece[] = [];
    for (const [at, batch] of batches.entries()) {
      const isFull = batch.end - (pieces.at(-1)?.end ?? 0) >= PIECE_BYTES;
      if (isFull || at === batches.length - 1)
        pieces.push({ end: batch.end, last: lastSequence(batch) });
    }
    const [first, last] = [batches[0]?.firstSequence ?? 0, pieces.at(-1)?.last ?? 0];
    const file = { term, first, last, origin };
    const isDamaged = !fills(batches, HEADER, bytes.length);
    const kept = { file, count: this.#count(batches), pieces, rows: rowsOf(batches), isDamaged };
    this.#kept.set(term, kept);
    return kept;
  }

  /** The names from an earlier truncation win, because they describe the later rows of the term. */
  async #saveOrigin(
    term: number,
    { runs, spaces, fields, migrations, unacknowledged }: LostOrigin,
  ): Promise<LostOrigin> {
    const earlier = this.#kept.get(term)?.file.origin;
    const proven = unacknowledged?.term === term ? unacknowledged : earlier?.unacknowledged;
    const origin = {
      runs: runs.filter((run) => run.term <= term),
      spaces: { ...spaces, ...earlier?.spaces },
      fields: { ...fields, ...earlier?.fields },
      migrations: earlier?.migrations ?? migrations,
      ...(proven && { unacknowledged: proven }),
    };
    await originFile(term).write(this.#disk, { v: 1, ...origin });
    return origin;
  }

  async #readOrigin(term: number): Promise<LostOrigin | null> {
    const record = await originFile(term).read(this.#disk);
    if (record === undefined) return null;
    const { v: _version, ...origin } = record;
    return origin;
  }

  /** Counts the data rows in one term's sorted batches. Only the first can be the marker that begins the term. */
  #count(batches: readonly Batch[]): number {
    const [first] = batches;
    const isMarker =
      first?.rowCount === 1 && this.#codec.decode(first.payload)[0]?.kind === 'begin-term';
    return batches.reduce((sum, { rowCount }) => sum + rowCount, isMarker ? -1 : 0);
  }
}

/** Sorts one term's batches. Of two that begin with the same row, the later one stays. */
function inOrder(batches: readonly Batch[]): readonly Batch[] {
  return batches
    .toSorted((a, b) => a.firstSequence - b.firstSequence)
    .filter((batch, at, all) => batch.firstSequence !== all[at + 1]?.firstSequence);
}

/** Like `validBatches`, but lets other work run, because a file may have millions of batches. */
async function batchesIn(bytes: Uint8Array, slices: SliceOptions): Promise<readonly FoundBatch[]> {
  const found: FoundBatch[] = [];
  await inSlices(() => {
    const batch = nextBatch(bytes, found.at(-1)?.end ?? 0);
    if (batch !== undefined) found.push(batch);
    return batch !== undefined;
  }, slices);
  return found;
}

/** Whether there is nothing but these batches between two offsets. */
function fills(batches: readonly FoundBatch[], from: number, to: number): boolean {
  return batches.reduce((sum, { payload }) => sum + FRAME + payload.length, from) === to;
}

/**
 * Returns the rows that were written to a file. Its header has the first, and its origin the last. If the file has no
 * origin, damage at its end counts as one row.
 */
function writtenRows({ file, pieces }: KeptFile, bytes: Uint8Array): RowRanges {
  const { term, origin } = file;
  const run = origin?.runs.find((one) => one.term === term);
  const first = readHeader(bytes)?.sequence ?? (file.first || (run?.first ?? 0) + 1);
  const isEndDamaged = pieces.at(-1)?.end !== bytes.length;
  const last = Math.max(first, file.last + Number(isEndDamaged), run?.last ?? 0);
  return [{ term, first, last }];
}

function describeMissing(rows: number): string {
  if (rows === 0) return '';
  return ` The file lacks the ${rows} lost rows before these, which the WAL no longer had.`;
}

function rowsPath(term: number): string {
  return `${FOLDER}/${term}.xlog`;
}

/** Releases up to 0.3.0 saved no origin. A damaged one counts as missing, so that the instance still starts. */
function originFile(term: number): JsonFile<z.infer<typeof originSchema>> {
  return new JsonFile(`${FOLDER}/${term}.json`, { schema: originSchema, ifDamaged: 'missing' });
}

async function encoded(batches: readonly Batch[], slices: SliceOptions): Promise<Uint8Array> {
  const size = batches.reduce((sum, { payload }) => sum + FRAME + payload.length, HEADER);
  const bytes = new Uint8Array(size);
  bytes.set(encodeHeader({ sequence: batches[0]?.firstSequence ?? 1, checksum: 0 }));
  let [at, offset, checksum] = [0, HEADER, 0];
  await inSlices(() => {
    const next = encodeBatches(batches.slice(at, ++at), checksum, 0);
    bytes.set(next.bytes, offset);
    offset += next.bytes.length;
    ({ checksum } = next);
    return at < batches.length;
  }, slices);
  return bytes;
}
