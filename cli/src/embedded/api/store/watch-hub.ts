/**
 * Delivers every change of a Kubernetes object to the watchers, in resource version order. It also keeps recent
 * changes, so that a watch can continue where a list or an earlier watch ended. A watch that asks for changes that are
 * no longer kept gets a 410 error, and its client must list the objects again.
 */
import { expired } from '../api-error.ts';
import type { KubernetesObject } from '../kubernetes-object.ts';

export interface Change {
  readonly kind: 'added' | 'modified' | 'deleted';
  readonly storageId: string;
  readonly resourceVersion: number;
  readonly object: KubernetesObject;
  readonly previous: KubernetesObject | undefined;
}

export interface Subscription {
  close(): void;
}

export class WatchHub {
  readonly #capacity: number;
  readonly #history: Change[] = [];
  readonly #listeners = new Set<(change: Change) => void>();
  /** The resource version just before the oldest change in `#history`. A watch cannot start from an earlier one. */
  #floor: number;

  constructor(capacity: number, floor: number) {
    this.#capacity = capacity;
    this.#floor = floor;
  }

  publish(change: Change): void {
    this.#history.push(change);
    // The history is trimmed in batches, because each removal from the front of an array moves all remaining items.
    if (this.#history.length > this.#capacity * 1.25)
      this.#drop(this.#history.length - this.#capacity);
    for (const listener of [...this.#listeners]) listener(change);
  }

  compact(resourceVersion: number): void {
    this.#drop(this.#history.findLastIndex((one) => one.resourceVersion <= resourceVersion) + 1);
  }

  #drop(count: number): void {
    this.#floor = this.#history.splice(0, count).at(-1)?.resourceVersion ?? this.#floor;
  }

  /** Returns the changes after a version. Throws a 410 if some of them are no longer kept. */
  changesAfter(resourceVersion: number, current: number): readonly Change[] {
    if (resourceVersion < this.#floor || resourceVersion > current) {
      throw expired(`too old resource version: ${resourceVersion} (${this.#floor})`);
    }
    return this.#history.filter((change) => change.resourceVersion > resourceVersion);
  }

  subscribe(listener: (change: Change) => void): Subscription {
    this.#listeners.add(listener);
    return { close: () => this.#listeners.delete(listener) };
  }
}
