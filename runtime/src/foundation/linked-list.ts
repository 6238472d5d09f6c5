interface Node<T> {
  readonly value: T;
  previous: Node<T> | undefined;
  next: Node<T> | undefined;
}

/**
 * Values in the order in which they came, for those that come and go many thousand times a second. A `Set` replaces its
 * table all the time then, and each old table keeps the next one with its values from being collected young.
 */
export class LinkedList<T> {
  #first: Node<T> | undefined;
  #last: Node<T> | undefined;

  get first(): T | undefined {
    return this.#first?.value;
  }

  /** Gives what removes it again, and says whether it was still there. */
  add(value: T): () => boolean {
    const node: Node<T> = { value, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = node;
    else this.#last.next = node;
    this.#last = node;
    return () => this.#remove(node);
  }

  toArray(): T[] {
    const values: T[] = [];
    for (let node = this.#first; node !== undefined; node = node.next) values.push(node.value);
    return values;
  }

  #remove(node: Node<T>): boolean {
    const { previous, next } = node;
    if (previous === undefined && node !== this.#first) return false;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    node.previous = node.next = undefined;
    return true;
  }
}
