/** The pending events of a run, as a binary heap. Events that are due at the same time keep the order of their creation. */

export interface QueuedEvent {
  readonly dueMs: number;
  readonly order: number;
  /** The event's index in the heap, or -1 if it is not queued. */
  index: number;
  fire(): void;
}

export class EventQueue {
  readonly #heap: QueuedEvent[] = [];

  add(event: QueuedEvent): void {
    this.#settle(event, this.#heap.push(event) - 1);
  }

  takeFirst(): QueuedEvent | undefined {
    const first = this.#heap[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  remove(event: QueuedEvent): void {
    if (event.index < 0) return;
    const last = this.#heap.pop()!;
    if (last !== event) this.#settle(last, event.index);
    event.index = -1;
  }

  /** Moves an event up or down from a free position, until the heap is in order. */
  #settle(event: QueuedEvent, from: number): void {
    const heap = this.#heap;
    let at = from;
    while (at > 0 && isBefore(event, heap[(at - 1) >> 1]!)) at = this.#move((at - 1) >> 1, at);
    for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1]!, heap[child]!)) child++;
      if (!isBefore(heap[child]!, event)) break;
      at = this.#move(child, at);
    }
    heap[at] = event;
    event.index = at;
  }

  #move(from: number, to: number): number {
    const event = this.#heap[from]!;
    this.#heap[to] = event;
    event.index = to;
    return from;
  }
}

function isBefore(a: QueuedEvent, b: QueuedEvent): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order);
}
