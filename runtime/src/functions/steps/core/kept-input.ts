/**
 * Keeps a parsed input, so that a later run gets the values that the schema's defaults and transforms have generated.
 *
 * `run` may change its input, so each run gets a copy. An object with state of its own, such as a `URL` from a transform,
 * cannot be copied. A later run takes such objects from parsing the input again.
 */
import { copyData, isPlainData, shallowCopy } from '../../../foundation/copy-data.ts';
import { isSameBytes } from '../../../foundation/node/native-bytes.ts';

type Members = Record<string, unknown>;

export class KeptInput {
  readonly #bytes: Uint8Array;
  readonly #input: unknown;

  constructor(bytes: Uint8Array, input: unknown) {
    this.#bytes = bytes;
    this.#input = copyData(input);
  }

  isOf(bytes: Uint8Array): boolean {
    return isSameBytes(this.#bytes, bytes);
  }

  copy(parse: () => unknown): unknown {
    const copy = copyData(this.#input);
    return hasState(copy, new Set()) ? renewed(copy, parse(), new Set()) : copy;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function isImmutable(value: object): boolean {
  const tag = (value as { readonly [Symbol.toStringTag]?: string })[Symbol.toStringTag];
  return Object.isFrozen(value) || tag?.startsWith('Temporal.') === true;
}

/** Returns whether a copy still shares something with its original that a run can change. */
function hasState(value: unknown, seen: Set<object>): boolean {
  if (typeof value === 'function') return true;
  if (!isObject(value) || seen.has(value) || value instanceof Uint8Array) return false;
  seen.add(value);
  if (isPlainData(value)) return Object.values(value).some((member) => hasState(member, seen));
  if (shallowCopy(value) === value) return !isImmutable(value);
  if (value instanceof Set) return value.values().some(isObject);
  if (!(value instanceof Map)) return false;
  return value.entries().some(([key, member]) => isObject(key) || hasState(member, seen));
}

/** Replaces the parts of `copy` that have state with the same parts of `fresh`. */
function renewed(copy: unknown, fresh: unknown, seen: Set<unknown>): unknown {
  if (seen.has(copy) || !hasState(copy, new Set())) return copy;
  if (!isCopiedData(copy) || !isObject(fresh)) return fresh;
  seen.add(copy);
  const isFrozen = Object.isFrozen(copy);
  const own = isFrozen ? (shallowCopy(copy) as Members) : copy;
  for (const [name, member] of Object.entries(copy))
    own[name] = renewed(member, (fresh as Members)[name], seen);
  return isFrozen ? Object.freeze(own) : own;
}

function isCopiedData(copy: unknown): copy is Members {
  return isObject(copy) && isPlainData(copy) && shallowCopy(copy) !== copy;
}
