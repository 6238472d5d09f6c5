/**
 * A bounded cache whose keys are lists of steps, which are compared with `===`. A lookup builds no string.
 *
 * Callers choose the keys, so the cache keeps no long ones, and starts again from empty when it is full.
 */

export const SHAPES_MAX = 256;
const STEPS_MAX = 128;
const STRING_LENGTH_MAX = 256;

class Node<Item> {
  item: Item | undefined;
  /** Most nodes have one child, which needs no map. */
  #step: unknown;
  #child: Node<Item> | undefined;
  #others: Map<unknown, Node<Item>> | undefined;

  find(step: unknown): Node<Item> | undefined {
    return step === this.#step ? this.#child : this.#others?.get(step);
  }

  add(step: unknown): Node<Item> {
    const child = new Node<Item>();
    if (this.#child === undefined) {
      this.#step = step;
      this.#child = child;
    } else this.#others = (this.#others ?? new Map<unknown, Node<Item>>()).set(step, child);
    return child;
  }
}

export class ShapeCache<Item extends object> {
  #root = new Node<Item>();
  #size = 0;

  get(steps: readonly unknown[]): Item | undefined {
    let node: Node<Item> | undefined = this.#root;
    for (let at = 0; node !== undefined && at < steps.length; at++) node = node.find(steps[at]);
    return node?.item;
  }

  /** Returns the item, whether or not it is kept. */
  set(steps: readonly unknown[], item: Item): Item {
    if (steps.length > STEPS_MAX || steps.some(isLongString)) return item;
    if (this.#size === SHAPES_MAX) {
      this.#root = new Node();
      this.#size = 0;
    }
    let node = this.#root;
    for (const step of steps) node = node.find(step) ?? node.add(step);
    if (node.item === undefined) this.#size += 1;
    node.item = item;
    return item;
  }
}

/** Returns a function that finds the cache of an owner. The cache is dropped with its owner. */
export function perOwner<Owner extends object, Cache>(
  create: (owner: Owner) => Cache,
): (owner: Owner) => Cache {
  const caches = new WeakMap<Owner, Cache>();
  return (owner) => caches.get(owner) ?? (caches.set(owner, create(owner)).get(owner) as Cache);
}

function isLongString(step: unknown): boolean {
  return typeof step === 'string' && step.length > STRING_LENGTH_MAX;
}
