import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { openIdentity } from './identity-service.ts';

const FACTS = {
  clusterUuid: '11111111-1111-4111-a111-111111111111',
  newUuid: 'aaaaaaaa-aaaa-4aaa-aaaa-aaaaaaaaaaaa',
  bootId: 'boot',
  logMode: 'fsync',
} as const;
const OTHER = '22222222-2222-4222-a222-222222222222';

function newDisk(): SimulatedDisk {
  const clock = new SimulatedClock();
  return new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 });
}

function stored(disk: SimulatedDisk): unknown {
  return JSON.parse(new TextDecoder().decode(disk.peek('instance.json')));
}

describe('openIdentity', () => {
  it('stores a new identity before returning it', async () => {
    const disk = newDisk();
    const opened = await openIdentity(disk.mount(), FACTS);
    const identity = {
      v: 1,
      uuid: FACTS.newUuid,
      clusterUuid: FACTS.clusterUuid,
      incarnation: 1,
      logIncarnation: 1,
      bootId: 'boot',
      logMode: 'fsync',
    };
    assert.deepEqual(opened, { kind: 'opened', identity, isNew: true });
    assert.deepEqual(stored(disk), identity);
  });

  it('keeps the identity and durably increments the incarnation', async () => {
    const disk = newDisk();
    await openIdentity(disk.mount(), FACTS);
    const again = await openIdentity(disk.mount(), { ...FACTS, newUuid: OTHER });
    disk.crash();
    assert.ok(again.kind === 'opened');
    assert.deepEqual(
      [again.isNew, again.identity.uuid, again.identity.incarnation],
      [false, FACTS.newUuid, 2],
    );
    assert.deepEqual(stored(disk), again.identity);
  });

  it('frees space on a disk that was full when the previous process was killed', async () => {
    const disk = newDisk();
    await openIdentity(disk.mount(), FACTS);
    disk.plant('instance.json', new TextEncoder().encode(JSON.stringify(stored(disk))));
    disk.plant('snapshot-writing/0000000000000050.snap', new Uint8Array(1000));
    disk.plant('join/part', new Uint8Array(1000));
    disk.leaveRoom(0);
    assert.equal((await openIdentity(disk.mount(), FACTS)).kind, 'opened');
  });

  it('keeps the snapshot of a completed join', async () => {
    const disk = newDisk();
    disk.plant('join/0000000000000050.snap', new Uint8Array(1000));
    disk.plant('join.json', new Uint8Array(10));
    await openIdentity(disk.mount(), FACTS);
    assert.deepEqual(disk.names('join'), ['0000000000000050.snap']);
  });

  it('records the mode fsync only after syncing the existing WAL', async () => {
    const disk = newDisk();
    await openIdentity(disk.mount(), { ...FACTS, logMode: 'write' });
    const log = await disk.mount().openAppend('log/0000000000000001.xlog');
    log.write(new Uint8Array(10_000));
    await openIdentity(disk.mount(), FACTS);
    disk.crash();
    assert.equal(disk.peek('log/0000000000000001.xlog')?.length, 10_000);
  });

  it('rejects the data of another cluster, and leaves it unchanged', async () => {
    const disk = newDisk();
    await openIdentity(disk.mount(), FACTS);
    const before = stored(disk);
    const opened = await openIdentity(disk.mount(), { ...FACTS, clusterUuid: OTHER });
    assert.equal(opened.kind, 'failed');
    assert.deepEqual(stored(disk), before);
  });

  for (const [name, text] of [
    ['invalid JSON', '{'],
    ['an empty file', ''],
    ['JSON of the wrong shape', '{"v":2}'],
  ]) {
    it(`rejects ${name}, and never treats it as a new instance`, async () => {
      const disk = newDisk();
      disk.plant('instance.json', new TextEncoder().encode(text));
      assert.deepEqual(await openIdentity(disk.mount(), FACTS), {
        kind: 'failed',
        reason:
          'instance.json is damaged: restore it, or move the data directory away to join as a new instance',
      });
    });
  }
});
