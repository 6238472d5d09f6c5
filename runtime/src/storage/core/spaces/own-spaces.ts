/**
 * Spaces whose names start with `_` belong to the runtime, and record things such as bucket ownership and applied
 * migrations. Clients may only read them, because a wrong write there could cause the loss of application data.
 *
 * `OWN_SPACES` says how each of them behaves where it meets another feature. A new one needs an entry with every rule.
 */
import { ClusterError } from '../../../foundation/errors.ts';

export interface SpaceRules {
  /** Whether a write is rejected while its bucket is locked. */
  readonly whenLocked: 'rejected' | 'accepted';
  /** Whether a write is rejected while the cluster is read-only. Buckets must still move, and new replica sets start. */
  readonly whenReadOnly: 'rejected' | 'accepted';
  /**
   * What becomes of a write when memory is full.
   *
   * - `rejected`: it fails, unless its caller uses `withReserve`.
   * - `if freeing`: it may use the reserve if its transaction frees memory, and is otherwise rejected.
   * - `reserve`: it may use the reserve, because the space's rows are few or short-lived, or allow others to be deleted.
   */
  readonly whenFull: 'rejected' | 'if freeing' | 'reserve';
  /** Whether the rows of a sharded space move with their bucket. */
  readonly onMove: 'moves' | 'stays' | 'not sharded';
  /**
   * What a merge of lost writes does with a change.
   *
   * - `data`, `job` and `receipt` are merged, each by its own rules.
   * - `derived` is skipped, because the surviving side makes its own rows.
   * - `lock` is skipped too, and makes the other changes of its transaction a conflict.
   * - `erasure`, `reference` and `local` make their transaction a conflict that cannot be applied.
   * - `bucket` and `migration` also do so for all later transactions.
   */
  readonly onMerge:
    | 'data'
    | 'job'
    | 'receipt'
    | 'derived'
    | 'lock'
    | 'erasure'
    | 'reference'
    | 'local'
    | 'bucket'
    | 'migration';
  /** What the erasure of a key does here. `waits` means that it fails or waits until the rows have ended. */
  readonly onErase:
    | 'deletes rows'
    | 'deletes jobs'
    | 'moves cursors'
    | 'blanks results'
    | 'waits'
    | 'nothing';
  /** Where the guide to erasure says that a key's data can remain in this space, or null if none can. */
  readonly remainsAs: string | null;
  /**
   * What a reader of the space can learn. The read grant `*` covers neither `payloads`, which have grants of their own, nor
   * `results`, which may be secrets that no row contains.
   */
  readonly reveals: 'rows' | 'metadata' | 'payloads' | 'results';
}

const APPLICATION: SpaceRules = {
  whenLocked: 'rejected',
  whenReadOnly: 'rejected',
  whenFull: 'rejected',
  onMove: 'moves',
  onMerge: 'data',
  onErase: 'deletes rows',
  remainsAs: null,
  reveals: 'rows',
};

/** The answers for a space that is not sharded and holds nobody's data. They leave full memory and merges open. */
const METADATA = {
  whenLocked: 'accepted',
  whenReadOnly: 'accepted',
  onMove: 'not sharded',
  onErase: 'nothing',
  remainsAs: null,
  reveals: 'metadata',
} as const;

const RECEIPTS: SpaceRules = {
  whenLocked: 'accepted',
  whenReadOnly: 'accepted',
  whenFull: 'if freeing',
  onMove: 'moves',
  onMerge: 'receipt',
  onErase: 'blanks results',
  remainsAs: "a step's result in its caller's",
  reveals: 'results',
};

