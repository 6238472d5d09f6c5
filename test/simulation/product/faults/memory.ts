/** A row that changes in one member's memory, where no checksum covers it. */
import {
  fieldCount,
  firstField,
} from '../../../../runtime/src/storage/core/memory/tuples/raw-values.ts';
import { plantRow } from '../../../../runtime/src/test-doubles/storages/plant-row.ts';
import { noteAltered } from '../checks/differing-rows.ts';
import type { Fault } from '../run.ts';
import { aimed, BRIEF, hasFailover, hasSpareCopy, healsItself, STORAGES } from './targets.ts';

const ARRAY_16 = 0xdc;
const ARRAY_32 = 0xdd;

/**
 * The row gets other bytes for the same values. Clients would read a changed value before any comparison could find it,
 * and Safe would then have to excuse wrong reads.
 */
export const memoryFaults: readonly Fault[] = aimed(
  'alter-*-row',
  STORAGES,
  { weight: 1, forMs: BRIEF, suits: hasFailover, where: hasSpareCopy },
  ({ storage, set }, run, random) => {
    const { engine } = storage.copies.store;
    const { arena } = engine.memory;
    // The draw includes empty spaces, so that a script's target does not depend on the timing of the load.
    const spaces = engine.catalog.inOrder().filter(({ overlay }) => overlay === undefined);
    const space = spaces.map(() => random.pick(spaces)).find(({ size }) => size > 0);
    if (space === undefined) return undefined;
    const handle = random.pick([...space.handles()]);
    const start = arena.startOf(handle);
    const stored = arena.chunkOf(handle).subarray(start, start + arena.sizeOf(handle));
    const header = stored[0] === ARRAY_16 ? [ARRAY_32, 0, 0, 0] : [ARRAY_16, 0];
    const fields = stored.subarray(firstField(stored, 0));
    const tuple = Uint8Array.from([...header, fieldCount(stored, 0), ...fields]);
    const key = engine.primaryKeyOf(space, handle).take();
    plantRow(engine, space.name, tuple);
    noteAltered(run, set, { space: space.name, key, tuple });
    run.time.trace(`the row is in space ${space.name}`);
    return healsItself;
  },
);
