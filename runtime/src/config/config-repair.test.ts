import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import { FileRepairs } from '../storage/small-files/file-repairs.ts';
import { SimulatedDisk } from '../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { ConfigRepair } from './config-repair.ts';
import { ConfigStore, historyFileOf } from './config-store.ts';
import { buildConfig, versionOf } from './core/apply-patch.ts';
import { topologyOf } from './core/read-sections.ts';
import type { Lock } from './core/two-phase/participant-state.ts';

const UUID = '11111111-1111-4111-a111-111111111111';

function lockAfter(config: ClusterConfig | undefined): Lock {
  const base = versionOf(config);
  const change: Lock['change'] = {
    ...{ changeId: String(base.version).repeat(64), clusterUuid: UUID, base },
    ...{ author: 'admin', message: 'why', time: '2026-01-01T00:00:00.000Z' },
    authority: 'participants',
    participants: [{ uuid: UUID, httpUri: 'a:1' }],
  };
  const topology = { ...topologyOf(undefined), servers: { [UUID]: 'expelled' } };
  const sections = { topology, text: `after ${base.version}` } as ClusterConfig['sections'];
  return { change, next: buildConfig(sections, change) };
}

const first = lockAfter(undefined);
const second = lockAfter(first.next);
const third = lockAfter(second.next);

/** Returns a disk on which the second change is committed, and the third is prepared. */
async function prepared() {
  const clock = new SimulatedClock();
  const volume = new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 });
  const disk = volume.mount();
  const store = new ConfigStore(disk);
  for (const lock of [first, second, third]) {
    await store.storeLock(lock);
    if (lock !== third) await store.installLock(lock.next);
  }
  const events: string[] = [];
  const repairs = new FileRepairs(disk);
  repairs.onRepair((message) => events.push(message));
  const repair = new ConfigRepair({ uuid: UUID, clusterUuid: UUID, disk, repairs });
  return { volume, disk, store, repair, events, held: await store.load() };
}

describe('ConfigRepair', () => {
  const harms: Readonly<Record<string, (volume: SimulatedDisk) => unknown>> = {
    'a changed section': (volume) => volume.files.get('config/text')?.damage('flipped-bit', 0),
    'an unreadable section': (volume) => volume.files.get('config/text')?.damage('unreadable', 0),
    'a changed version': (volume) => {
      const text = new TextDecoder().decode(volume.peek('config/meta.yml'));
      volume.plant(
        'config/meta.yml',
        new TextEncoder().encode(text.replace('version: 2', 'version: 6')),
      );
    },
    'a missing folder': (volume) => volume.remove('config'),
    'a missing change': (volume) => volume.remove('config.prepare/change.json'),
    'an empty prepared section': (volume) =>
      volume.plant('config.prepare/config/text', new Uint8Array()),
  };
  for (const [name, harm] of Object.entries(harms)) {
    it(`repairs ${name}, and neither commits nor forgets the prepared change`, async () => {
      const { volume, store, repair, events, held } = await prepared();
      for (const mend of [() => repair.recover(), () => repair.restore(held)]) {
        harm(volume);
        await mend();
        assert.deepEqual(await store.load(), held);
      }
      assert.equal(events.length, 2);
    });
  }

  it('does not take an interrupted installation for damage', async () => {
    const { disk, store, repair, events } = await prepared();
    await disk.remove('config.backup');
    await disk.rename('config', 'config.backup');
    await repair.recover();
    assert.deepEqual([(await store.load()).active, events], [third.next, []]);
  });

  it("takes a peer's config only if it is neither older than the lost one, nor beyond the lock", async () => {
    const { volume, store, repair, held } = await prepared();
    for (const path of ['config/text', historyFileOf(2)]) volume.remove(path);
    const unfit = [first.next, lockAfter(third.next).next];
    await assert.rejects(
      repair.recover(async () => unfit),
      /has version 2 or a later one/,
    );
    await repair.recover(async () => [...unfit, second.next]);
    assert.deepEqual(await store.load(), held);
  });

  it('leaves a damaged entry out of the history', async () => {
    const { volume, store } = await prepared();
    volume.files.get(historyFileOf(1))?.damage('flipped-bit', 800);
    assert.deepEqual(await store.history(), [second.next]);
  });
});
