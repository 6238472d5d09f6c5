/**
 * Gives each caller its own copy of some data, such as a parsed config section, so that none can change it for another.
 *
 * The copies behave alike at every size, and are real objects, because `structuredClone` rejects a proxy. To keep them
 * cheap, a large property is copied when it is first read, and a part that is frozen at every depth is shared.
 */
import { copyData, isPlainData, shallowCopy } from './copy-data.ts';

/** Copying this many values costs about as much as putting their copy off. */
const EAGER_VALUES_MAX = 100;
/** V8 keeps an object with more keys than this as a hash table, which it is slow to spread. */
const SPREAD_KEYS_MAX = 1000;

/** How one object of the data is copied. */
interface Plan {
  readonly shallow: () => object;
  readonly isFrozen: boolean;
  /** The members that need a copy of their own. */
  readonly members: { readonly key: unknown; readonly plan: Plan }[];
  /** The number of values that a whole copy takes. */
  size: number;
  /** Whether the data has the object in several places, which must then have the same copy. */
  isRepeated: boolean;
}

type Copies = Map<Plan, object>;

export function protectedData<Data>(data: Data): () => Data {
  const own = copyData(data);
  const plan = planOf(own, new Map());
  return plan === undefined ? () => own : () => copyOf(plan, new Map()) as Data;
}

/** Returns undefined for a value that callers may share. */
function planOf(source: unknown, plans: Map<object, Plan | undefined>): Plan | undefined {
  if (typeof source !== 'object' || source === null) return undefined;
  if (plans.has(source)) {
    const known = plans.get(source);
    if (known !== undefined) known.isRepeated = true;
    return known;
  }
  if (shallowCopy(source) === source) return undefined;
  const entries = entriesOf(source);
  const isPlain = isPlainData(source);
  const plan: Plan = {
    shallow: shallowCopier(source, isPlain, entries),
    isFrozen: isPlain && Object.isFrozen(source),
    members: [],
    size: 1 + entries.length + otherSizeOf(source),
    isRepeated: false,
  };
  plans.set(source, plan);
  for (const [key, value] of entries) {
    const member = planOf(value, plans);
    if (member === undefined) continue;
    plan.members.push({ key, plan: member });
    plan.size += member.size;
  }
  if (plan.isFrozen && plan.members.length === 0) plans.set(source, undefined);
  return plans.get(source);
}

type Entries = readonly (readonly [key: unknown, value: unknown])[];

function entriesOf(source: object): Entries {
  if (Array.isArray(source) || source instanceof Map) return [...source.entries()];
  return source instanceof Uint8Array ? [] : Object.entries(source);
}

function otherSizeOf(source: object): number {
  if (source instanceof Uint8Array) return source.length / Float64Array.BYTES_PER_ELEMENT;
  return source instanceof Set ? source.size : 0;
}

function shallowCopier(source: object, isPlain: boolean, entries: Entries): () => object {
  const prototype = Object.getPrototypeOf(source) as object | null;
  if (!isPlain || Array.isArray(source)) return () => shallowCopy(source);
  if (prototype !== null && entries.length <= SPREAD_KEYS_MAX) return () => ({ ...source });
  return () => {
    const copy = Object.create(null) as Record<string, unknown>;
    for (const entry of entries) copy[entry[0] as string] = entry[1];
    return Object.setPrototypeOf(copy, prototype) as object;
  };
}

function copyOf(plan: Plan, copies: Copies): object {
  const known = plan.isRepeated ? copies.get(plan) : undefined;
  if (known !== undefined) return known;
  const copy = plan.shallow();
  if (plan.isRepeated) copies.set(plan, copy);
  for (const { key, plan: member } of plan.members) {
    if (copy instanceof Map) copy.set(key, copyOf(member, copies));
    // The items of an array get no getters, which would slow down every later use of it.
    else if (typeof key === 'string' && member.size > EAGER_VALUES_MAX)
      copyOnRead(copy, key, () => copyOf(member, copies));
    else (copy as Record<string, unknown>)[key as string] = copyOf(member, copies);
  }
  return plan.isFrozen ? Object.freeze(copy) : copy;
}

function copyOnRead(parent: object, key: string, copy: () => object): void {
  const rights = { enumerable: true, configurable: true };
  let made: object | undefined;
  Object.defineProperty(parent, key, {
    ...rights,
    get: (): object => (made ??= copy()),
    set(this: object, value: unknown): void {
      Object.defineProperty(this, key, { ...rights, writable: true, value });
    },
  });
}
