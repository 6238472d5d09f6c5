/**
 * The system spaces of merging. They are replicated, and written in the same transaction as the merged rows.
 *
 * `_merge` has one row for each lost term, which says how far the term has been merged. `_merge_conflict` has one row for
 * each transaction that was not applied, and `_merge_changes` has its changes, in parts because a tuple's size is limited.
 */

import type { ConflictReason } from '../../../contract/admin/merge.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import type { OwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { FieldOptions } from '../../../storage/core/spaces/space-definition.ts';
import { joined } from '../../../storage/wal/core/log-format.ts';
import type { LostFile } from '../../../storage/wal/core/lost-file.ts';
import type { TermHistory } from '../../../storage/wal/core/term-history.ts';

export const PROGRESS_SPACE = '_merge' satisfies OwnSpace;
const CONFLICT_SPACE = '_merge_conflict' satisfies OwnSpace;
const CHANGES_SPACE = '_merge_changes' satisfies OwnSpace;
const PART_BYTES = 256 * 1024;

export interface Objection {
  readonly reason: ConflictReason;
  readonly message: string;
  /** False if even a user's choice of the lost side must not apply the transaction. */
  readonly mayApply: boolean;
}

/** What the earlier transactions of a lost WAL mean for the later ones. */
export interface BranchState {
  /** The names of the spaces that the lost side has created, altered, truncated or dropped, by id. */
  readonly changed: Readonly<Record<string, string>>;
  /** Why no later transaction is applied. */
  readonly blocked: 'migration' | 'bucket' | 'missing' | null;
}

export interface Progress extends BranchState {
  /** A standby mirrors this space from a cluster whose terms are not its own, so the key names the replica set. */
  readonly replicaSetUuid: string;
  readonly term: number;
  /** The first row of the term that is neither applied nor listed. */
  readonly next: number;
  /** The last row that was skipped because no instance had it, or 0. */
  readonly missingUpTo: number;
}

export interface Change {
  readonly space: string;
  /** `replace`, `delete`, or the kind of a schema change. */
  readonly kind: string;
  readonly bytes: Uint8Array;
  /** True for a job's row that the lost side wrote again later. Storing it would let the job run a second time. */
  readonly isSuperseded?: boolean;
  /** The tag of the job that a delete removes, or null if there is none. A later job may get the same key. */
  readonly jobTag?: string | null;
}

export type ConflictKey = readonly [term: number, sequence: number];

/** The schema under which the rows of a conflict were written (see `row-schema.ts`). */
export interface RowSchema {
  readonly migrations: string;
  /** The field names of the application's spaces, by space name. They are null if they were not recorded. */
  readonly fields: ReadonlyMap<string, readonly string[] | null>;
}

export interface Conflict extends Objection {
  readonly schema: RowSchema;
  readonly key: ConflictKey;
  readonly changes: readonly Change[];
}

const term = { name: 'term', type: 'unsigned' } as const;
const sequence = { name: 'sequence', type: 'unsigned' } as const;

const SPACES: readonly (readonly [name: string, keyParts: number, readonly FieldOptions[]])[] = [
  [
    PROGRESS_SPACE,
    2,
    [
      { name: 'replica_set', type: 'string' },
      term,
      { name: 'next', type: 'unsigned' },
      { name: 'missing_up_to', type: 'unsigned' },
      { name: 'changed', type: 'map' },
      { name: 'blocked', type: 'string', isNullable: true },
    ],
  ],
  [
    CONFLICT_SPACE,
    2,
    [
      term,
      sequence,
      { name: 'reason', type: 'string' },
      { name: 'message', type: 'string' },
      { name: 'may_apply', type: 'boolean' },
      { name: 'migrations', type: 'string' },
      { name: 'fields', type: 'array' },
    ],
  ],
  [
    CHANGES_SPACE,
    3,
    [term, sequence, { name: 'part', type: 'unsigned' }, { name: 'bytes', type: 'varbinary' }],
  ],
];

