/**
 * The kinds of calls that a storage receives for its buckets, and the rules of each.
 *
 * A call carries its kind in front of its function's name, as in `mutation.pay`. A role's `rpc` function has none, because
 * its name cannot contain a dot. The queue and the lines of buckets take all their rules from this table.
 */

export interface CallRules {
  /** Which calls share a lane of the queue: those of one function, or all of the role. */
  readonly lane: 'function' | 'role';
  /** Where the sharding key is found whose calls start in order: in the request, or as a hash that the router adds. */
  readonly order: 'request' | 'router' | 'none';
  /**
   * What the call does while its bucket is taken.
   *
   * - `waits`: with the mode `write`, it takes its place in the bucket's line.
   * - `reads`: it waits only while a step has written to its key.
   * - `locks`: it takes the bucket, and waits by the rules of `functions/steps/core/conflicts.ts`.
   * - `passes`: it starts, and the engine rejects any write that the lock forbids.
   */
  readonly lock: 'waits' | 'reads' | 'locks' | 'passes';
  /** Whether the function may do its work after an `await`. */
  readonly isOpenEnded: boolean;
  /** Whether a missed deadline ends only one attempt, because the sender repeats the call with a later one. */
  readonly isRetriedWhenLate: boolean;
}

const PLAIN = { lane: 'function', isOpenEnded: false, isRetriedWhenLate: false } as const;

const CALL_RULES = {
  mutation: { ...PLAIN, order: 'request', lock: 'waits' },
  query: { ...PLAIN, order: 'request', lock: 'reads' },
  queryAll: { ...PLAIN, order: 'none', lock: 'passes' },
  step: { ...PLAIN, order: 'none', lock: 'locks', isRetriedWhenLate: true },
  rpc: { ...PLAIN, order: 'router', lock: 'waits', isOpenEnded: true },
  /** A write of one row. */
  crudWrite: { ...PLAIN, order: 'router', lock: 'waits', lane: 'role' },
  /** A read, which has the mode `write` if it must reach the leader, or a batch, whose router retries the locked rows. */
  crud: { ...PLAIN, order: 'router', lock: 'passes', lane: 'role' },
  /** A call of the runtime for jobs or streams. */
  runtime: { ...PLAIN, order: 'none', lock: 'waits' },
  /** A call of the runtime that writes at most receipts. */
  receipts: { ...PLAIN, order: 'none', lock: 'passes' },
} as const satisfies Record<string, CallRules>;

export type CallKind = keyof typeof CALL_RULES;

export interface NamedCall {
  readonly role: string;
  readonly fn: string;
}

interface ReadName {
  readonly kind: CallKind;
  /** The function's name as its callers know it. */
  readonly name: string;
}

const CRUD_STORAGE = 'crud-storage';
const PREFIXES: readonly CallKind[] = ['mutation', 'query', 'queryAll', 'step'];
/** The names with a dot. Only instances can call those, so they are no more than the application has functions. */
const names = new Map<string, ReadName>(
  ['jobs.forget', 'jobs.list', 'jobs.progress'].map((name) => [name, { kind: 'receipts', name }]),
);

export function kindOf({ role, fn }: NamedCall): CallKind {
  if (role === CRUD_STORAGE) return fn === 'write' ? 'crudWrite' : 'crud';
  return readName(fn)?.kind ?? 'rpc';
}

export function rulesOf(call: NamedCall): CallRules {
  return CALL_RULES[kindOf(call)];
}

/** Returns the function's full name as its callers know it. */
export function nameOf({ role, fn }: NamedCall): string {
  return `${role}.${readName(fn)?.name ?? fn}`;
}

function readName(fn: string): ReadName | undefined {
  const known = names.get(fn);
  if (known !== undefined || !fn.includes('.')) return known;
  const parts = fn.split('.');
  const [prefix, ...rest] = parts[0] === 'guarded' ? parts.slice(1) : parts;
  const kind = PREFIXES.find((one) => one === prefix);
  const read: ReadName = kind ? { kind, name: rest.join('.') } : { kind: 'runtime', name: fn };
  names.set(fn, read);
  return read;
}