/** A name that ends with `*` stands for all names with that beginning. */
export const OWN_SPACES = {
  // A full instance must still change the state of its buckets, or it could not send any away.
  _bucket: { ...METADATA, whenFull: 'reserve', onMerge: 'bucket' },
  _ddl_sharding_key: { ...METADATA, whenFull: 'rejected', onMerge: 'local' },
  _ddl_sharding_func: { ...METADATA, whenFull: 'rejected', onMerge: 'local' },
  _space_history: { ...METADATA, whenFull: 'rejected', onMerge: 'derived' },
  // A migration that has filled the memory must still be able to record that it failed.
  _migrations: { ...METADATA, whenFull: 'reserve', onMerge: 'migration' },
  _migration_rows: { ...METADATA, whenFull: 'rejected', onMerge: 'migration' },
  '_copy_of_*': {
    whenLocked: 'accepted',
    whenReadOnly: 'accepted',
    whenFull: 'rejected',
    onMove: 'moves',
    onMerge: 'derived',
    // The original space is read-only while a migration copies it.
    onErase: 'waits',
    remainsAs: null,
    reveals: 'rows',
  },
  _once: { ...METADATA, whenFull: 'rejected', onMerge: 'receipt' },
  // A delete from a reference space changes the version too.
  _reference: { ...METADATA, whenFull: 'reserve', onMerge: 'reference' },
  _standby: { ...METADATA, whenFull: 'rejected', onMerge: 'local' },
  _receipt: RECEIPTS,
  _idempotency_key: RECEIPTS,
  // Jobs are the application's data.
  _job: {
    whenLocked: 'rejected',
    whenReadOnly: 'rejected',
    whenFull: 'rejected',
    onMove: 'moves',
    onMerge: 'job',
    onErase: 'deletes jobs',
    remainsAs: null,
    reveals: 'payloads',
  },
  _job_schedule: { ...METADATA, onMove: 'moves', whenFull: 'rejected', onMerge: 'local' },
  _job_cursor: {
    whenLocked: 'rejected',
    whenReadOnly: 'rejected',
    // A job that deletes rows is a way out of a full memory.
    whenFull: 'reserve',
    onMove: 'moves',
    // The surviving side visits the same rows again.
    onMerge: 'local',
    onErase: 'moves cursors',
    remainsAs: null,
    // A cursor has primary keys of any space.
    reveals: 'payloads',
  },
  _intent: {
    whenLocked: 'accepted',
    whenReadOnly: 'accepted',
    // The held writes themselves are checked when their step runs.
    whenFull: 'reserve',
    // A bucket may be locked while it is copied, but not when it leaves.
    onMove: 'stays',
    onMerge: 'lock',
    onErase: 'waits',
    remainsAs: null,
    // An intent holds the jobs that a step enqueues.
    reveals: 'payloads',
  },
  _decision: { ...METADATA, onMove: 'moves', whenFull: 'reserve', onMerge: 'lock' },
  _erasure: {
    ...METADATA,
    onMove: 'moves',
    whenFull: 'reserve',
    onMerge: 'erasure',
    remainsAs: 'A keyed hash of the key',
  },
  // Delivering events is a way out of a full memory.
  _stream: { ...METADATA, whenFull: 'reserve', onMerge: 'derived' },
  '_stream_cursor:*': { ...METADATA, onMove: 'moves', whenFull: 'reserve', onMerge: 'derived' },
  '_stream_log:*': {
    whenLocked: 'accepted',
    whenReadOnly: 'accepted',
    // This concerns copies of rows. The event of a write is stored whenever that write is.
    whenFull: 'rejected',
    onMove: 'moves',
    onMerge: 'derived',
    onErase: 'nothing',
    remainsAs: 'Streams',
    reveals: 'payloads',
  },
  _merge: { ...METADATA, whenFull: 'rejected', onMerge: 'derived' },
  _merge_conflict: { ...METADATA, whenFull: 'rejected', onMerge: 'derived' },
  _merge_changes: {
    ...METADATA,
    whenFull: 'rejected',
    onMerge: 'derived',
    remainsAs: 'Merge conflicts',
    // A conflicting transaction includes its receipt.
    reveals: 'results',
  },
} as const satisfies Record<`_${string}`, SpaceRules>;

/** A space of a later release, or one that a role has named with an underscore. */
const UNKNOWN: SpaceRules = {
  ...METADATA,
  onMove: 'moves',
  whenFull: 'rejected',
  onMerge: 'local',
};

type NamesOf<Entry> = Entry extends `${infer Prefix}*` ? `${Prefix}${string}` : Entry;

/** The name of a space that has rules. */
export type OwnSpace = NamesOf<keyof typeof OWN_SPACES>;

/** Rejects a name that starts with `_` and has no entry in `OWN_SPACES`. */
export type SpaceName<Name extends string> = Name extends `_${string}` ? Name & OwnSpace : Name;

const ENTRIES: ReadonlyMap<string, SpaceRules> = new Map(Object.entries(OWN_SPACES));
const PREFIXES = [...ENTRIES].flatMap(([name, rules]) =>
  name.endsWith('*') ? { prefix: name.slice(0, -1), rules } : [],
);

/** The receipts of calls. Most are deleted within a second, and are only ever looked up by their primary key. */
export const RECEIPT_SPACE = '_receipt' satisfies OwnSpace;

/** The keyed hashes of erased keys. */
export const ERASURE_SPACE = '_erasure' satisfies OwnSpace;

export function isOwnSpace(name: string): boolean {
  return name.startsWith('_');
}

/** Returns the rules of any space, including those of the application. */
export function rulesOf(name: string): SpaceRules {
  if (!isOwnSpace(name)) return APPLICATION;
  return (
    ENTRIES.get(name) ?? PREFIXES.find(({ prefix }) => name.startsWith(prefix))?.rules ?? UNKNOWN
  );
}

export function refuseOwnSpace(name: string): void {
  if (!isOwnSpace(name)) return;
  throw new ClusterError('NOT_SUPPORTED', {
    field: 'space',
    message: `Space "${name}" belongs to the runtime: it is read-only for clients.`,
  });
}
