/**
 * Implements the migration step that gives a space a new format which its existing rows do not fit. The rows are
 * converted and copied into a new space, which then replaces the old one atomically.
 *
 * The old space is read-only during the copy, because the copy could otherwise miss writes. The read-only flag exists
 * only in this process's memory. After a restart or a leader change, the space may therefore have accepted writes, so
 * the copy starts from the beginning.
 */

import { ClusterError } from '../../foundation/errors.ts';
import type { RemakeRow } from '../../roles/api/define-migration.ts';
import type { SpaceDefinition } from '../../roles/api/role-context.ts';
import { totalsOf } from '../../roles/api/spaces/define-space.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { readSharding } from '../../sharding/core/space-sharding.ts';
import { requireSpace, toTuple } from '../../sharding/spaces/atomic-rows.ts';
import { createSpaceIn } from '../../sharding/spaces/space-access.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { BEGINNING, changeRows, type RowsToChange } from './change-rows.ts';
import { dropSpace, renameSpace } from './core/space-names.ts';
import { COPY_PREFIX } from './core/withdrawal.ts';
import { keepBuckets } from './keep-buckets.ts';
import { keepUnchanged } from './keep-unchanged.ts';
import type { MigrationSteps } from './migration-steps.ts';

export interface SpaceToCopy extends Omit<RowsToChange, 'space' | 'change'> {
  readonly storage: BucketStorage;
  readonly definition: SpaceDefinition;
  readonly remake: RemakeRow;
}

/**
 * Copies the rows. Resolves with a cleanup function that makes the space writable again, and drops the copy if it was
 * not used.
 */
export async function copySpace(
  steps: MigrationSteps,
  { storage, definition, remake, ...walk }: SpaceToCopy,
): Promise<() => Promise<void>> {
  const { name } = definition;
  const copy = copyOf(name);
  const key = `${walk.key} rows`;
  let release = (): void => undefined;
  let requireBucket: ReturnType<typeof keepBuckets> = () => undefined;
  const end = async (): Promise<void> => {
    release();
    // Dropping the unfinished copy fails if this instance has lost leadership. The error is ignored, because the next
    // leader drops the copy before it starts over.
    await storage.write((transaction) => dropCopy(transaction, name)).catch(() => undefined);
  };
  try {
    await steps.change((transaction, record) => {
      dropCopy(transaction, name);
      const space = requireSpace(transaction, name);
      const sharding = readSharding(transaction, space);
      const kept = sharding === undefined ? {} : { shardingKey: sharding.key };
      createSpaceIn(transaction, { ...kept, ...definition, name: copy });
      // The first totals of a space may have to wait for an upgrade, so they are built afterwards, like any new ones.
      if (space.totals !== undefined)
        for (const { stored } of totalsOf(definition))
          transaction.createTotal(copy, stored.options);
      requireBucket = keepBuckets(transaction, { name, copy });
      release = transaction.makeReadOnly(name);
      const created = transaction.space(copy)?.id ?? 0;
      const begun = { [`${walk.key} copy`]: { created }, [key]: BEGINNING };
      return { ...record, steps: { ...record.steps, ...begun } };
    });
    await changeRows(steps, {
      ...walk,
      key,
      space: name,
      change(row, _others, { transaction, surplus }) {
        const remade = remake(row);
        if (remade === null) return undefined;
        requireBucket(row, remade);
        const tuple = toTuple(requireSpace(transaction, copy), keepUnchanged(row, remade));
        if (definition.isReference === true) transaction.references.openForMigration(copy);
        transaction.insert(copy, [...tuple, ...surplus]);
        return undefined;
      },
    });
    return end;
  } catch (error) {
    await end();
    throw error;
  }
}

export function takeCopy(transaction: MemoryTransaction, name: string): void {
  if (!transaction.isReadOnly(name)) {
    throw new ClusterError('NOT_LEADER', {
      message: `The leader changed in the meantime, so the rows of "${name}" are copied again.`,
    });
  }
  // This uses the engine's `dropSpace`, which does not delete the sharding metadata. That metadata is stored under the
  // space's name, so the copy gets the old space's sharding function when it takes over the name.
  transaction.dropSpace(name);
  renameSpace(transaction, copyOf(name), name);
}

function dropCopy(transaction: MemoryTransaction, name: string): void {
  if (transaction.space(copyOf(name)) !== undefined) dropSpace(transaction, copyOf(name));
}

function copyOf(name: string): string {
  return `${COPY_PREFIX}${name}`;
}
