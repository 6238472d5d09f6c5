/**
 * Tests an upgrade from a release. The current operator starts that release's instances on a state folder that the
 * release wrote, and then replaces them with current ones under writes. The test needs the Git history.
 */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { LONG_LEASE, SHOP_APPLICATION, type Shop } from '../../local/fixtures/releases/shop.ts';
import { extractRuntime, hasCommit } from '../../support/released-runtime.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { startRecorded } from './recorded-ports.ts';
import { assertArchiveContinues, type Release, root, unpackRelease } from './release.ts';
import { type MixedSetTest, testRollback } from './rollback.ts';
import { testStock } from './stock-checks.ts';
import { assertState } from './stored-data.ts';
import { type Load, rowLoad, stockLoad, tradeLoad } from './upgrade-loads.ts';

const NEW_IMAGE = 'localhost/next';
const PAUSE_MS = 200;

/** Starts the release's instances, and maps `NEW_IMAGE` to the same application in this tree. */
async function startRelease(shop: Shop, { commit, application }: Release): Promise<void> {
  const paths = ['examples', 'test/local/fixtures/stored-formats'];
  const tree = extractRuntime(commit, path.join(shop.folder, 'extracted'), paths);
  const [released, current] = [path.join(tree, application), path.join(root, application)];
  // Later applications import the roles of the shop.
  for (const folder of new Set([application, SHOP_APPLICATION]))
    cpSync(path.join(root, folder), path.join(tree, folder), { recursive: true });
  const file = path.join(shop.state, 'memory.json');
  const memory = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...memory, images: { [NEW_IMAGE]: current } }));
  await startRecorded(shop, '--app', released);
}

/** Repeats the step of each load until the rollout has ended, and then until one more has succeeded. */
async function rollOutUnder(shop: Shop, loads: readonly Load[], spec: object): Promise<void> {
  const state = { isRolling: true };
  const run = async ({ step }: Load): Promise<void> => {
    let steps = 0;
    while (state.isRolling) {
      if (await step()) steps++;
      await sleep(PAUSE_MS);
    }
    assert.ok(steps > 10, `${steps} writes during the rollout`);
    await shop.wait('a write after the rollout', step);
  };
  await shop.change({ image: NEW_IMAGE, failover: LONG_LEASE, ...spec });
  const rollout = shop.reaches('UpToDate', 'True Realised').finally(() => {
    state.isRolling = false;
  });
  await Promise.all([rollout, ...loads.map(run)]);
}

interface UpgradeOptions {
  /** The fields of the Cluster that change together with its image. */
  readonly spec?: object;
  /** If this is given, one follower is first upgraded, tested with this function, and rolled back. */
  readonly beforeRollback?: MixedSetTest;
  /** CI rolls out over the last release, and starts on the state folders of the others. */
  readonly isSoakOnly?: boolean;
}

export function testUpgrade(release: Release, options: UpgradeOptions): void {
  const { spec = {}, beforeRollback, isSoakOnly = false } = options;
  const { name, commit, reports } = release;
  const skip =
    (isSoakOnly && onlyInSoak.skip) ||
    (!hasCommit(commit) && `this clone lacks ${commit}: run git fetch --unshallow`);

  it(`upgrades ${name} without losing a write, its stored data or the archive`, {
    skip,
  }, async (t) => {
    const unpacked = unpackRelease(t, release);
    const { shop, recorded } = unpacked;
    await startRelease(shop, release);
    const client = await shop.connect();
    assert.partialDeepStrictEqual(await shop.admin('status'), { runtimeVersion: reports });
    if (beforeRollback !== undefined) await testRollback(t, shop, NEW_IMAGE, beforeRollback);
    const loads = [rowLoad(client)];
    if (recorded.stock !== undefined) loads.push(await stockLoad(shop, client));
    if (recorded.trade !== undefined) loads.push(await tradeLoad(shop, client, recorded.trade));
    await rollOutUnder(shop, loads, spec);
    assert.partialDeepStrictEqual(await shop.admin('status'), { runtimeVersion: RUNTIME_VERSION });
    for (const load of loads) await load.check();
    await assertState(unpacked);
    if (recorded.stock !== undefined) await testStock(t, shop, recorded.stock);
    await assertArchiveContinues(unpacked);
  });
}
