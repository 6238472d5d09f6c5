/**
 * Do all rows of a space fit another format? Looked at step by step, while rows come and go.
 *
 * A row may have values behind the last field, of any type, which a new field would find there. Rows that come after the
 * beginning are told; the first that does not fit decides, even if it is gone by the end.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { ScanCursor, ScannedRows } from '../engine.ts';
import type { SpaceDefinition } from '../spaces/space-definition.ts';
import type { Arena } from './arena.ts';
import { fieldCount, firstField, integerAt } from './raw-values.ts';
import { TupleCheck } from './tuple-check.ts';

const STEP_BYTES = 16 * 1024;

export interface CheckedRows {
  readonly arena: Arena;
  scan(from: ScanCursor, maxBytes: number): ScannedRows;
}

export class FormatCheck {
  /** With the other format. */
  readonly definition: SpaceDefinition;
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

  /** Looks at some rows, between transactions; false when there is nothing more to do. */
  step(): boolean {
    if (this.#next === undefined) return false;
    const { id } = this.definition;
    const { payload, next } = this.#rows.scan(this.#next, STEP_BYTES);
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

  /** Throws the reason when a row does not fit. */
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
    // What was there may come back.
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
