/**
 * A queue of tuple handles from which any handle can also be removed.
 *
 * A `Set` would do the same, but it replaces its table every few deletes. V8 links each old table to the next, so all
 * of them reach the old generation, and cause full garbage collections. This queue allocates nothing.
 */
export class HandleQueue {
  /** The handles, oldest first, from `#start` up to `#end`. A removed handle leaves a zero. */
  readonly #handles: Uint32Array;
  /** A hash table with linear probing. An entry is one more than a position in `#handles`, and 0 ends a search. */
  readonly #table: Uint16Array;
  readonly #shift: number;
  #start = 0;
  #end = 0;

  /** The caller must keep at most `capacity` handles in the queue, which is a power of two up to 16,384. */
  constructor(capacity: number) {
    this.#handles = new Uint32Array(2 * capacity);
    this.#table = new Uint16Array(4 * capacity);
    this.#shift = Math.clz32(this.#table.length - 1);
  }

  /** Adds a handle that is not in the queue. */
  add(handle: number): void {
    if (this.#end === this.#handles.length) this.#compact();
    this.#append(handle);
  }

  /** Returns whether the handle was in the queue. */
  delete(handle: number): boolean {
    const table = this.#table;
    for (let slot = this.#slotOf(handle); table[slot] !== 0; slot = this.#after(slot)) {
      const at = (table[slot] as number) - 1;
      if (this.#handles[at] !== handle) continue;
      this.#handles[at] = 0;
      return true;
    }
    return false;
  }

  /** Moves as many of the oldest handles into `to` as fit, and returns their number. */
  takeOldest(to: Uint32Array): number {
    const handles = this.#handles;
    let count = 0;
    for (; this.#start < this.#end && count < to.length; this.#start++) {
      if (handles[this.#start] !== 0) to[count++] = handles[this.#start] as number;
      handles[this.#start] = 0;
    }
    return count;
  }

  clear(): void {
    this.#table.fill(0);
    this.#start = 0;
    this.#end = 0;
  }

  /** Takes over the entry of a removed handle if it can, so that a handle which comes and goes makes no search longer. */
  #append(handle: number): void {
    const table = this.#table;
    let slot = this.#slotOf(handle);
    while (table[slot] !== 0 && this.#handles[(table[slot] as number) - 1] !== 0)
      slot = this.#after(slot);
    this.#handles[this.#end++] = handle;
    table[slot] = this.#end;
  }

  #compact(): void {
    const [start, end] = [this.#start, this.#end];
    this.clear();
    for (let at = start; at < end; at++)
      if (this.#handles[at] !== 0) this.#append(this.#handles[at] as number);
  }

  #slotOf(handle: number): number {
    return Math.imul(handle, 0x9e37_79b1) >>> this.#shift;
  }

  #after(slot: number): number {
    return (slot + 1) & (this.#table.length - 1);
  }
}
