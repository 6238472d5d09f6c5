/** Finds the frames of a run (`request-run.ts`), by comparing them with the shape of an earlier request. */
import { VIEW_SLACK, WORD_BYTES } from '../msgpack/words.ts';
import { requestType } from './protocol.ts';
import type { RequestFields } from './request-fields.ts';
import type { RequestRun } from './request-run.ts';

const UINT_8 = 0xcc;
const UINT_16 = 0xcd;
const UINT_32 = 0xce;
/** The size of the largest length prefix that a frame of a run may have. */
const PREFIX_BYTES_MAX = 5;

/** The part of a `RequestShape` that a pattern is made from. */
interface Layout
  extends Readonly<
    Pick<RequestFields, 'type' | 'space' | 'index' | 'iterator' | 'limit' | 'offset' | 'isWhole'>
  > {
  readonly syncAt: number;
  readonly bucketAt: number;
  readonly lastAt: number;
  readonly isKeyLast: boolean;
}

export interface RunLimits {
  requests: number;
  /** The limit on the size of one frame. */
  frameBytes: number;
}

export class RunPattern {
  readonly #shape: Layout;
  /** Three numbers for each word before the last value: its offset, its bits, and a mask of those that must match. */
  readonly #words: readonly number[];
  readonly #syncBytes: number;

  private constructor(shape: Layout, beginning: Uint8Array) {
    const { syncAt, bucketAt } = shape;
    this.#shape = shape;
    this.#syncBytes = 1 << ((beginning[syncAt] as number) - UINT_8);
    const varies = (at: number): boolean =>
      (at > syncAt && at <= syncAt + this.#syncBytes) ||
      (bucketAt >= 0 && at > bucketAt && at <= bucketAt + WORD_BYTES);
    this.#words = wordsOf(beginning, varies);
  }

  /** Returns undefined if requests of this shape form no runs. `beginning` is a frame up to its last value. */
  static of(shape: Layout, beginning: Uint8Array): RunPattern | undefined {
    const { type, isKeyLast, bucketAt } = shape;
    const isRead = type === requestType.SELECT && isKeyLast && shape.offset === 0;
    const isWrite = (type === requestType.INSERT || type === requestType.REPLACE) && !isKeyLast;
    const hasUsualBucket = bucketAt < 0 || beginning[bucketAt] === UINT_32;
    const isSuitable = shape.isWhole && (isRead || isWrite) && hasUsualBucket;
    return isSuitable ? new RunPattern(shape, beginning) : undefined;
  }

  /** Adds the complete frames that match to an empty run. `start` is the offset of a length prefix. */
  gather(run: RequestRun, start: number, end: number, limits: RunLimits): void {
    const { view, starts, ends } = run;
    const { lastAt } = this.#shape;
    const last = Math.min(end, view.byteLength - VIEW_SLACK);
    let count = 0;
    for (
      let at = start;
      count < limits.requests && at + PREFIX_BYTES_MAX + lastAt < last;
      count++
    ) {
      const code = view.getUint8(at);
      const frame = at + (code < 0x80 ? 1 : 1 + (1 << (code & 3)));
      const length = lengthAt(view, at, code);
      if (length <= lastAt || length > limits.frameBytes || frame + length > last) break;
      if (!this.#matches(view, frame) || !this.#readHeader(run, count, frame)) break;
      at = frame + length;
      starts[count] = frame + lastAt;
      ends[count] = at;
    }
    run.count = count;
    this.#describe(run);
  }

  #matches(view: DataView, frame: number): boolean {
    const words = this.#words;
    let difference = 0;
    for (let i = 0; i < words.length; i += 3) {
      const word = view.getInt32(frame + (words[i] as number), true);
      difference |= (word ^ (words[i + 1] as number)) & (words[i + 2] as number);
    }
    return difference === 0;
  }

  /** Returns false for the bucket id 0, which means that the request names no bucket after all. */
  #readHeader(run: RequestRun, i: number, frame: number): boolean {
    const { view } = run;
    const { syncAt, bucketAt } = this.#shape;
    const first = view.getInt32(frame + syncAt + 1);
    if (this.#syncBytes > WORD_BYTES) {
      run.syncHighs[i] = first;
      run.syncLows[i] = view.getInt32(frame + syncAt + 1 + WORD_BYTES);
    } else {
      run.syncHighs[i] = 0;
      run.syncLows[i] = first >>> (8 * (WORD_BYTES - this.#syncBytes));
    }
    if (bucketAt < 0) return true;
    run.bucketIds[i] = view.getInt32(frame + bucketAt + 1);
    return run.bucketIds[i] !== 0;
  }

  #describe(run: RequestRun): void {
    const shape = this.#shape;
    run.type = shape.type;
    run.space = shape.space;
    run.index = shape.index;
    run.iterator = shape.iterator;
    run.limit = shape.limit;
    run.hasBuckets = shape.bucketAt >= 0;
  }
}

/** Reads a length prefix whose first byte is `code`. The result is negative if the prefix is invalid or unusual. */
function lengthAt(view: DataView, at: number, code: number): number {
  if (code === UINT_32) return view.getInt32(at + 1);
  if (code < 0x80) return code;
  if (code === UINT_8) return view.getUint8(at + 1);
  return code === UINT_16 ? view.getUint16(at + 1) : -1;
}

/** The last word overlaps the one before it, so that no byte after `beginning` is compared. */
function wordsOf(beginning: Uint8Array, varies: (at: number) => boolean): readonly number[] {
  const words: number[] = [];
  for (let next = 0; next < beginning.length; next += WORD_BYTES) {
    const at = Math.min(next, beginning.length - WORD_BYTES);
    let bits = 0;
    let mask = 0;
    for (let i = 0; i < WORD_BYTES; i++) {
      bits |= (beginning[at + i] as number) << (8 * i);
      if (!varies(at + i)) mask |= 0xff << (8 * i);
    }
    words.push(at, bits, mask);
  }
  return words;
}
