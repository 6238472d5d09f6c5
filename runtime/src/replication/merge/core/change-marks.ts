/** Keeps the `KeyMarks` of some lost changes for each space that the surviving side has. */
import type { MemoryEngine } from '../../../storage/core/memory/memory-engine.ts';
import { conflictId, writesRow } from './changed-rows.ts';
import { type KeyMark, KeyMarks } from './key-marks.ts';
import type { Change, Conflict } from './merge-spaces.ts';

export class ChangeMarks {
  readonly #spaces = new Map<string, KeyMarks>();

  constructor(engine: MemoryEngine, changes: readonly Change[]) {
    for (const [name, rows] of Map.groupBy(changes.filter(writesRow), ({ space }) => space)) {
      const parts = engine.catalog.find(name)?.definition.indexes[0]?.parts;
      if (parts !== undefined) this.#spaces.set(name, new KeyMarks(parts, rows));
    }
  }

  inSpace(name: string): KeyMarks | undefined {
    return this.#spaces.get(name);
  }

  of(change: Change): KeyMark | undefined {
    return writesRow(change) ? this.#spaces.get(change.space)?.find(change) : undefined;
  }

  seeConflict({ key, changes }: Pick<Conflict, 'key' | 'changes'>): void {
    for (const change of changes) {
      const mark = this.of(change);
      if (mark !== undefined) mark.conflict ??= conflictId(key);
    }
  }
}
