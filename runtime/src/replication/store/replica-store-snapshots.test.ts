import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { crc32 } from 'node:zlib';
import { systemClock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { Disk } from '../../storage/disk.ts';
import type { SnapshotInfo } from '../../storage/snapshot/snapshot-files.ts';
import { verifyData } from '../../storage/wal/replica-log-verify.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { openReplicaStore } from '../../test-doubles/storages/open-replica-store.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { type FetchPiece, type JoinedSnapshot, SnapshotDownload } from '../snapshot-join.ts';
import { defaultSnapshotLimits, ReplicaSnapshots } from './replica-snapshots.ts';
import type { ReplicaStore } from './replica-store.ts';
import { takeSnapshot } from './snapshot-take.ts';

const TERM = 1;

function newDisk(): SimulatedDisk {
  const clock = new SimulatedClock();
  return new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 });
}

class Fixture {
  readonly disk: SimulatedDisk;
  readonly fatal: unknown[] = [];
  term = TERM;
  store!: ReplicaStore;

  constructor(disk = newDisk()) {
    this.disk = disk;
  }

  async open(wrap: (disk: Disk) => Disk = (disk) => disk): Promise<this> {
    const fatal = (error: unknown): unknown => this.fatal.push(error);
    this.store = await openReplicaStore(wrap(this.disk.mount()), { fatal });
    return this;
  }

  async lead(): Promise<this> {
    await this.store.beginTerm(TERM, 'a', () => true);
    const transaction = this.store.usableEngine().begin();
    transaction.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }] });
    transaction.createIndex('rows', { name: 'primary', parts: ['id'] });
    this.store.commit(transaction, TERM);
    await this.store.drained();
    return this;
  }

  async insert(from: number, to: number): Promise<void> {
    for (let id = from; id <= to; id++) {
      const transaction = this.store.usableEngine().begin();
      transaction.insert('rows', [id]);
      this.store.commit(transaction, this.term);
      await this.store.drained();
    }
  }

  async snapshot(whileReading: () => Promise<void> = async () => undefined): Promise<SnapshotInfo> {
    const { store } = this;
    const taken = await takeSnapshot({
      store,
      // Concurrent writes happen in every pause between two slices.
      clock: {
        monotonicMs: () => 0,
        wallMs: () => 0,
        sleep: whileReading,
      },
      acknowledged: () => store.end.sequence,
      limits: { snapshotSliceMs: 0, snapshotPauseMs: 0, snapshotBlockBytes: 30 },
      signal: new AbortController().signal,
    });
    assert.ok(taken);
    return taken;
  }

  ids(): readonly unknown[] {
    const transaction = this.store.usableEngine().begin();
    const ids = transaction.select('rows', []).map((tuple) => tuple[0]);
    transaction.rollback();
    return ids;
  }

  /** Copies the files to another disk. */
  copy(): Fixture {
    const copy = newDisk();
    for (const folder of ['log', 'snapshot', 'snapshot-writing']) {
      for (const name of this.disk.names(folder)) {
        copy.plant(`${folder}/${name}`, this.disk.peek(`${folder}/${name}`)!);
      }
    }
    return new Fixture(copy);
  }

  /** Downloads this store's snapshot to `disk`, as a joining follower would. */
  download(disk: Disk): Promise<JoinedSnapshot | undefined> {
    const { newest } = this.store.snapshots;
    assert.ok(newest);
    const { name, bytes: total, path } = newest;
    return new SnapshotDownload(disk).run(async (_name, offset) => {
      const bytes = this.disk.peek(path)!.slice(offset, offset + 50);
      return { kind: 'part', name, total, bytes };
    });
  }
}

function upTo(last: number): readonly number[] {
  return Array.from({ length: last }, (_, index) => index + 1);
}

function refuses(text: RegExp) {
  return (error: unknown): boolean =>
    error instanceof ClusterError && error.code === 'STORAGE_FAILED' && text.test(error.message);
}

