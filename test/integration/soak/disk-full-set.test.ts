import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Loads } from '../../soak/row-writers.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { reasonAgainstMounting } from '../../support/faults/small-disk.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { diskIssueOf, type SmallDiskSet, startOnSmallDisk } from '../small-disk-set.ts';

describe('a full disk on one of three instances', { skip: reasonAgainstMounting() }, () => {
  const running = new AsyncDisposableStack();
  let world: SmallDiskSet;
  let set: ReplicaSet;
  let full: LocalInstance;

  /** Writes until `isEnough` returns true or a write is rejected, and checks the rows of the leader. */
  const loadFor = async (isEnough: (load: Loads) => boolean): Promise<Loads> => {
    const load = await world.writers.load(await set.leader());
    await waitUntil('it has written', () => load.refusals.length > 0 || isEnough(load), 120_000);
    await load.finish();
    assert.deepEqual(load.surprises, []);
    const found = await world.writers.read(await set.leader());
    assert.deepEqual([...found.violations, ...world.writers.settle(found.rows).violations], []);
    return load;
  };
  /** On a busy machine the short lease can expire, which ends a load early. */
  const write = async (rows: number): Promise<void> => {
    await waitUntil(
      'writes are accepted',
      async () => (await loadFor((load) => load.acknowledgements > rows)).acknowledgements > rows,
      120_000,
    );
  };

  before(async () => {
    world = running.use(await startOnSmallDisk(3, {}));
    set = world.set;
    full = world.first;
    await set.settled();
  });
  after(() => running.disposeAsync());

  it('keeps that instance running, and lets another leader continue without it', async () => {
    // On a busy machine, the instance may lose leadership before its disk is full. The rows that it replicates as a
    // follower fill the disk too.
    while ((await diskIssueOf(full))?.level !== 'critical')
      await loadFor((load) => load.acknowledgements > 5000);
    await full.stop();
    assert.notEqual(await set.leader(), full);
    world.disk.fill();
    full.start();
    await waitUntil(
      'it reports its disk again',
      despite([UNREACHABLE], async () => (await diskIssueOf(full))?.level === 'critical'),
    );
    await write(1000);
    const { issues } = await (await set.leader()).status();
    assert.ok(issues.some(({ topic }) => topic === 'peer-not-in-sync'));
    assert.ok(full.isRunning);
  });

  it('lets it catch up, without a restart, once there is free space', async () => {
    world.disk.grow();
    assert.deepEqual((await world.writers.check()).violations, []);
    for (const instance of set.instances) {
      await waitUntil(`${instance.name} shows nothing of it any more`, async () => {
        const { issues } = await instance.status();
        return !issues.some(({ topic }) => topic.startsWith('peer-') || topic === 'capacity');
      });
    }
    await write(1000);
    assert.deepEqual((await world.writers.check()).violations, []);
  });
});
