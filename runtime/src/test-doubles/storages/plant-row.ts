import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import { RowWriter } from '../../storage/core/row-writer.ts';

/** Stores a tuple in one engine without a WAL row, as a fault of its memory or a bug would. */
export function plantRow(engine: MemoryEngine, space: string, tuple: Uint8Array): void {
  const rows = new RowWriter();
  rows.replace(engine.catalog.byName(space), tuple, 0, tuple.length);
  engine.apply(rows.take().payload);
}
