import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Seat } from '../../contract/provider-records.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { Peers } from '../../net/peers.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { findTotalDifferences } from '../../storage/core/memory/totals/total-differences.ts';
import { RowCodec } from '../../storage/core/rows.ts';
import { indexDefinition } from '../../storage/core/spaces/space-definition.ts';
import { WorkProgress } from '../../storage/work-progress.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SimulatedRowDatabase } from '../../test-doubles/simulated/simulated-row-database.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { InSyncOutcome, Leadership, LeadershipPort } from '../leadership.ts';
import { ReplicationService } from '../replication-service.ts';
import { StorageService } from '../storage-service.ts';

const ROWS = 30;
const format = [
  { name: 'id', type: 'unsigned' },
  { name: 'n', type: 'unsigned' },
] as const;
const primary = { name: 'id', parts: ['id'] };
const byNumber = { name: 'n', parts: ['n'] };
const uuidOf = (number: number): string => `00000000-0000-4000-8000-00000000000${number}`;

class Member implements LeadershipPort {
  readonly progress = new WorkProgress();
  readonly storage: StorageService;
  /** The size of each in-sync set that this member has proposed. */
  readonly proposals: number[] = [];
  /** A build takes this long for each row. */
  rowMs = 10;
  /** The builds that have begun here. */
  readonly builds = new Set<{ readonly share: number; readonly isOver: boolean }>();
  readonly #clock: SimulatedClock;
  readonly #listeners = new Set<() => void>();
  #current: Leadership = { kind: 'none', term: 0, reason: 'nobody was appointed' };

