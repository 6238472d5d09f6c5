/** Tests migrations that do not fit in memory or fail, and what they leave behind for the old code. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { systemClock as clock } from '../../foundation/clock.ts';
import { silentLogger as logger } from '../../foundation/logger.ts';
import type { Migration, RemakeRow } from '../../roles/api/define-migration.ts';
import { readRecords, requireMigrated } from '../../sharding/core/migration-record.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { MigrationService } from './migration-service.ts';

const MIB = 2 ** 20;
const ROW_BYTES = 1024;
const NOTES = {
  name: 'notes',
  format: [
    { name: 'id', type: 'unsigned' },
    { name: 'text', type: 'string' },
  ],
  indexes: [{ name: 'pk', parts: ['id'] }],
} as const;

async function filled(rows: number, limitBytes = 8 * MIB): Promise<EngineStorage> {
  const storage = new EngineStorage(limitBytes);
  await createSpace(storage, NOTES);
  await storage.write((transaction) => {
    for (let id = 0; id < rows; id++) transaction.insert('notes', [id, 'x'.repeat(ROW_BYTES - 24)]);
  });
  return storage;
}

function remaking(remake: RemakeRow): Migration['up'] {
  return (context) => context.remakeSpace(NOTES, remake);
}

function serviceOf(storage: EngineStorage, up?: Migration['up']): MigrationService {
  const migrations = up === undefined ? [] : [{ name: '0001', up }];
  const instance = { uuid: 'a', name: 'a', replicaSetUuid: 'b' };
  return new MigrationService({
    migrations,
    storage,
    clock,
    logger,
    instance,
    configVersion: () => 1,
  });
}

/** Takes a new leader's steps, with code that has this migration or none. */
async function lead(storage: EngineStorage, up?: Migration['up']): Promise<MigrationService> {
  const service = serviceOf(storage, up);
  await service.prepare();
  await service.apply(new AbortController().signal);
  return service;
}

async function assertAsBefore(storage: EngineStorage, liveBytes: number): Promise<void> {
  while (storage.engine.collectGarbage());
  const { memoryUse } = await storage.read((reader) => ({ memoryUse: reader.memoryUse }));
  assert.ok(memoryUse.liveBytes < liveBytes + MIB / 8, 'the memory of the copy is freed');
  await storage.write((transaction) => transaction.replace('notes', [0, 'written']));
  assert.deepEqual(await storage.read(requireMigrated), []);
}

const liveBytesOf = (storage: EngineStorage): Promise<number> =>
  storage.read((reader) => reader.memoryUse.liveBytes);

describe('a remakeSpace at 60 % of the memory', () => {
  const ROWS = 4800;

  it('fails before it copies a row, with a limit that is enough', async () => {
    const storage = await filled(ROWS);
    const { error = '' } =
      (
        await lead(
          storage,
          remaking((row) => row),
        )
      ).failure ?? {};
    assert.match(
      error,
      /^the copy of "notes" needs at least 5 MiB, and 2 MiB are free\. .*storedAs/,
    );
    assert.deepEqual((await storage.read(readRecords))[0]?.steps, {});
    const larger = await filled(ROWS, Number(/is set, to (\d+)/.exec(error)?.[1]));
    await lead(
      larger,
      remaking((row) => row),
    );
    assert.deepEqual(await larger.read(requireMigrated), ['0001']);
  });

  const fitting: Record<string, Migration['up']> = {
    'drops two of three rows': remaking((row) => (Number(row['id']) % 3 === 0 ? row : null)),
    'drops the last rows': remaking((row) => (Number(row['id']) < ROWS / 3 ? row : null)),
    'shrinks the rows': remaking(({ id }) => ({ id, text: '' })),
    'follows a step that deletes rows': async (context) => {
      await context.changeRows('notes', ({ id }) => (Number(id) < ROWS / 2 ? null : undefined));
      await context.remakeSpace(NOTES, (row) => row);
    },
  };
  for (const [what, up] of Object.entries(fitting)) {
    it(`runs if it ${what}`, async () => {
      const storage = await filled(ROWS);
      await lead(storage, up);
      assert.deepEqual(await storage.read(requireMigrated), ['0001']);
    });
  }

  it('does not show the sampled rows to the function of the real run', async () => {
    const storage = await filled(ROWS);
    await lead(storage, (context) => {
      const seen = new Set<number>();
      return context.remakeSpace(NOTES, (row) => {
        const group = Number(row['id']) % 100;
        if (seen.has(group)) return null;
        seen.add(group);
        return row;
      });
    });
    assert.equal(await storage.read((reader) => reader.count('notes')), 100);
  });
});