export function createMergeSpaces(transaction: Transaction): void {
  if (transaction.space(PROGRESS_SPACE) !== undefined) return;
  for (const [name, keyParts, format] of SPACES) {
    transaction.createSpace(name, { format });
    const parts = format.slice(0, keyParts).map((field) => field.name);
    transaction.createIndex(name, { name: 'primary', parts });
  }
}

export function decodeMergeProgress(tuple: Tuple): Progress {
  const [replicaSetUuid, term, next, missingUpTo, changed, blocked] = tuple;
  return { replicaSetUuid, term, next, missingUpTo, changed, blocked } as Progress;
}

export function readProgress(reader: Reader, set: string, term: number): Progress | undefined {
  const tuple = reader.space(PROGRESS_SPACE) && reader.get(PROGRESS_SPACE, [set, term]);
  return tuple && decodeMergeProgress(tuple);
}

export function writeProgress(transaction: Transaction, progress: Progress): void {
  const { replicaSetUuid, term, next, missingUpTo, changed, blocked } = progress;
  transaction.replace(PROGRESS_SPACE, [replicaSetUuid, term, next, missingUpTo, changed, blocked]);
}

/** Returns whether every row of a file is in the surviving WAL, or has been applied or listed. */
export function isMerged(
  { term, first, last }: Omit<LostFile, 'origin'>,
  progress: Progress | undefined,
  history: TermHistory,
): boolean {
  if (history.has({ term, sequence: last })) return true;
  return progress !== undefined && progress.next > last && progress.missingUpTo < first;
}

export function addConflict(transaction: Transaction, conflict: Conflict): void {
  const { key, reason, message, mayApply, changes } = conflict;
  const { migrations, fields } = conflict.schema;
  transaction.insert(CONFLICT_SPACE, [...key, reason, message, mayApply, migrations, [...fields]]);
  const bytes = encode(
    changes.map((one) => [
      one.space,
      one.kind,
      one.bytes,
      one.isSuperseded === true,
      one.jobTag ?? null,
    ]),
  );
  for (let part = 0; part * PART_BYTES < bytes.length; part++) {
    const piece = bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES);
    transaction.insert(CHANGES_SPACE, [...key, part, piece]);
  }
}

export function removeConflict(transaction: Transaction, key: ConflictKey): void {
  transaction.delete(CONFLICT_SPACE, key);
  for (let part = 0; transaction.delete(CHANGES_SPACE, [...key, part]) !== undefined; part++);
}

export function countConflicts(reader: Reader): number {
  return reader.space(CONFLICT_SPACE) === undefined ? 0 : reader.count(CONFLICT_SPACE);
}

/** Returns the keys of the next conflicts, oldest first. */
export function conflictKeys(
  reader: Reader,
  after: ConflictKey | undefined,
  limit: number,
): readonly ConflictKey[] {
  if (reader.space(CONFLICT_SPACE) === undefined) return [];
  const tuples = reader.select(CONFLICT_SPACE, after ?? [], { iterator: 'GT', limit });
  return tuples.map(([term, sequence]) => [term, sequence] as ConflictKey);
}

export function readConflict(reader: Reader, key: ConflictKey): Conflict | undefined {
  const tuple = reader.space(CONFLICT_SPACE) && reader.get(CONFLICT_SPACE, key);
  if (tuple === undefined) return undefined;
  const [, , reason, message, mayApply, migrations, fields] = tuple;
  const schema = { migrations, fields: new Map(fields as [string, string[]][]) } as RowSchema;
  const parts = reader.select(CHANGES_SPACE, key).map((part) => part[3] as Uint8Array);
  const stored = decode(joined(parts)) as readonly (readonly [
    string,
    string,
    Uint8Array,
    boolean,
    string | null,
  ])[];
  const changes = stored.map(([space, kind, bytes, isSuperseded, jobTag]) => ({
    space,
    kind,
    bytes,
    isSuperseded,
    jobTag,
  }));
  return { key, reason, message, mayApply, schema, changes } as Conflict;
}
