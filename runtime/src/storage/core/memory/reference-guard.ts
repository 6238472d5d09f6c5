/**
 * Rejects the writes to reference spaces that would make their copies differ or exceed the size limit. It is part of the
 * engine, so it covers connectors, roles, migrations and merges alike.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { REFERENCE_BYTES_MAX, REFERENCE_ROW_OVERHEAD } from '../spaces/reference-spaces.ts';

interface SizedSpace {
  readonly name: string;
  readonly size: number;
  readonly tupleBytes: number;
}

export class ReferenceGuard {
  readonly wallMs: () => number;
  /** Counts the transactions that have set the version, including those that were rolled back. */
  versionWrites = 0;
  /** Whether the open transaction has raised the version. */
  isRaised = false;
  readonly #permitted = new Set<string>();

  constructor(wallMs: () => number) {
    this.wallMs = wallMs;
  }

  /** Lets the open transaction write to a space. */
  permit(name: string): void {
    this.#permitted.add(name);
  }

  endTransaction(): void {
    if (this.#permitted.size > 0) this.#permitted.clear();
    this.isRaised = false;
  }

  requirePermit(name: string): void {
    if (this.#permitted.has(name)) return;
    throw new ClusterError('NOT_SUPPORTED', {
      field: 'space',
      message: `Nothing was written to "${name}", which is a reference space. Write to it in a mutation with "by: reference", so that every replica set gets the change.`,
    });
  }

  /** Throws if a tuple of `size` bytes does not fit. `replaced` is the size of the tuple that it replaces, or 0. */
  requireRoom({ name, size: rows, tupleBytes }: SizedSpace, size: number, replaced: number): void {
    const growth = replaced === 0 ? size + REFERENCE_ROW_OVERHEAD : size - replaced;
    const bytes = tupleBytes + rows * REFERENCE_ROW_OVERHEAD + growth;
    if (growth <= 0 || bytes <= REFERENCE_BYTES_MAX) return;
    throw new ClusterError('REFERENCE_FULL', {
      message: `The row was not written, because reference space "${name}" would take ${bytes} bytes, and its limit is ${REFERENCE_BYTES_MAX}. Delete rows, or keep them in a sharded space.`,
      details: { space: name },
    });
  }
}
