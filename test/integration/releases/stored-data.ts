/** Tests that the current code starts from a release's state folder, and restores its backups. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import type { Client } from '@tonearm/runtime/client';
import { configHistorySchema, eventPageSchema } from '@tonearm/runtime/internal/contract';
import { planRestore, verifyArchive, verifyPlan } from '@tonearm/runtime/internal/data';
import { HISTORY_KEPT } from '../../../runtime/src/config/config-store.ts';
import { PASSWORD, rowsAfter, STAGES, type Stage } from '../../local/fixtures/releases/history.ts';
import { spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { isSoak } from '../../support/soak.ts';
import { eventually } from '../../support/wait-until.ts';
import { testPurses } from './purse-checks.ts';
import { startRecorded } from './recorded-ports.ts';
import {
  assertArchiveContinues,
  openArchive,
  type Release,
  root,
  type Unpacked,
  unpackRelease,
} from './release.ts';
import { runPendingOrders, testStock } from './stock-checks.ts';
import { testTrade } from './trade-checks.ts';

const fields = ['id', 'key', 'group', 'value'] as const;

export async function assertRows(client: Client, stage: Stage): Promise<void> {
  const rows = rowsAfter(stage);
  for (const definition of spaces) {
    const space = client.space(definition);
    for (const row of rows) {
      const key = definition.engine === 'disk' ? row.id : row.key;
      assert.deepEqual(await space.get(key, { fields }), row);
    }
    assert.equal(await space.len(), rows.length);
  }
}

async function assertWhole({ shop, recorded }: Unpacked, stage: Stage): Promise<void> {
  const reader = await shop.connect({ user: 'reader', password: PASSWORD });
  const admin = await shop.connect();
  const row = { id: 1000, key: 'new', group: 'new', value: 1 };
  await assertRows(reader, stage);
  for (const space of spaces) {
    await assert.rejects(reader.space(space).insert(row), /reader/);
    await admin.space(space).insert(row);
  }
  for (const authorization of [`Basic ${btoa(`ann:${PASSWORD}`)}`, `Bearer ${recorded.token}`]) {
    assert.partialDeepStrictEqual(await shop.admin('cluster-config', { authorization }), {
      sections: { stage: { name: stage } },
    });
  }
}

/** Checks the rows, users, config history and events of a cluster that runs on the release's state folder. */
export async function assertState(unpacked: Unpacked): Promise<void> {
  const { shop, recorded } = unpacked;
  await assertWhole(unpacked, 'last');
  const then = configHistorySchema.parse(recorded.configHistory).versions;
  const now = configHistorySchema.parse(await shop.admin('config/history')).versions;
  // A full history has dropped its first versions, and no longer knows which files the oldest one changed.
  const dropped = now.length < HISTORY_KEPT ? 0 : now.at(-1)!.version;
  const kept = then.filter(({ version }) => version > dropped);
  assert.ok(kept.length > STAGES.length);
  assert.partialDeepStrictEqual(now, kept);
  assert.ok(recorded.events.length > STAGES.length);
  await eventually('the router has the events of all instances', async () => {
    const { events } = eventPageSchema.parse(await shop.admin('events?limit=1000'));
    assert.partialDeepStrictEqual(events, recorded.events);
  });
}

async function testCalls(
  t: TestContext,
  { shop, recorded: { trade, stock } }: Unpacked,
  from: 'folder' | 'backup',
): Promise<void> {
  if (trade === undefined) return;
  for (const work of from === 'backup' ? ['jobs', 'streams'] : []) {
    assert.partialDeepStrictEqual(await shop.admin(work), { pausedBy: 'restore' });
    await shop.configure(`${work}/resume`, {});
  }
  // The catalog goes first, because the shop's checks count all pending jobs.
  if (stock !== undefined) {
    await runPendingOrders(shop, await shop.connect());
    await testStock(t, shop, stock);
  }
  await testTrade(t, shop, trade, from);
}

export function testStateFolder(release: Release): void {
  it('starts with its rows, users, config history and events, and continues its archive', async (t) => {
    const unpacked = unpackRelease(t, release);
    await startRecorded(unpacked.shop, '--app', path.join(root, release.application));
    await assertState(unpacked);
    await testCalls(t, unpacked, 'folder');
    await testPurses(t, unpacked, 'folder');
    await assertArchiveContinues(unpacked);
  });
}

/** Every run verifies the archive and plans each restore. A soak restores every stage, and other runs only `restored`. */
export function testBackups(release: Release, ...restored: readonly Stage[]): void {
  const application = path.join(root, release.application);

  it('passes verification, and has a restore plan for every stage', async (t) => {
    const { recorded, backups, keyFiles } = unpackRelease(t, release);
    const opened = await openArchive(backups, keyFiles);
    const verified = await verifyArchive(opened);
    const all = [...(recorded.otherBackups ?? []), ...recorded.backups].toSorted();
    assert.deepEqual([verified.backups.toSorted(), verified.problems], [all, []]);
    for (const [at, stage] of STAGES.entries()) {
      const plan = await planRestore(opened, { time: recorded.times[stage] });
      await verifyPlan(opened, plan, undefined);
      assert.equal(plan.backup, recorded.backups[stage === 'last' ? 1 : 0]);
      assert.equal(plan.sets.filter(({ isStorage }) => isStorage).length, at < 2 ? 1 : 2);
      assert.deepEqual(plan.sections['stage'], { name: stage });
    }
  });

  for (const stage of isSoak ? STAGES : restored) {
    it(`is restored as it was after the stage "${stage}"`, async (t) => {
      const unpacked = unpackRelease(t, release, 'source');
      const { shop, recorded, backups, keyFiles } = unpacked;
      const time = stage === 'last' ? [] : ['--restore-time', recorded.times[stage]];
      const keys = keyFiles.flatMap((file) => ['--restore-key-file', file]);
      shop.writeManifest(release.layout);
      shop.start('--app', application, '--restore', backups, ...time, ...keys);
      await assertWhole(unpacked, stage);
      if (stage !== 'last') return;
      await testCalls(t, unpacked, 'backup');
      await testPurses(t, unpacked, 'backup');
    });
  }
}