async function withTwoSnapshots(): Promise<Fixture> {
  const fixture = await (await new Fixture().open()).lead();
  await fixture.insert(1, 10);
  await fixture.snapshot();
  await fixture.insert(11, 30);
  await fixture.snapshot();
  await fixture.insert(31, 40);
  return fixture;
}

/** Wraps a disk so that the process dies at the given mutating operation. */
function dyingAfter(operations: number, real: Disk): Disk {
  let left = operations;
  const orDie = <T>(work: () => Promise<T>): Promise<T> => {
    left -= 1;
    return left < 0 ? Promise.reject(new Error('crash')) : work();
  };
  return {
    ...real,
    writeAtomic: (file, bytes) => orDie(() => real.writeAtomic(file, bytes)),
    rename: (from, to) => orDie(() => real.rename(from, to)),
    remove: (target) => orDie(() => real.remove(target)),
    openAppend: (file) => orDie(() => real.openAppend(file)),
  };
}

describe('a store with snapshots', () => {
  it('recovers all rows from a snapshot and the WAL, including writes made during the snapshot', async () => {
    const fixture = await (await new Fixture().open()).lead();
    await fixture.insert(1, 20);
    let next = 21;
    const { start, end } = await fixture.snapshot(async () => {
      await fixture.insert(next, next++);
    });
    assert.ok(end.sequence > start.sequence, 'rows were written while it was read');
    assert.ok((await fixture.store.log.trim(start.sequence)) > 0, 'segments are superfluous');
    const again = await fixture.copy().open();
    assert.deepEqual(again.ids(), upTo(next - 1));
    assert.deepEqual(again.store.end, fixture.store.end);
    assert.equal(again.store.history.has({ term: TERM, sequence: 1 }), true);
    assert.equal(await again.store.log.behind(0, 100), undefined);
    assert.deepEqual((await verifyData(again.disk.mount())).problems, []);
  });

  it('falls back to the previous snapshot if any byte of the newest is damaged', async () => {
    const fixture = await withTwoSnapshots();
    const newest = fixture.store.snapshots.newest!;
    const bytes = fixture.disk.peek(newest.path)!;
    for (let at = 0; at < bytes.length; at += 7) {
      const copy = fixture.copy();
      const damaged = bytes.slice();
      damaged[at]! ^= 1;
      copy.disk.plant(newest.path, damaged);
      await copy.open();
      assert.deepEqual(copy.ids(), upTo(40), `byte ${at}`);
      assert.deepEqual(copy.disk.names('snapshot').length, 2);
    }
  });

  it('falls back to the previous snapshot if the newest is truncated at any byte', async () => {
    const fixture = await withTwoSnapshots();
    const newest = fixture.store.snapshots.newest!;
    const bytes = fixture.disk.peek(newest.path)!;
    for (let size = 0; size < bytes.length; size += 7) {
      const copy = fixture.copy();
      copy.disk.plant(newest.path, bytes.slice(0, size));
      await copy.open();
      assert.deepEqual(copy.ids(), upTo(40), `${size} bytes`);
    }
  });

  it('refuses to start if the WAL does not cover the remaining snapshot, and says what to do', async () => {
    const fixture = await withTwoSnapshots();
    const newest = fixture.store.snapshots.newest!;
    await fixture.store.log.trim(newest.start.sequence);
    const copy = fixture.copy();
    copy.disk.plant(newest.path, new Uint8Array(9));
    await assert.rejects(copy.open(), refuses(/begins with row .* is not readable any more/));
    const { problems } = await verifyData(copy.disk.mount());
    assert.ok(problems.length > 0);
  });

  it('rejects a WAL that ends before its snapshot does', async () => {
    const fixture = await (await new Fixture().open()).lead();
    await fixture.insert(1, 20);
    let next = 21;
    await fixture.snapshot(() => fixture.insert(next, next++));
    const copy = fixture.copy();
    for (const name of copy.disk.names('log').slice(1)) {
      await copy.disk.mount().remove(`log/${name}`);
    }
    await assert.rejects(copy.open(), refuses(/at which it ends/));
  });

  it('rejects a snapshot of a later format version, and leaves the file in place', async () => {
    const fixture = await withTwoSnapshots();
    const { path } = fixture.store.snapshots.newest!;
    const bytes = fixture.disk.peek(path)!.slice();
    const view = new DataView(bytes.buffer);
    const checksumAt = view.getUint32(12) - 4;
    view.setUint32(8, 2);
    view.setUint32(checksumAt, crc32(bytes.subarray(0, checksumAt)));
    fixture.disk.plant(path, bytes);
    await assert.rejects(fixture.copy().open(), refuses(/version 2, .*later release/));
  });

  it('removes an unfinished snapshot', async () => {
    const fixture = await withTwoSnapshots();
    fixture.disk.plant('snapshot-writing/0000000000000050.snap', new Uint8Array(3));
    const again = await fixture.copy().open();
    assert.deepEqual(again.ids(), upTo(40));
    assert.deepEqual(again.disk.names('snapshot-writing'), []);
  });

  it('stops when its disk is full, and recovers when there is space', async () => {
    const fixture = await (await new Fixture().open()).lead();
    await fixture.insert(1, 10);
    fixture.disk.leaveRoom(200);
    await assert.rejects(fixture.insert(11, 50), ClusterError);
    assert.deepEqual(fixture.fatal.map(String), ['Error: ENOSPC: no space left on device']);
    fixture.disk.faults.capacity = Number.POSITIVE_INFINITY;
    const again = await new Fixture(fixture.disk).open();
    const ids = again.ids();
    assert.deepEqual(ids, upTo(ids.length));
    assert.ok(ids.length >= 10);
    again.term = TERM + 1;
    await again.store.beginTerm(again.term, 'a', () => true);
    await again.insert(ids.length + 1, 60);
    assert.deepEqual(again.ids(), upTo(60));
  });
});

