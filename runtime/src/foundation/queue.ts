/** Below this many free slots, moving the values to the front costs more than it saves. */
const FREE_SLOTS_MIN = 32;

/**
 * A first-in, first-out queue whose operations take amortized constant time.
 *
 * Use it wherever a queue can grow long. `Array.shift` moves every remaining element once the array is in V8's large
 * object space, which starts at about 16,000 elements.
 */
export class Queue<T> implements Iterable<T> {
  #slots: (T | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#slots.length - this.#head;
  }

  get first(): T | undefined {
    return this.at(0);
  }

  get last(): T | undefined {
    return this.at(this.length - 1);
  }

  /** Returns the value that has `index` values before it. */
  at(index: number): T | undefined {
    return index >= 0 && index < this.length ? this.#slots[this.#head + index] : undefined;
  }

  /** Appends a value, and returns the new length. */
  push(value: T): number {
    return this.#slots.push(value) - this.#head;
  }

  /** Removes and returns the first value. */
  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const value = this.#slots[this.#head];
    this.#slots[this.#head++] = undefined;
    if (this.#head >= FREE_SLOTS_MIN && this.#head >= this.length) {
      this.#slots = this.#slots.slice(this.#head);
      this.#head = 0;
    }
    return value;
  }

  clear(): void {
    this.#slots = [];
    this.#head = 0;
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let index = 0; index < this.length; index++) yield this.#slots[this.#head + index] as T;
  }
}
