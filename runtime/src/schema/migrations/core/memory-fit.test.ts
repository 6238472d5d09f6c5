import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { systemClock } from '../../../foundation/clock.ts';
import type { Migration } from '../../../roles/api/define-migration.ts';
import type { SpaceDefinition } from '../../../roles/api/role-context.ts';
import { createSpace } from '../../../sharding/spaces/space-access.ts';
import { EngineStorage } from '../../../test-doubles/storages/engine-storage.ts';
import { rehearseMigrations } from '../../spaces/rehearse-migrations.ts';
import { wantedShape } from '../../spaces/wanted-shape.ts';
import {
  judgeMemoryFit,
  type MemoryFigures,
  memoryFiguresSchema,
  readMemoryFigures,
} from './memory-fit.ts';

const MIB = 2 ** 20;
const instance = { uuid: 'a', name: 'a', replicaSetUuid: 'b' };

function notes(name: string): SpaceDefinition {
  return {
    name,
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'text', type: 'string' },
    ],
    indexes: [
      { name: 'pk', parts: ['id'] },
      { name: 'text', parts: ['text'], unique: false },
    ],
  };
}

async function judge(figures: MemoryFigures, up: Migration['up']) {
  const shapes = ['a', 'b'].map((name) => wantedShape(notes(name)));
  const migrations = [{ name: '0001', up }];
  const rehearsal = await rehearseMigrations(shapes, migrations, { instance, clock: systemClock });
  return judgeMemoryFit(figures, rehearsal?.steps ?? assert.fail('the rehearsal failed'));
}

describe('the memory that migrations need', () => {
  const space = { rows: 100_000, tupleBytes: 25_000_000, indexBytes: 4_000_000 };
  const figures = {
    limitBytes: 80 * MIB,
    usedBytes: 60_000_000,
    spaces: ['a', 'b'].map((name) => ({ name, ...space })),
  };
  const remake: Migration['up'] = (context) => context.remakeSpace(notes('a'), (row) => row);

  it('is a little less than a real copy takes', async () => {
    const storage = new EngineStorage(256 * MIB);
    const fill = async (name: string): Promise<void> => {
      await createSpace(storage, notes(name));
      await storage.write((transaction) => {
        for (let id = 0; id < 50_000; id++)
          transaction.insert(name, [id, String((id * 7919) % 50_021).padEnd(60 + (id % 80))]);
      });
    };
    await fill('a');
    const read = memoryFiguresSchema.parse(
      JSON.parse(JSON.stringify(await storage.read(readMemoryFigures))),
    );
    const { neededBytes = 0 } = (await judge(read, remake)) ?? {};
    const { budget } = storage.engine.memory;
    const before = budget.usedBytes;
    await fill('copy');
    const share = neededBytes / (budget.usedBytes - before);
    assert.ok(share > 0.75 && share <= 1, `the estimate is ${share} of the copy`);
  });

  it('does not fit if the copy is larger than the free memory', async () => {
    assert.deepEqual(await judge(figures, remake), {
      fits: false,
      migration: '0001',
      space: 'a',
      neededBytes: 100_000 * (256 + 37),
      availableBytes: 77.5 * MIB - 60_000_000,
      limitBytes: 80 * MIB,
      isCertain: false,
    });
  });

  it('counts what an earlier step frees, and holds one copy at a time', async () => {
    const afterDrop = await judge(figures, async (context) => {
      await context.dropSpace('b');
      await remake(context);
    });
    const both = await judge({ ...figures, limitBytes: 96 * MIB }, async (context) => {
      await remake(context);
      await context.remakeSpace(notes('b'), (row) => row);
    });
    assert.deepEqual([afterDrop?.fits, both?.fits], [true, true]);
  });

  it('follows a renamed space', async () => {
    const fit = await judge(figures, async (context) => {
      await context.renameSpace('a', 'c');
      await context.remakeSpace(notes('c'), (row) => row);
    });
    assert.deepEqual([fit?.space, fit?.fits], ['c', false]);
  });

  it('is nothing without a limit, without a copy, or for a copy on disk', async () => {
    assert.equal(await judge({ ...figures, limitBytes: null }, remake), undefined);
    assert.equal(await judge(figures, (context) => context.changeRows('a', () => null)), undefined);
    const onDisk = { ...notes('a'), engine: 'disk' } as const;
    assert.equal(
      await judge(figures, (context) => context.remakeSpace(onDisk, (row) => row)),
      undefined,
    );
  });
});