describe('a disk without space for a snapshot', () => {
  it('fails the snapshot, but not the concurrent WAL writes', async () => {
    const fixture = await (await new Fixture().open()).lead();
    await fixture.insert(1, 100);
    fixture.disk.leaveRoom(2000);
    let next = 101;
    const taken = fixture.snapshot(() => fixture.insert(next, next++));
    await assert.rejects(taken, refuses(/The disk is nearly full/));
    await fixture.insert(next, next);
    assert.deepEqual(fixture.fatal, []);
    assert.deepEqual(fixture.disk.names('snapshot-writing'), []);
    assert.deepEqual(fixture.ids(), upTo(next));
  });

  it('does not stop the store when the snapshot cannot even begin', async () => {
    const fixture = await (await new Fixture().open()).lead();
    fixture.disk.leaveRoom(10);
    await assert.rejects(fixture.snapshot(), refuses(/The disk is nearly full/));
    assert.deepEqual(fixture.fatal, []);
  });
});

describe('the WAL that lagging followers need', () => {
  it('is kept while it uses a small share of the free space, so that a large join can finish', async () => {
    const firsts: number[] = [];
    for (const roomBytes of [10_000, 1_000_000]) {
      const fixture = await withTwoSnapshots();
      const { disk, store } = fixture;
      disk.leaveRoom(roomBytes);
      const snapshots = new ReplicaSnapshots({
        store,
        clock: systemClock,
        logger: silentLogger,
        disk: disk.mount(),
        limits: { ...defaultSnapshotLimits, laggardLogBytes: 0 },
        acknowledged: () => store.end.sequence,
        slowestFollower: () => 0,
      });
      assert.ok(await snapshots.take('a test', new AbortController().signal));
      firsts.push(store.log.first);
    }
    assert.ok(firsts[0]! > 1, 'it would fill the disk');
    assert.equal(firsts[1], 1);
  });
});