  constructor(clock: SimulatedClock, number: number) {
    this.#clock = clock;
    this.storage = new StorageService({
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs(),
        sleep: (ms, signal) => clock.sleep(ms || this.rowMs, signal),
      },
      disk: new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 }).mount(),
      rowDatabase: new SimulatedRowDatabase(),
      progress: this.progress,
      logger: silentLogger,
      identity: { uuid: uuidOf(number), logIncarnation: 1 },
      replicaSetUuid: uuidOf(0),
      leadership: this,
      logMode: 'fsync',
      instances: () => [uuidOf(1), uuidOf(2)],
      limits: { indexRowsAtOnce: 5, indexSliceMs: 0 },
      fatal: assert.ifError,
    });
  }

  get space() {
    return this.storage.copies.store.engine.catalog.byName('s');
  }

  get hasIndex(): boolean {
    return this.space.indexes.length === 2;
  }

  /** Makes each step of a build handle one row, so that few rows take long. */
  slowDown(): void {
    const { space } = this;
    const begin = space.beginIndex.bind(space);
    space.beginIndex = (definition) => {
      const build = begin(definition)!;
      if (!this.builds.has(build)) build.step = build.step.bind(build, 1);
      this.builds.add(build);
      return build;
    };
  }

  async start(peers: Peers): Promise<void> {
    await this.storage.open();
    const options = { storage: this.storage, leadership: this, peers, logger: silentLogger };
    const replication = new ReplicationService({
      ...options,
      clock: this.#clock,
      addressOf: String,
    });
    void replication.run(new AbortController().signal);
  }

  current(): Leadership {
    return this.#current;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async proposeInSync(inSync: readonly Seat[]): Promise<InSyncOutcome> {
    this.proposals.push(inSync.length);
    if (this.#current.kind === 'leader') this.set({ ...this.#current, inSync });
    return 'stored';
  }

  set(current: Leadership): void {
    this.#current = current;
    for (const listener of [...this.#listeners]) listener();
  }
}

class Pair {
  readonly clock = new SimulatedClock();
  readonly a = new Member(this.clock, 1);
  readonly b = new Member(this.clock, 2);
  /** Keeps the follower unprepared. The leader stops waiting for it after a minute. */
  dropsAnnouncements = false;
  #engine: 'memory' | 'disk' = 'memory';

  async start(engine: 'memory' | 'disk'): Promise<this> {
    this.#engine = engine;
    await this.a.start(this.#peer(this.b));
    await this.b.start(this.#peer(this.a));
    await this.appoint(1, this.a, this.b);
    await this.finish(
      createSpace(this.a.storage, { name: 's', format, engine, indexes: [primary] }),
    );
    await this.finish(
      this.a.storage.write((tx) => {
        for (let id = 0; id < ROWS; id++) tx.insert('s', [id, id]);
      }),
    );
    await this.clock.advance(1200);
    for (const member of [this.a, this.b]) member.slowDown();
    this.b.rowMs = 100;
    return this;
  }

  async appoint(term: number, leader: Member, follower: Member): Promise<void> {
    const inSync = [leader.storage.seat, follower.storage.seat];
    leader.set({ kind: 'leader', term, deadlineMs: Number.POSITIVE_INFINITY, inSync });
    follower.set({ kind: 'follower', term, leader: leader.storage.seat.uuid });
    await this.clock.advance(200);
  }

  addIndex({ storage }: Member): Promise<void> {
    const indexes = [primary, byNumber];
    return createSpace(storage, { name: 's', format, engine: this.#engine, indexes });
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    const settled: unknown[] = [];
    void Promise.allSettled([work]).then((outcome) => settled.push(outcome));
    for (let left = 1400; settled.length === 0; left--) {
      assert.ok(left > 0, 'the work ends');
      await this.clock.advance(50);
    }
    return work;
  }

  #peer({ storage }: Member): Peers {
    return {
      call: async (_address, method, body) => {
        const answer = await storage.handlers().get(method)!(body);
        return this.dropsAnnouncements ? { ...(answer as object), indexes: undefined } : answer;
      },
    };
  }
}

for (const engine of ['memory', 'disk'] as const) {
  describe(`a new index of a replicated ${engine} space`, () => {
    it('is logged once the slower follower has built it, which confirms writes meanwhile', async () => {
      const pair = await new Pair().start(engine);
      const { a, b } = pair;
      const added = pair.addIndex(a);
      await pair.clock.advance(1000);
      await pair.finish(a.storage.write((tx) => tx.replace('s', [0, 99])));
      for (const { progress, hasIndex } of [a, b]) {
        const [work] = progress.view();
        assert.ok(!hasIndex && work?.subject === 's.n' && work.percent > 0 && work.percent < 100);
      }
      await pair.finish(added);
      assert.deepEqual(await b.storage.read((tx) => tx.get('s', [99], 'n')), [0, 99]);
      await pair.clock.advance(200);
      assert.deepEqual([a.proposals, a.progress.view(), b.progress.view()], [[], [], []]);
    });

    it('is built like a new total, which both members keep current meanwhile', async () => {
      const pair = await new Pair().start(engine);
      const { a, b } = pair;
      const total = { name: 'sums', by: ['n'], sum: ['id'] };
      const write = (from: number, to: number) =>
        a.storage.write((tx) => {
          for (let id = from; id < to; id++) tx.replace('s', [id, id % 3]);
        });
      await pair.finish(write(0, 1000));
      b.rowMs = 400;
      const ready = a.storage.makeReady('s', { totals: [total] });
      await pair.clock.advance(1000);
      await pair.finish(write(990, 1010));
      await pair.finish(a.storage.write((tx) => tx.delete('s', [1])));
      for (const { progress } of [a, b]) {
        const [work] = progress.view();
        assert.ok(work?.subject === 's.sums' && work.percent > 0 && work.percent < 100);
      }
      const release = await pair.finish(ready);
      await pair.finish(a.storage.write((tx) => tx.createTotal('s', total)));
      release();
      await pair.clock.advance(1000);
      assert.deepEqual(await b.storage.read((tx) => tx.get('s.sums', [1])), [1, 336, 170_184]);
      for (const { storage, progress, proposals } of [a, b])
        assert.deepEqual(
          [findTotalDifferences(storage.copies.store.engine), progress.view(), proposals],
          [[], [], []],
        );
    });

    it('is continued by a new leader, which is writable before that', async () => {
      const pair = await new Pair().start(engine);
      const { a, b } = pair;
      const interrupted = assert.rejects(pair.addIndex(a), { code: 'NO_LEADER' });
      await pair.clock.advance(1000);
      await pair.appoint(2, b, a);
      await interrupted;
      assert.ok(b.storage.isWritable && !b.hasIndex);
      await pair.finish(pair.addIndex(b));
      assert.deepEqual([a.hasIndex, a.builds.size, b.builds.size, b.proposals], [true, 1, 1, []]);
    });

    it('is abandoned by the follower when the rows violate it', async () => {
      const pair = await new Pair().start(engine);
      await pair.finish(pair.a.storage.write((tx) => tx.replace('s', [0, ROWS - 1])));
      await assert.rejects(pair.finish(pair.addIndex(pair.a)), {
        code: 'DUPLICATE_KEY',
        message: /primary key \[(0|29)\]/,
      });
      await pair.clock.advance(200);
      assert.deepEqual(
        [...pair.b.builds].map(({ isOver }) => isOver),
        [true],
      );
    });
  });
}

describe('a new index of a disk space', () => {
  it('is abandoned when the volume runs short, and built once it has room', async () => {
    const pair = await new Pair().start('disk');
    const added = pair.addIndex(pair.a);
    await pair.clock.advance(50);
    pair.a.storage.roomForIndexes = () => 100;
    await assert.rejects(pair.finish(added), { code: 'DISK_FULL', message: /Expand the volume/ });
    await pair.clock.advance(200);
    pair.a.storage.roomForIndexes = () => 1e6;
    pair.b.storage.roomForIndexes = () => 0;
    const again = pair.addIndex(pair.a);
    await pair.clock.advance(1000);
    assert.equal([...pair.b.builds].at(-1)?.share, 0);
    pair.b.storage.roomForIndexes = () => 1e6;
    await pair.finish(again);
    assert.ok(pair.b.hasIndex);
  });
});

describe('an index that a follower meets unprepared', () => {
  it('keeps it out of the in-sync set until it is built', async () => {
    const pair = await new Pair().start('disk');
    pair.dropsAnnouncements = true;
    await pair.finish(pair.addIndex(pair.a));
    assert.deepEqual([pair.b.hasIndex, pair.a.proposals], [false, [1]]);
    await pair.clock.advance(5000);
    assert.deepEqual([pair.b.hasIndex, pair.a.proposals], [true, [1, 2]]);
  });

  it('does not keep it from leading', async () => {
    const pair = await new Pair().start('memory');
    const { a, b } = pair;
    const logged = a.storage.write((tx) => tx.createIndex('s', byNumber));
    const lost = assert.rejects(logged, { code: 'OUTCOME_UNKNOWN' });
    await pair.clock.advance(200);
    await pair.appoint(2, b, a);
    await lost;
    await pair.finish(b.storage.write((tx) => tx.replace('s', [0, 99])));
    assert.deepEqual(
      [...b.builds].map(({ share }) => share < 1),
      [true],
    );
  });
});

describe('an index that a standby replays', () => {
  it('waits for the build on every member', async () => {
    const pair = await new Pair().start('memory');
    const { storage, space, proposals } = pair.a;
    const index = indexDefinition(space.definition, byNumber);
    const payload = new RowCodec().encode([{ kind: 'create-index', space: space.id, index }]);
    const prepare = () =>
      pair.finish(
        storage.builds.readyForReplay([{ term: 1, firstSequence: 1, rowCount: 1, payload }]),
      );
    assert.deepEqual(await prepare(), []);
    await pair.clock.advance(3000);
    assert.equal((await prepare()).length, 1);
    await pair.finish(storage.transactions.replay(() => [payload]));
    assert.deepEqual([pair.b.hasIndex, proposals], [true, []]);
  });
});
