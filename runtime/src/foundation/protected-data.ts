/**
 * Gives each caller its own copy of some data, such as a parsed config section, so that none can change it for another.
 *
 * The copies behave alike at every size. To keep them cheap, a large property is copied when it is first read, a lookup
 * in a large table copies only its entry, and a part that is frozen at every depth is shared.
 */
import { copyData, isPlainData, shallowCopy } from './copy-data.ts';
import { lazyTable, type Table } from './lazy-table.ts';

/** Copying this many values costs about as much as putting their copy off. */
const EAGER_VALUES_MAX = 100;
/** A map, a set or an object with more entries than this is a lookup table. */
const ENTRIES_MAX = 500;

/** How one object of the data is copied. */
interface Plan {
  readonly shallow: () => object;
  /** The data itself, if it is a lookup table. */
  readonly table: Table | undefined;
  readonly isFrozen: boolean;
  /** The members that need a copy of their own. */
  readonly members: Map<unknown, Plan>;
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
  return shallowCopy(source) === source ? undefined : newPlan(source, plans);
}

function newPlan(source: object, plans: Map<object, Plan | undefined>): Plan | undefined {
  const entries = entriesOf(source);
  const plan: Plan = {
    shallow: isPlainObject(source) ? () => ({ ...source }) : () => shallowCopy(source),
    table: isTable(source, entries) ? (source as Table) : undefined,
    isFrozen: isPlainData(source) && Object.isFrozen(source),
    members: new Map(),
    size: 1 + entries.length + otherSizeOf(source),
    isRepeated: false,
  };
  plans.set(source, plan);
  for (const [key, value] of entries) {
    const member = planOf(value, plans);
    if (member === undefined) continue;
    plan.members.set(key, member);
    plan.size += member.size;
  }
  if (plan.isFrozen && plan.members.size === 0) plans.set(source, undefined);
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

function isPlainObject(source: object): boolean {
  return Object.getPrototypeOf(source) === Object.prototype;
}

function isTable(source: object, entries: Entries): boolean {
  return (
    !Array.isArray(source) && (source instanceof Set ? source.size : entries.length) > ENTRIES_MAX
  );
}

function copyOf(plan: Plan, copies: Copies): object {
  const known = plan.isRepeated ? copies.get(plan) : undefined;
  if (known !== undefined) return known;
  const copy = plan.table === undefined ? plan.shallow() : tableOf(plan.table, plan, copies);
  if (plan.isRepeated) copies.set(plan, copy);
  if (plan.table !== undefined) return copy;
  for (const [key, member] of plan.members) {
    if (copy instanceof Map) copy.set(key, copyOf(member, copies));
    // The items of an array get no getters, which would slow down every later use of it.
    else if (typeof key === 'string' && member.size > EAGER_VALUES_MAX)
      copyOnRead(copy, key, () => copyOf(member, copies));
    else (copy as Record<string, unknown>)[key as string] = copyOf(member, copies);
  }
  return plan.isFrozen ? Object.freeze(copy) : copy;
}

function tableOf(table: Table, { members, isFrozen }: Plan, copies: Copies): object {
  return lazyTable(table, isFrozen, (key, value) => {
    const member = members.get(key);
    return member === undefined ? value : copyOf(member, copies);
  });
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
