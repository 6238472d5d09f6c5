/** Caches the newest WAL batches, so that up-to-date followers are served without disk reads. */
import { Queue } from '../../../foundation/queue.ts';
import { copyPayload } from '../../core/payload-slabs.ts';
import { type Batch, lastSequence } from './log-format.ts';
import { PayloadChunks, type StoredPayload } from './payload-chunks.ts';

/**
 * The approximate memory of a batch besides its payload: the object, its typed array and buffer, and the room for its
 * header. Under a light load each write is a batch, and this is most of its size.
 */
const BATCH_OVERHEAD_BYTES = 384;

/** Under constant writes, this many rounds of the WAL syncer take five minutes. */
const ROUNDS_KEPT = 100;

/** This many of the newest batches stay in their own buffers, so that followers that keep up cause no copy. */
const UNMOVED_BATCHES = 4;

type Kept = Omit<Batch, 'payload'> & StoredPayload;
type Batches<Each extends Batch> = Pick<Queue<Each>, 'at' | 'length'>;

export class RecentBatches {
  readonly #maxBytes: number;
  readonly #batches = new Queue<Kept>();
  readonly #chunks: PayloadChunks;
  /** The first row of the newest batch at each of the last calls of `age`. */
  readonly #rounds = new Queue<number>();
  #bytes = 0;

  /** The last batch is kept even if it takes more memory than `maxBytes`. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#chunks = new PayloadChunks(maxBytes);
  }

  /** The memory of the batches, or 0 if only the last one is kept. */
  get bytes(): number {
    return this.#batches.length > 1 ? this.#bytes : 0;
  }

  add(batch: Batch): void {
    const { term, firstSequence, rowCount, payload } = batch;
    this.#batches.push({ term, firstSequence, rowCount, payload, chunk: undefined });
    this.#bytes += memoryOf(batch);
    while (this.#bytes > this.#maxBytes && this.#batches.length > 1) this.#evict();
    const aged = this.#batches.length - 1 - UNMOVED_BATCHES;
    if (aged >= 0) this.#chunks.store(this.#batches.at(aged) as Kept);
  }

  /**
   * Evicts the batches that have outlived `ROUNDS_KEPT` calls. Under a light load, the cache would otherwise grow for
   * hours, with rows that every reader already has.
   */
  age(): void {
    this.#rounds.push(this.#batches.at(this.#batches.length - 1)?.firstSequence ?? 0);
    if (this.#rounds.length <= ROUNDS_KEPT) return;
    const oldest = this.#rounds.shift() ?? 0;
    while ((this.#batches.first?.firstSequence ?? oldest) < oldest) this.#evict();
  }

  #evict(): void {
    this.#forget(this.#batches.shift() as Kept);
  }

  #forget(batch: Kept): void {
    this.#bytes -= memoryOf(batch);
    this.#chunks.release(batch);
  }

  /** Whether no row after `sequence` has been evicted. */
  covers(sequence: number): boolean {
    const oldest = this.#batches.first;
    return oldest !== undefined && oldest.firstSequence <= sequence + 1;
  }

  /** Returns the batches with rows after `sequence`, or undefined if some of them may have been evicted. */
  behind(sequence: number, maxBytes: number): readonly Batch[] | undefined {
    if (!this.covers(sequence)) return undefined;
    return batchesBehind(this.#batches, sequence, maxBytes).map(forReader);
  }

  /** Returns the batches with rows after `sequence` that have not been evicted. */
  allBehind(sequence: number): readonly Batch[] {
    return batchesBehind(this.#batches, sequence, Number.POSITIVE_INFINITY).map(forReader);
  }

  /** Forgets all rows after `sequence`. */
  truncate(sequence: number): void {
    const all = [...this.#batches];
    this.#batches.clear();
    this.#rounds.clear();
    for (const batch of all) {
      if (lastSequence(batch) <= sequence) this.#batches.push(batch);
      else this.#forget(batch);
    }
  }
}

/** A reader may keep a batch for longer than the cache does, so it never gets memory that will be used again. */
function forReader({ term, firstSequence, rowCount, payload, chunk }: Kept): Batch {
  const own = chunk === undefined ? payload : copyPayload(payload, 0, payload.length);
  return { term, firstSequence, rowCount, payload: own };
}

function memoryOf({ payload }: Batch): number {
  return payload.length + BATCH_OVERHEAD_BYTES;
}

/** Returns the batches with rows after `sequence`, up to `maxBytes` of payload, but at least one if there is any. */
export function batchesBehind<Each extends Batch>(
  batches: Batches<Each>,
  sequence: number,
  maxBytes: number,
): readonly Each[] {
  const found: Each[] = [];
  let bytes = 0;
  for (let index = firstBehind(batches, sequence); index < batches.length; index++) {
    const batch = batches.at(index) as Each;
    bytes += batch.payload.length;
    if (bytes > maxBytes && found.length > 0) break;
    found.push(batch);
  }
  return found;
}

/** Returns the index of the first batch with a row after `sequence`. */
function firstBehind(batches: Batches<Batch>, sequence: number): number {
  // An up-to-date follower lacks only the newest batch.
  const newest = batches.length - 1;
  if (newest >= 0 && batches.at(newest)?.firstSequence === sequence + 1) return newest;
  let low = 0;
  let high = batches.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const batch = batches.at(middle);
    if (batch !== undefined && lastSequence(batch) <= sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}
