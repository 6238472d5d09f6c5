/**
 * Implements the migration step that changes all rows of a space. It works in batches. Each batch commits its changes
 * and the scan position in one transaction, so an interrupted migration resumes where it stopped.
 *
 * After each batch, the scan pauses for as long as the batch took, to let other requests run. Rows that clients insert
 * ahead of the scan position are changed too. Rows that they insert behind it are not changed.
 */

import { placeOf } from '../../crud/core/select/scan-rows.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import { decodeRemembering } from '../../net/core/msgpack/decode-remembering.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { exactItem, exactPart } from '../../net/core/values/remembered.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { ChangeRow } from '../../roles/api/define-migration.ts';
import type { SpaceRow } from '../../roles/api/role-context.ts';
import { type StepRecord, usedSpaces } from '../../sharding/core/migration-record.ts';
import { type TransactionRows, toRow, toTuple } from '../../sharding/spaces/atomic-rows.ts';
import type { Transaction } from '../../storage/core/engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { keepBuckets } from './keep-buckets.ts';
import { keepUnchanged } from './keep-unchanged.ts';
import type { MigrationSteps } from './migration-steps.ts';
import { isSeeded, SeedingRows, seededSpace } from './seeded-rows.ts';

const BATCH_SIZE_DEFAULT = 200;
/**
 * A batch also ends at these limits. One that blocks the leader for seconds costs it its lease, and would do the same
 * to every later leader.
 */
const BATCH_MS = 50;
const BATCH_BYTES = 1024 * 1024;

export const BEGINNING = { rows: 0, after: new Uint8Array() };

type ChangeStoredRow = (
  row: SpaceRow,
  others: TransactionRows,
  /** The batch's transaction, and in `surplus` any trailing tuple fields that the space's format does not name. */
  stored: { readonly transaction: MemoryTransaction; readonly surplus: readonly unknown[] },
) => ReturnType<ChangeRow>;

export interface RowsToChange {
  /** The key of the migration step (see `MigrationSteps.keyOf`). */
  readonly key: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly space: string;
  readonly change: ChangeStoredRow;
  readonly batchSize: number | undefined;
}

interface FoundRow {
  readonly tuple: Tuple;
  readonly place: Uint8Array;
}

interface Batch {
  readonly change: ChangeStoredRow;
  readonly migration: string;
  /**
   * True if all rows of the space are changed. False if the space was created in its latest format, so that only the
   * rows that earlier migrations inserted into it need the change (see `seeded-rows.ts`).
   */
  readonly isWhole: boolean;
  readonly size: number;
  readonly isLate: () => boolean;
  /** The number of rows that earlier batches have scanned. */
  readonly rows: number;
  readonly after: Uint8Array;
}

export async function changeRows(steps: MigrationSteps, work: RowsToChange): Promise<void> {
  const { key, clock, signal, change, space: name, batchSize: size = BATCH_SIZE_DEFAULT } = work;
  if (!(size >= 1)) {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'batchSize',
      message: `The batch size must be at least 1, not ${size}.`,
    });
  }
  while (!(await steps.isOver(key))) {
    let tookMs = 0;
    await steps.change((transaction, record) => {
      const beganMs = clock.monotonicMs();
      const { rows, after } = { ...BEGINNING, ...placeIn(record.steps[key]) };
      const whole = steps.find(transaction, name);
      const space = whole ?? seededSpace(transaction, name);
      if (space?.isReference) transaction.references.openForMigration(name);
      const batch = {
        change,
        size,
        isLate: () => clock.monotonicMs() - beganMs >= BATCH_MS,
        rows,
        after,
        migration: record.name,
        isWhole: whole !== undefined,
      };
      const next: StepRecord =
        space === undefined ? 'passed' : changeBatch(transaction, space, batch);
      tookMs = clock.monotonicMs() - beganMs;
      const others = transaction
        .spaces()
        .filter(({ id }) => transaction.touched.list.includes(id))
        .map((one) => one.name)
        .filter((one) => one !== name && !isOwnSpace(one));
      return { ...record, steps: { ...record.steps, ...usedSpaces(others), [key]: next } };
    });
    await clock.sleep(tookMs, signal);
  }
}

