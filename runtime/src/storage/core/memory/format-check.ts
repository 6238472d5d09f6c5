/**
 * Checks incrementally, while writes continue, that all rows of a space fit a new format (list of typed fields).
 *
 * A row may have extra values of any type after the last field that the format defines. When the format gains fields,
 * those values become the new fields, so their types must be checked. Rows that are written during the check are
 * checked too. A row that does not fit fails the check, even if the row is deleted later.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { ScanCursor, ScannedRows } from '../engine.ts';
import type { SpaceDefinition } from '../spaces/space-definition.ts';
import type { Arena } from './allocation/arena.ts';
import { fieldCount, firstField, integerAt } from './tuples/raw-values.ts';
import { TupleCheck } from './tuples/tuple-check.ts';

const STEP_BYTES = 16 * 1024;

export interface CheckedRows {
  readonly arena: Arena;
  scan(from: ScanCursor, maxBytes: number): ScannedRows;
}

export class FormatCheck {
  /** The definition of the space with the new format. */
  readonly definition: SpaceDefinition;
  /** How many rows the steps have read. */
  scanned = 0;
  readonly #rows: CheckedRows;
  readonly #check: TupleCheck;
  #next: ScanCursor | undefined;
  #misfit: ClusterError | undefined;

  constructor(rows: CheckedRows, definition: SpaceDefinition) {
    this.#rows = rows;
    this.definition = definition;
    this.#check = new TupleCheck(definition);
    this.#next = { space: definition.id, after: undefined };
  }

  /** Checks the next chunk of rows. Call it only between transactions. Returns false once all rows are checked. */
  step(): boolean {
    if (this.#next === undefined) return false;
    const { id } = this.definition;
    const { payload, next, rowCount } = this.#rows.scan(this.#next, STEP_BYTES);
    this.scanned += rowCount;
    let at = firstField(payload, 0);
    for (let left = fieldCount(payload, 0); left > 0; left--) {
      const end = skip(payload, at);
      const spaceAt = firstField(payload, at) + 1;
      if (integerAt(payload, spaceAt) === id) this.#look(payload, skip(payload, spaceAt), end);
      at = end;
    }
    this.#next = next?.space === id ? next : undefined;
    return this.#next !== undefined;
  }

  /** Checks the remaining rows, and throws if any row did not fit. */
  finish(): void {
    while (this.step());
    if (this.#misfit !== undefined) throw this.#misfit;
  }

  stored(_previous: number, handle: number): void {
    const { arena } = this.#rows;
    const start = arena.startOf(handle);
    this.#look(arena.chunkOf(handle), start, start + arena.sizeOf(handle));
  }

  removed(): void {
    // Deleting a row that does not fit the format must not clear the failure, because a rollback may restore the row.
  }

  giveUp(): void {
    this.#next = undefined;
  }

  #look(bytes: Uint8Array, at: number, end: number): void {
    try {
      this.#check.check(bytes, at, end);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      this.#misfit ??= error;
      this.#next = undefined;
    }
  }
}