describe('a store that joins', () => {
  const nothing = { term: 0, sequence: 0 };

  it('has either its old rows or the new ones, wherever its process dies', async () => {
    const leader = await withTwoSnapshots();
    const old = await (await new Fixture().open()).lead();
    await old.insert(1, 3);
    const position = old.store.end;
    const outcomes = new Set<string>();
    for (let operations = 0; operations < 30; operations++) {
      const copy = old.copy();
      await copy.open((disk) => dyingAfter(operations + 8, disk)).catch(() => undefined);
      await copy.store.promiseTerm(TERM + 1).catch(() => undefined);
      const disk = dyingAfter(operations, copy.disk.mount());
      const joined = await leader.download(disk).catch(() => undefined);
      if (joined !== undefined) {
        await copy.store.join(position, TERM + 1, joined).catch(() => undefined);
      }
      const again = await new Fixture(copy.disk).open();
      outcomes.add(again.store.end.sequence === position.sequence ? 'old' : 'new');
      const { start } = leader.store.snapshots.newest!;
      const expected = [position.sequence, start.sequence];
      assert.ok(expected.includes(again.store.end.sequence), `after ${operations}`);
    }
    assert.deepEqual([...outcomes].toSorted(), ['new', 'old']);
  });

  it('is unusable until the rows written during the snapshot have arrived', async () => {
    const leader = await (await new Fixture().open()).lead();
    await leader.insert(1, 20);
    let next = 21;
    await leader.snapshot(async () => {
      await leader.insert(next, next++);
    });
    const follower = await new Fixture().open();
    await follower.store.promiseTerm(TERM);
    const joined = (await leader.download(follower.disk.mount()))!;
    assert.equal(await follower.store.join(nothing, TERM, joined), true);
    assert.equal(follower.store.isComplete, false);
    assert.throws(() => follower.ids(), { code: 'NOT_READY' });
    assert.equal(await follower.store.beginTerm(TERM + 1, 'b', () => true), undefined);
    const restarted = await new Fixture(follower.disk).open();
    assert.equal(restarted.store.isComplete, false);
    for (let position = restarted.store.end; position.sequence < leader.store.end.sequence;) {
      const batches = await leader.store.log.behind(position.sequence, 100);
      const common = { term: TERM, acknowledged: leader.store.end, inSync: [] };
      const answer = { kind: 'rows' as const, ...common, batches: [...(batches ?? [])] };
      assert.equal(await restarted.store.receive(position, answer), true);
      position = restarted.store.end;
    }
    assert.equal(restarted.store.isComplete, true);
    assert.deepEqual(restarted.ids(), upTo(next - 1));
    // The data must also survive a machine crash now, since the snapshot is useless without the WAL after it.
    restarted.disk.crash();
    assert.deepEqual((await new Fixture(restarted.disk).open()).ids(), upTo(next - 1));
  });

  it('accepts writes while it deletes old files, and keeps the little WAL that a follower lacks', async (t) => {
    const fixture = await withTwoSnapshots();
    const { store, disk } = fixture;
    await fixture.insert(1001, 1200);
    const behind = store.end.sequence;
    await fixture.insert(1201, 1240);
    const snapshots = new ReplicaSnapshots({
      ...{ store, clock: new SimulatedClock(), logger: silentLogger, disk: disk.mount() },
      limits: { ...defaultSnapshotLimits, snapshotCount: 1, laggardLogBytes: store.log.bytes / 2 },
      acknowledged: () => store.end.sequence,
      slowestFollower: () => behind,
    });
    const remove = store.snapshots.remove.bind(store.snapshots);
    let next = 2000;
    // This deletion ends only after a write, so it would never end if it made writes wait.
    const slow = t.mock.method(store.snapshots, 'remove', async (old: SnapshotInfo) => {
      await remove(old);
      await fixture.insert(++next, next);
    });
    await snapshots.take('now', new AbortController().signal);
    for (const { result } of slow.mock.calls) await result;
    assert.deepEqual([store.snapshots.all.length, fixture.ids().at(-1)], [1, 2002]);
    const { first, last } = store.log.segments[0]!;
    assert.ok(first <= behind + 1 && behind < last, `${first} to ${last}`);
  });

  it('takes a snapshot when its new WAL has grown, however large the old WAL was', async () => {
    const leader = await (await new Fixture().open()).lead();
    const follower = await (await new Fixture().open()).lead();
    for (const fixture of [leader, follower]) await fixture.insert(1, 40);
    const { store, disk } = follower;
    const { signal } = new AbortController();
    const clock = new SimulatedClock();
    const snapshots = new ReplicaSnapshots({
      store,
      clock,
      logger: silentLogger,
      disk: disk.mount(),
      limits: { ...defaultSnapshotLimits, snapshotIntervalMs: 0, snapshotLogBytes: 200 },
      acknowledged: () => store.end.sequence,
      slowestFollower: () => undefined,
    });
    await snapshots.take('before', signal);
    await leader.insert(41, 50);
    await leader.snapshot();
    await store.promiseTerm(TERM + 1);
    const joined = (await leader.download(disk.mount()))!;
    assert.equal(await store.join(store.end, TERM + 1, joined), true);
    await leader.insert(51, 70);
    while (store.end.sequence < leader.store.end.sequence) {
      const batches = await leader.store.log.behind(store.end.sequence, 100);
      const common = { term: TERM + 1, acknowledged: leader.store.end, inSync: [] };
      const answer = { kind: 'rows' as const, ...common, batches: [...(batches ?? [])] };
      assert.equal(await store.receive(store.end, answer), true);
    }
    void snapshots.run(signal);
    await clock.advance(5000);
    assert.equal(store.snapshots.newest?.start.sequence, leader.store.end.sequence);
  });

  it('keeps the data of each reseed in a folder of its own', async () => {
    const disk = newDisk();
    const kept: (Uint8Array | undefined)[] = [];
    for (let time = 1; time <= 3; time++) {
      const fixture = await new Fixture(disk).open();
      fixture.term = time;
      await fixture.store.beginTerm(time, 'a', () => true);
      await fixture.store.drained();
      await fixture.store.reseed('a test');
      const before = disk.peek(`log/${disk.names('log').at(-1)}`);
      await (await new Fixture(disk).open()).store.close();
      kept.push(before);
    }
    const folders = disk.names('aside');
    assert.deepEqual(folders, ['0001-rebuild', '0002-rebuild', '0003-rebuild']);
    assert.deepEqual(
      folders.map((name) => disk.peek(`aside/${name}/log/0000000000000001.xlog`)),
      kept,
    );
  });

  it('puts a copy back and keeps the present one, wherever a crash interrupts that', async () => {
    let hasFinished = false;
    for (let operations = 0; !hasFinished; operations++) {
      const old = await withTwoSnapshots();
      const putBack = { name: '0001-rebuild', sequence: old.store.end.sequence };
      await old.store.reseed('a test');
      const present = await (await new Fixture(old.disk).open()).lead();
      await present.insert(100, 101);
      const wal = old.disk.peek('log/0000000000000001.xlog');
      const details = { cause: 'put-back', isForced: true, isDamaged: false, putBack };
      await present.store.reseed('a test', details);
      const opening = new Fixture(old.disk).open((disk) => dyingAfter(operations, disk));
      hasFinished = (await opening.catch(() => undefined)) !== undefined;
      assert.deepEqual((await new Fixture(old.disk).open()).ids(), upTo(40), `${operations}`);
      assert.deepEqual(old.disk.names('aside'), ['0002-replaced']);
      assert.deepEqual(old.disk.peek('aside/0002-replaced/log/0000000000000001.xlog'), wal);
    }
  });

  it('does not start with fewer rows from a damaged copy that was put back', async () => {
    const { store, disk } = await withTwoSnapshots();
    const putBack = { name: '0001-rebuild', sequence: store.end.sequence };
    const { path, bytes } = store.log.segments.at(-1)!;
    disk.peek(path)![bytes - 10]! ^= 1;
    await store.reseed('a test');
    const details = { cause: 'put-back', isForced: true, isDamaged: false, putBack };
    await (await new Fixture(disk).open()).store.reseed('a test', details);
    await assert.rejects(new Fixture(disk).open(), refuses(/the WAL was synced up to row/));
  });

  it('sets its data aside at the next start after a reseed request', async () => {
    const fixture = await withTwoSnapshots();
    await fixture.store.reseed('a test');
    assert.match(String(fixture.fatal[0]), /is restarting/);
    const again = await new Fixture(fixture.disk).open();
    assert.deepEqual(again.store.end, nothing);
    assert.deepEqual(again.disk.names('aside/0001-rebuild'), ['log', 'snapshot']);
    assert.equal(again.disk.peek('reseed.json'), undefined);
  });
});