function placeIn(step: StepRecord | undefined): Partial<Pick<Batch, 'rows' | 'after'>> {
  return typeof step === 'object' && 'rows' in step ? step : {};
}

function changeBatch(
  transaction: MemoryTransaction,
  space: SpaceDefinition,
  batch: Batch,
): StepRecord {
  const { change, rows, after } = batch;
  const [primary] = space.indexes;
  if (primary === undefined) return 'passed';
  const { found, isLast } = readBatch(transaction, { space: space.name, primary }, batch);
  const others = new SeedingRows(transaction, batch.migration);
  const requireBucket = keepBuckets(transaction, { name: space.name, copy: space.name });
  const wanted = found.map(({ tuple }) => batch.isWhole || isSeeded(transaction, space, tuple));
  let reached = { rows, after };
  for (const [at, { tuple, place }] of found.entries()) {
    if (at > 0 && batch.isLate()) return reached;
    reached = { rows: reached.rows + 1, after: place };
    if (wanted[at] !== true) continue;
    const key = primary.parts.map(({ field }) => exactPart(tuple, field, tuple[field] ?? null));
    const row = toRow(space, tuple);
    try {
      const surplus = tuple
        .map((value, at) => exactItem(tuple, at, value))
        .slice(space.format.length);
      const changed = change(row, others, { transaction, surplus });
      if (changed instanceof Promise) throw refuseWaiting(changed);
      if (changed) requireBucket(row, { ...row, ...changed });
      store(transaction, { space, key, changed: changed && keepUnchanged(row, changed) });
    } catch (error) {
      throw ofRow(error, space, key);
    }
  }
  return isLast ? { rows: reached.rows } : reached;
}

function readBatch(
  transaction: Transaction,
  {
    space,
    primary,
  }: { readonly space: string; readonly primary: SpaceDefinition['indexes'][number] },
  { size, after }: Batch,
): { readonly found: readonly FoundRow[]; readonly isLast: boolean } {
  const found: FoundRow[] = [];
  let bytesLeft = BATCH_BYTES;
  // The scan resumes with `after`, which marks the place of the previous batch's last row in the index. It cannot ask
  // for "keys greater than the last one", because the primary index may be a hash index, which has no key order.
  const range = { index: primary.name, iterator: 'ALL', key: encode([]), limit: size } as const;
  const from = after.length === 0 ? undefined : after;
  transaction.visit(space, { ...range, after: from }, (bytes, start, end) => {
    if (bytesLeft <= 0) return;
    bytesLeft -= end - start;
    const tuple = decodeRemembering(bytes, start) as Tuple;
    found.push({ tuple, place: placeOf(primary.parts, bytes, start) });
  });
  return { found, isLast: found.length < size && bytesLeft > 0 };
}

/**
 * Builds the error for a `change` callback that returned a promise. Without this check, the promise would be read as an
 * empty set of changes, and the row would silently stay unchanged.
 */
function refuseWaiting(given: Promise<unknown>): ClusterError {
  given.catch(() => undefined);
  const message = 'the function must not be async: it runs within a transaction';
  return new ClusterError('REQUEST_INVALID', { field: 'change', message });
}

function store(
  transaction: Transaction,
  row: {
    readonly space: SpaceDefinition;
    readonly key: readonly Value[];
    readonly changed: SpaceRow | null | undefined;
  },
): void {
  const { space, key, changed } = row;
  if (changed === null) transaction.delete(space.name, key);
  if (changed === null || changed === undefined) return;
  // This call only validates: it throws if a field name is not in the space's format.
  toTuple(space, changed);
  const operations = Object.entries(changed).map(([name, value]) => ['=', name, value] as const);
  transaction.update(space.name, key, operations);
}

/** Adds the row's key to an error, so that the row can be found among millions. */
function ofRow(error: unknown, space: SpaceDefinition, key: readonly Value[]): unknown {
  if (error instanceof ClusterError && error.code === 'BUCKET_MOVING') return error;
  const reason = error instanceof Error ? error.message : String(error);
  return new Error(`row ${showValue(key.map(plainValue))} of "${space.name}": ${reason}`, {
    cause: error,
  });
}