describe('a leader with the old code', () => {
  const ROWS = 2000;
  const throwing = remaking((row) => (row['id'] === ROWS - 1 ? assert.fail('no') : row));
  const growing = remaking(({ id }) => ({ id, text: 'y'.repeat(4 * ROW_BYTES) }));

  for (const [up, cause] of [
    [throwing, /^row \[1999\] of "notes": no$/],
    [growing, /"memtx_memory" allows/],
  ] as const) {
    it(`finds everything as before after the failure ${cause}`, async () => {
      const storage = await filled(ROWS);
      const before = await liveBytesOf(storage);
      assert.match((await lead(storage, up)).failure?.error ?? '', cause);
      assert.equal((await storage.read(readRecords))[0]?.state, 'failed');
      assert.deepEqual((await lead(storage)).issues(), []);
      await assertAsBefore(storage, before);
    });
  }

  it('is not offered a space that was rebuilt before the failure', async () => {
    const [early, late] = [await filled(ROWS), await filled(ROWS)];
    const afterSwap: Migration['up'] = async (context) => {
      await context.remakeSpace(NOTES, (row) => row);
      assert.fail('no');
    };
    assert.equal((await lead(early, throwing)).failure?.hasReplacedSpace, false);
    assert.equal((await lead(late, afterSwap)).failure?.hasReplacedSpace, true);
  });

  it('drops the copy of a leader that crashed halfway', async () => {
    const storage = await filled(ROWS);
    const follower = storage.follower();
    const before = await liveBytesOf(follower);
    await lead(
      storage,
      remaking((row) => {
        if (row['id'] === ROWS / 2) halfway();
        return row;
      }),
    );
    function halfway(): void {
      void Promise.resolve().then(() => follower.follow(storage));
    }
    assert.ok(await follower.read((reader) => reader.count('_copy_of_notes') >= ROWS / 2));
    await lead(follower);
    await assertAsBefore(follower, before);
  });

  it('keeps the record of a migration that has changed rows, so that none is changed twice', async () => {
    const storage = await filled(ROWS);
    const marking =
      (last: number): Migration['up'] =>
      (context) =>
        context.changeRows('notes', ({ id, text }) =>
          id === last ? assert.fail('no') : { text: `${String(text).slice(-3)}!` },
        );
    await lead(storage, marking(ROWS - 1));
    assert.match((await lead(storage)).issues()[0]?.message ?? '', /until a corrected migration/);
    await lead(storage, marking(-1));
    const texts = await storage.read((reader) =>
      reader.select('notes', []).map(([, text]) => text),
    );
    assert.deepEqual(new Set(texts), new Set(['xxx!']));
  });

  it("lets the corrected migration skip a space that the migration's release created", async () => {
    const storage = await filled(ROWS);
    const service = serviceOf(storage, throwing);
    await service.prepare();
    await createSpace(storage, { ...NOTES, name: 'later' });
    await storage.write((transaction) => transaction.insert('later', [1, 'current']));
    await service.apply(new AbortController().signal);
    await lead(storage);
    await lead(storage, (context) => context.changeRows('later', () => ({ text: 'changed' })));
    assert.deepEqual(await storage.read((reader) => reader.select('later', [])), [[1, 'current']]);
  });
});