describe('an interrupted download', () => {
  async function interrupted() {
    const leader = await withTwoSnapshots();
    const follower = await new Fixture().open();
    await follower.store.promiseTerm(TERM);
    const { name, path, bytes: total, start } = leader.store.snapshots.newest!;
    const bytes = leader.disk.peek(path)!.slice();
    const asked: number[] = [];
    const serve: FetchPiece = async (_name, offset) => {
      asked.push(offset);
      return { kind: 'part', name, total, bytes: bytes.slice(offset, offset + 10) };
    };
    const cut = Math.floor(total / 20) * 10;
    const download = new SnapshotDownload(follower.disk.mount());
    assert.equal(
      await download.run(async (_name, offset) => (offset < cut ? serve(name, offset) : undefined)),
      undefined,
    );
    asked.length = 0;
    return { disk: follower.disk, download, serve, asked, bytes, cut, start };
  }

  it('resumes after a lost connection', async () => {
    const { download, serve, asked, cut, start } = await interrupted();
    assert.deepEqual([(await download.run(serve))?.start, asked[0]], [start, cut]);
  });

  for (const left of ['partial', 'torn', 'whole'] as const) {
    it(`resumes after a restart that finds a ${left} file`, async () => {
      const { disk, serve, asked, bytes, cut, start } = await interrupted();
      const files = {
        partial: bytes.slice(0, cut),
        torn: bytes.slice().fill(0, cut),
        whole: bytes,
      };
      disk.plant(`join/${disk.names('join')[0]}`, files[left]);
      const { store } = await new Fixture(disk).open();
      const download = new SnapshotDownload(disk.mount());
      await download.open();
      const joined = (await download.run(serve))!;
      assert.ok(asked[0]! > 0 && asked[0]! < bytes.length);
      assert.equal(await store.join({ term: 0, sequence: 0 }, TERM, joined), true);
      assert.deepEqual([store.end, disk.names('join')], [start, []]);
    });
  }

  it('starts over if the leader no longer has the snapshot', async () => {
    const { disk, download, serve, asked, start } = await interrupted();
    assert.equal(await download.run(async () => ({ kind: 'later' })), undefined);
    assert.deepEqual(disk.names('join'), []);
    assert.deepEqual([(await download.run(serve))?.start, asked[0]], [start, 0]);
  });

  it('is discarded if the rest does not fit, and makes the leader verify its file', async () => {
    const { disk, download, serve, asked, bytes, cut } = await interrupted();
    bytes.fill(7, cut, cut + 10);
    assert.equal(await download.run(serve), undefined);
    assert.deepEqual([disk.names('join'), asked.at(-1)], [[], bytes.length - 1]);
  });
});
