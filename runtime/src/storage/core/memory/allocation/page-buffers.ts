/**
 * Owns the buffers of the arena's pages, and numbers them. Each page has its own buffer, so that the memory of an empty
 * page returns to the operating system, and can then hold index nodes or a larger tuple.
 *
 * The buffers, like tree nodes, are `SharedArrayBuffer`s. V8 starts garbage collections when ordinary buffers grow, but
 * it ignores shared ones, so storing more data causes no collections. The drawback is that V8 is also in no hurry to
 * free discarded buffers. `free-memory.ts` therefore requests a collection when many have been discarded.
 */
import { errorNumber } from '../../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../../foundation/errors.ts';
import { VIEW_SLACK } from '../../../../net/core/msgpack/words.ts';
import type { MemoryBudget } from './memory-budget.ts';
import { PAGE_UNIT_BITS } from './size-classes.ts';

const PAGES_MAX = 2 ** (32 - PAGE_UNIT_BITS);
/**
 * Some unused buffers are kept, so that repeated updates of a large tuple create no garbage. They take at most this many
 * bytes, and at most a share of the memory limit.
 */
const SPARE_BYTES_MAX = 32 * 1024 * 1024;
const SPARE_SHARE = 1 / 32;
const NO_BYTES = new Uint8Array(0);
const NO_VIEW = new DataView(NO_BYTES.buffer);

export class PageBuffers {
  /** The buffer of each page. There is no page 0, because handle 0 means no tuple. */
  readonly bytes: Uint8Array[] = [NO_BYTES];
  readonly views: DataView[] = [NO_VIEW];
  readonly #budget: MemoryBudget;
  readonly #freeNumbers: number[] = [];
  /** The pages that are unused but still have their buffers, oldest first. */
  readonly #spares: number[] = [];
  readonly #spareBytesMax: number;
  #spareBytes = 0;
  #usedBytes = 0;

  constructor(budget: MemoryBudget, spareBytesMax = SPARE_BYTES_MAX) {
    this.#spareBytesMax = spareBytesMax;
    this.#budget = budget;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Returns the number of a page of this size. Its contents are arbitrary. */
  take(size: number): number {
    const page = this.#takeSpare(size) ?? this.#allocate(size);
    this.#usedBytes += size;
    this.#budget.add(size);
    return page;
  }

  giveBack(page: number): void {
    const size = this.#sizeOf(page);
    this.#usedBytes -= size;
    this.#budget.add(-size);
    this.#spares.push(page);
    this.#spareBytes += size;
    const most = Math.min(this.#spareBytesMax, SPARE_SHARE * this.#budget.limitBytes);
    while (this.#spareBytes > most) this.#drop(this.#spares.shift() as number);
  }

  #takeSpare(size: number): number | undefined {
    const at = this.#spares.findLastIndex((page) => this.#sizeOf(page) === size);
    if (at === -1) return undefined;
    this.#spareBytes -= size;
    return this.#spares.splice(at, 1)[0];
  }

  #allocate(size: number): number {
    const page = this.#freeNumbers.pop() ?? this.bytes.length;
    if (page >= PAGES_MAX) {
      throw new ClusterError('MEMORY_FULL', {
        message: 'This instance holds 64 GiB of tuples, which is the limit for one instance.',
        protocolNumber: errorNumber.MEMORY_ISSUE,
      });
    }
    const buffer = new SharedArrayBuffer(size + VIEW_SLACK);
    this.bytes[page] = new Uint8Array(buffer, 0, size);
    this.views[page] = new DataView(buffer);
    return page;
  }

  #drop(page: number): void {
    const size = this.#sizeOf(page);
    this.#spareBytes -= size;
    this.bytes[page] = NO_BYTES;
    this.views[page] = NO_VIEW;
    this.#freeNumbers.push(page);
    this.#budget.noteGarbage(size);
  }

  #sizeOf(page: number): number {
    return (this.bytes[page] as Uint8Array).length;
  }
}
