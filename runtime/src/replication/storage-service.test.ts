import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Seat } from '../contract/provider-records.ts';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import type { Reader, Transaction } from '../storage/core/engine.ts';
import type { Disk } from '../storage/disk.ts';
import type { DataRequest } from '../storage/iproto-storage.ts';
import { runUntilSettled } from '../test-doubles/simulated/run-clock.ts';
import { SimulatedDisk } from '../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import type { PullAnswer, SnapshotAnswer } from './core/messages.ts';
import type { InSyncOutcome, Leadership, LeadershipPort } from './leadership.ts';
import type { FetchPiece } from './snapshot-join.ts';
import type { StorageLimits } from './storage-limits.ts';
import { StorageService } from './storage-service.ts';

const REPLICA_SET = '00000000-0000-4000-8000-0000000000f0';
const own: Seat = { uuid: '00000000-0000-4000-8000-000000000001', incarnation: 1 };
const other: Seat = { uuid: '00000000-0000-4000-8000-000000000002', incarnation: 1 };

/** A leadership port that reports whatever the test sets. */
class GivenLeadership implements LeadershipPort {
  outcome: InSyncOutcome = 'stored';
  readonly proposals: (readonly Seat[])[] = [];
  #current: Leadership = { kind: 'none', term: 0, reason: 'nobody was appointed' };
  readonly #listeners = new Set<() => void>();

  current(): Leadership {
    return this.#current;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async proposeInSync(inSyncEntries: readonly Seat[]): Promise<InSyncOutcome> {
    this.proposals.push(inSyncEntries);
    if (this.outcome === 'stored' && this.#current.kind === 'leader') {
      this.set({ ...this.#current, inSync: inSyncEntries });
    }
    return this.outcome;
  }

  set(current: Leadership): void {
    this.#current = current;
    for (const listener of [...this.#listeners]) listener();
  }

  lead(term: number, inSync: readonly Seat[] = [own], deadlineMs = Number.POSITIVE_INFINITY): void {
    this.set({ kind: 'leader', term, deadlineMs, inSync });
  }
}

class Fixture {
  readonly clock = new SimulatedClock();
  readonly leadership = new GivenLeadership();
  readonly disk = new SimulatedDisk({
    clock: this.clock,
    random: new SeededRandom(1),
    latencyMs: 0,
  });
  readonly fatal: unknown[] = [];
  instances: readonly string[] = [own.uuid];
  limits: Partial<StorageLimits> = {};
  storage!: StorageService;

  async start(wrap: (disk: Disk) => Disk = (disk) => disk): Promise<this> {
    this.storage = new StorageService({
      disk: wrap(this.disk.mount()),
      clock: this.clock,
      logger: silentLogger,
      identity: { uuid: own.uuid, logIncarnation: own.incarnation },
      replicaSetUuid: REPLICA_SET,
      leadership: this.leadership,
      logMode: 'fsync',
      instances: () => this.instances,
      limits: this.limits,
      fatal: (error) => this.fatal.push(error),
    });
    await this.storage.open();
    return this;
  }

  async pull(term: number, sequence: number, atTerm = term, waitMs = 0): Promise<PullAnswer> {
    const handler = this.storage.handlers().get('replication.pull')!;
    const position = { term: sequence === 0 ? 0 : atTerm, sequence };
    const body = { replicaSetUuid: REPLICA_SET, seat: other, term, session: 0, position, waitMs };
    const [answer] = await Promise.all([handler(body), this.clock.advance(1)]);
    return answer as PullAnswer;
  }

  settle(): Promise<void> {
    return this.clock.advance(1);
  }
}

function refused(code: string) {
  return (error: unknown): boolean => error instanceof ClusterError && error.code === code;
}

function insert(id: number) {
  return (tx: Transaction): void => {
    tx.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }], ifNotExists: true });
    tx.createIndex('rows', { name: 'primary', parts: ['id'], ifNotExists: true });
    tx.insert('rows', [id]);
  };
}

function rows(reader: Reader): readonly unknown[] {
  return reader.space('rows') === undefined ? [] : reader.select('rows', []);
}

describe("a leader's storage", () => {
  it('is writable once its term has begun, and keeps its writes across a restart', async () => {
    const fixture = await new Fixture().start();
    assert.equal(fixture.storage.isWritable, false);
    await assert.rejects(fixture.storage.write(insert(1)), refused('NO_LEADER'));
    fixture.leadership.lead(1);
    await fixture.settle();
    assert.equal(fixture.storage.isWritable, true);
    await fixture.storage.write(insert(1));
    await fixture.storage.close();
    fixture.leadership.set({ kind: 'none', term: 1, reason: 'restarted' });
    await fixture.start();
    assert.deepEqual(await fixture.storage.read(rows), [[1]]);
    assert.deepEqual(fixture.storage.position, { term: 1, sequence: 4 });
  });

  it('does not begin the same term after a restart, or a term below its promise', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(3);
    await fixture.settle();
    await fixture.storage.close();
    await fixture.start();
    await fixture.settle();
    assert.deepEqual([fixture.storage.isWritable, fixture.storage.position.sequence], [false, 1]);
    await fixture.storage.term.promise(5);
    fixture.leadership.lead(4);
    await fixture.settle();
    assert.equal(fixture.storage.position.sequence, 1);
    fixture.leadership.lead(5);
    await fixture.settle();
    assert.deepEqual(fixture.storage.position, { term: 5, sequence: 2 });
  });

  it('does not begin a term if it is not in sync, since followers would truncate their WALs', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, [{ ...own, incarnation: 2 }, other]);
    await fixture.settle();
    assert.equal(fixture.storage.position.sequence, 0);
    await assert.rejects(fixture.pull(1, 0), refused('NOT_LEADER'));
  });

  it('acknowledges a write only when every in-sync member has it', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, [own, other]);
    await fixture.settle();
    assert.equal(fixture.storage.isWritable, false);
    await fixture.pull(1, 1);
    let isAnswered = false;
    const write = fixture.storage.write(insert(1)).then(() => {
      isAnswered = true;
    });
    const read = fixture.storage.read(rows);
    await fixture.pull(1, 1);
    assert.deepEqual([isAnswered, fixture.storage.term.acknowledged.sequence], [false, 1]);
    await fixture.pull(1, 4);
    await write;
    assert.deepEqual(await read, [[1]]);
    assert.deepEqual(fixture.storage.term.acknowledged, { term: 1, sequence: 4 });
  });

  it('gives the writes of one tick one WAL batch, one reply to a follower and one acknowledgement', async () => {
    const fixture = await new Fixture().start();
    const { storage } = fixture;
    fixture.leadership.lead(1, [own, other]);
    await fixture.settle();
    await fixture.pull(1, 1);
    const ids = Array.from({ length: 50 }, (_, id) => id);
    const writes = ids.map((id) =>
      storage.write((tx) => {
        insert(id)(tx);
        return id;
      }),
    );
    await fixture.settle();
    const answer = await fixture.pull(1, 1);
    assert.equal(answer.kind === 'rows' && answer.batches.length, 1);
    await fixture.pull(1, storage.position.sequence);
    assert.deepEqual(await Promise.all(writes), ids);
  });

  it('continues without a lagging member once its removal is stored', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, [own, other]);
    fixture.leadership.outcome = 'unknown';
    await fixture.clock.advance(700);
    assert.deepEqual(fixture.leadership.proposals[0], [own]);
    assert.equal(fixture.storage.isWritable, false);
    fixture.leadership.outcome = 'stored';
    await fixture.clock.advance(100);
    assert.equal(fixture.storage.isWritable, true);
  });

  it('asks for a new term if it has ended the term that it is still appointed for', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, [own, other]);
    fixture.leadership.outcome = 'lost';
    await fixture.clock.advance(700);
    fixture.leadership.lead(1);
    assert.deepEqual([fixture.storage.isWritable, fixture.storage.term.seenTerm], [false, 2]);
    fixture.leadership.lead(3);
    await fixture.settle();
    assert.equal(fixture.storage.isWritable, true);
  });

  const endings: readonly (readonly [string, (fixture: Fixture) => unknown])[] = [
    ['the lease lapses', ({ leadership }) => leadership.lead(1, [own, other], 0)],
    [
      'another is appointed',
      ({ leadership }) => leadership.set({ kind: 'follower', term: 2, leader: other.uuid }),
    ],
    ['a higher term is promised', ({ storage }) => storage.term.promise(2)],
    [
      'it takes too long',
      ({ clock, leadership }) => {
        leadership.outcome = 'unknown';
        return clock.advance(11_000);
      },
    ],
  ];
  for (const [name, end] of endings) {
    it(`reports an unknown outcome when ${name}, and rejects later writes`, async () => {
      const fixture = await new Fixture().start();
      fixture.leadership.lead(1, [own, other]);
      await fixture.settle();
      await fixture.pull(1, 1);
      const write = assert.rejects(fixture.storage.write(insert(1)), refused('OUTCOME_UNKNOWN'));
      await fixture.settle();
      await end(fixture);
      // The clock stands still, because the write would otherwise time out with the same error.
      await runUntilSettled(fixture.clock, 'the pending write', write, 0);
      if (name === 'it takes too long') return;
      await assert.rejects(fixture.storage.write(insert(2)), refused('NO_LEADER'));
    });
  }

  it('rolls back a transaction that throws or is asynchronous', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1);
    await fixture.settle();
    await fixture.storage.write(insert(1));
    const thrown = fixture.storage.write((tx) => {
      tx.insert('rows', [2]);
      throw new Error('no');
    });
    await assert.rejects(thrown, /^Error: no$/);
    const waiting = fixture.storage.write(async (tx) => tx.insert('rows', [3]));
    await assert.rejects(waiting, refused('REQUEST_INVALID'));
    await assert.rejects(fixture.storage.write(insert(1)), refused('DUPLICATE_KEY'));
    assert.deepEqual(await fixture.storage.read(rows), [[1]]);
  });

  it('rejects writes while frozen, and accepts them again when thawed', async () => {
    const fixture = await new Fixture().start();
    const seen: boolean[] = [];
    fixture.storage.term.onWritableChange((isWritable) => seen.push(isWritable));
    fixture.leadership.lead(1);
    await fixture.settle();
    await fixture.storage.write(insert(1));
    assert.deepEqual(await fixture.storage.term.freeze(), { term: 1, sequence: 4 });
    await assert.rejects(fixture.storage.write(insert(2)), refused('NO_LEADER'));
    fixture.storage.term.thaw();
    await fixture.storage.write(insert(2));
    assert.deepEqual(seen, [true, false, true]);
  });

  it('acknowledges pending writes before a freeze completes', async () => {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, [own, other]);
    await fixture.settle();
    await fixture.pull(1, 1);
    const written = fixture.storage.write(insert(1));
    let isFrozen = false;
    const freezing = fixture.storage.term.freeze().then(() => {
      isFrozen = true;
    });
    await fixture.settle();
    assert.equal(isFrozen, false);
    await fixture.pull(1, fixture.storage.position.sequence);
    await Promise.all([written, freezing]);
  });

  it('holds a pull for a term that is about to begin', async () => {
    const fixture = await new Fixture().start();
    const pulling = fixture.pull(1, 0, 1, 100);
    fixture.leadership.lead(1);
    assert.equal((await pulling).kind, 'rows');
  });

  it('stops when its disk fails, and reports an unknown outcome for writes in flight', async () => {
    const fixture = new Fixture();
    let isBroken = false;
    const disk = (real: Disk): Disk => ({
      ...real,
      openAppend: async (path) => {
        const file = await real.openAppend(path);
        return {
          ...file,
          write: (bytes) => {
            if (isBroken) throw new Error('EIO');
            file.write(bytes);
          },
        };
      },
    });
    await fixture.start(disk);
    fixture.leadership.lead(1);
    await fixture.settle();
    isBroken = true;
    await assert.rejects(fixture.storage.write(insert(1)), refused('OUTCOME_UNKNOWN'));
    await assert.rejects(fixture.storage.write(insert(2)), refused('STORAGE_FAILED'));
    assert.deepEqual(fixture.fatal.map(String), ['Error: EIO']);
    assert.equal(fixture.storage.requests.isReadable, false);
  });
});

function makeSpaces(tx: Transaction): void {
  const format = [{ name: 'id', type: 'unsigned' }] as const;
  tx.createSpace('usual', { format });
  tx.createSpace('fast', { format, ack: 'local' });
  tx.createSpace('safe', { format, isSync: true });
  for (const name of ['usual', 'fast', 'safe']) {
    tx.createIndex(name, { name: 'primary', parts: ['id'] });
  }
}

/** Creates a leader with one in-sync follower, which is caught up but does not pull any more. */
async function leaderOfTwo(): Promise<Fixture> {
  const fixture = new Fixture();
  fixture.instances = [own.uuid, other.uuid];
  await fixture.start();
  fixture.leadership.lead(1, [own, other]);
  await fixture.settle();
  await fixture.pull(1, 1);
  const made = fixture.storage.write(makeSpaces);
  await fixture.settle();
  await fixture.pull(1, fixture.storage.position.sequence);
  await made;
  return fixture;
}

const nowhere = { tuple: () => undefined };

/** Builds a request for one row whose tuple is just its key. */
function row(space: number, id: number): DataRequest {
  const bytes = encode([id]);
  return {
    bytes,
    bucketId: 0,
    space,
    index: 0,
    iterator: 0,
    limit: 1,
    offset: 0,
    indexBase: 0,
    keyAt: 0,
    tupleAt: 0,
    tupleEnd: bytes.length,
    operationsAt: -1,
    afterAt: -1,
  };
}

/** Returns, for each call, whether it has completed. */
async function answered(fixture: Fixture, calls: readonly Promise<unknown>[]): Promise<boolean[]> {
  const done = calls.map(() => false);
  calls.forEach((call, index) => {
    call.then(
      () => (done[index] = true),
      () => undefined,
    );
  });
  await fixture.settle();
  return done;
}

describe('a storage with local and synchronous spaces', () => {
  it('acknowledges from its own WAL only for local spaces', async () => {
    const fixture = await leaderOfTwo();
    const { storage } = fixture;
    const calls = [
      storage.write((tx) => tx.insert('fast', [1])),
      storage.write((tx) => tx.insert('usual', [1])),
      storage.read((reader) => reader.select('fast', [])),
      storage.read((reader) => reader.select('usual', [])),
      storage.write((tx) => [tx.insert('fast', [2]), tx.insert('usual', [2])]),
      storage.write((tx) => [tx.insert('fast', [3]), tx.get('usual', [7])]),
      storage.write((tx) => tx.insert('usual', [3]), { ack: 'local' }),
      storage.write((tx) => tx.insert('fast', [1])),
    ];
    assert.deepEqual(await answered(fixture, calls), [
      true,
      false,
      true,
      false,
      ...[false, false],
      true,
      false,
    ]);
    await assert.rejects(calls[7]!, refused('DUPLICATE_KEY'));
    await fixture.pull(1, storage.position.sequence);
    assert.deepEqual((await Promise.all(calls.slice(1, 7))).slice(0, 3), [[1], [[1]], [[1]]]);
  });

  it('tells the binary protocol which row a reply waits for, and on which instances', async () => {
    const { storage } = await leaderOfTwo();
    const [usual, fast] = [512, 513];
    const { requests } = storage;
    const end = storage.position.sequence;
    assert.deepEqual(
      [requests.insert(row(fast, 1), nowhere), requests.unacknowledged(fast)],
      [-(end + 1), -(end + 1)],
    );
    assert.equal(requests.insert(row(usual, 1), nowhere), end + 2);
    requests.begin();
    requests.insert(row(fast, 2), nowhere);
    requests.insert(row(fast, 3), nowhere);
    assert.equal(requests.commit(), -(end + 4));
    requests.begin();
    requests.insert(row(fast, 4), nowhere);
    requests.insert(row(usual, 4), nowhere);
    assert.equal(requests.commit(), end + 6);
    requests.begin();
    requests.select(row(fast, 4), nowhere);
    assert.equal(requests.commit(), -(end + 6));
  });

  it('waits for the in-sync members when it creates a local space', async () => {
    const fixture = await leaderOfTwo();
    const made = fixture.storage.write(
      (tx) => tx.createSpace('more', { format: [{ name: 'id', type: 'unsigned' }], ack: 'local' }),
      { ack: 'local' },
    );
    assert.deepEqual(await answered(fixture, [made]), [false]);
    await fixture.pull(1, fixture.storage.position.sequence);
    await made;
  });

  it('reports an unknown outcome for a local write when the lease has expired', async () => {
    const fixture = await leaderOfTwo();
    const write = fixture.storage.write((tx) => tx.insert('fast', [1]));
    const failed = assert.rejects(write, refused('OUTCOME_UNKNOWN'));
    fixture.leadership.lead(1, [own, other], 0);
    await failed;
  });

  it('acknowledges no synchronous write without a majority, and names the missing instances', async () => {
    const fixture = await leaderOfTwo();
    const { storage, clock, leadership } = fixture;
    await assert.rejects(
      storage.write((tx) => tx.insert('safe', [9]), { ack: 'local' }),
      (error) => error instanceof ClusterError && error.field === 'ack',
    );
    const write = storage.write((tx) => tx.insert('safe', [1]));
    const failed = assert.rejects(write, (error) => {
      assert.match(String(error), /"safe".*majority of the 2 instances .*0002 is not/);
      return refused('OUTCOME_UNKNOWN')(error);
    });
    await clock.advance(5000);
    assert.deepEqual(leadership.proposals, []);
    const [issue] = storage.issues();
    assert.deepEqual([issue?.level, issue?.topic], ['critical', 'synchronous-spaces']);
    await clock.advance(6000);
    await failed;
    const fast = storage.write((tx) => tx.insert('fast', [1]));
    assert.deepEqual(await answered(fixture, [fast]), [true]);
    await fixture.pull(1, storage.position.sequence);
    assert.deepEqual(storage.issues(), []);
    assert.deepEqual(await storage.read((reader) => reader.select('safe', [])), [[1]]);
  });

  it('keeps the acknowledgement settings of its spaces across a restart', async () => {
    const fixture = await leaderOfTwo();
    await fixture.storage.close();
    await fixture.start();
    const definitions = await fixture.storage.read((reader) => reader.spaces(), {
      consistency: 'local',
    });
    assert.deepEqual(
      definitions.map(({ name, ack, isSync }) => [name, ack, isSync]),
      [
        ['usual', undefined, undefined],
        ['fast', 'local', undefined],
        ['safe', undefined, true],
      ],
    );
  });

  it("reports its followers' progress", async () => {
    const fixture = await leaderOfTwo();
    await fixture.storage.write((tx) => tx.insert('fast', [1]));
    await fixture.clock.advance(99);
    const { followers, position, isInSync, lostRows } = fixture.storage.figures();
    const [follower] = followers;
    assert.deepEqual(
      [follower?.uuid, follower?.isInSync, follower?.rowsBehind],
      [other.uuid, true, 1],
    );
    assert.ok((follower?.lagMs ?? 0) >= 99 && (follower?.idleMs ?? 0) >= 99);
    assert.deepEqual([position.sequence, isInSync, lostRows], [8, true, 0]);
  });
});

describe("a follower's storage", () => {
  it("replaces its divergent rows with the new leader's, and saves them for inspection", async () => {
    const deposed = await new Fixture().start();
    deposed.leadership.lead(1);
    await deposed.settle();
    await deposed.storage.write(insert(1));
    const leader = await new Fixture().start();
    leader.leadership.lead(2);
    await leader.settle();
    await leader.storage.write(insert(7));

    deposed.leadership.set({ kind: 'follower', term: 2, leader: other.uuid });
    for (let round = 0; round < 3; round++) {
      const request = await deposed.storage.intake.pullRequest(2, 0);
      const { sequence, term } = request!.position;
      const answer = await leader.pull(2, sequence, term);
      assert.equal(await deposed.storage.intake.receive(request!, answer), true);
    }
    assert.deepEqual(await deposed.storage.read(rows), [[7]]);
    assert.deepEqual(deposed.storage.position, { term: 2, sequence: 4 });
    assert.deepEqual(deposed.disk.names('lost'), ['1.json', '1.xlog']);
    assert.match(deposed.storage.issues()[0]!.message, /^3 rows of term 1 /);
    await deposed.storage.close();
    await deposed.start();
    assert.deepEqual(await deposed.storage.read(rows), [[7]]);
    assert.match(deposed.storage.issues()[0]!.message, /^3 rows of term 1 /);
  });

  it('is not readable until it has joined and received the rows written during the snapshot', async () => {
    const leader = await new Fixture().start();
    leader.leadership.lead(1);
    await leader.settle();
    await leader.storage.write(insert(1));
    const ids = [1];
    const snapshot = { isTaken: false };
    void leader.storage.copies.snapshot(new AbortController().signal).then(() => {
      snapshot.isTaken = true;
    });
    // The test writes whenever the snapshot yields, so that some write falls between its start and its end.
    while (!snapshot.isTaken && ids.length < 1000) {
      ids.push(ids.length + 1);
      void leader.storage.write(insert(ids.length));
      await (ids.length % 20 === 0 ? leader.clock.advance(10) : Promise.resolve());
    }

    const { storage, leadership } = await new Fixture().start();
    leadership.set({ kind: 'follower', term: 1, leader: other.uuid });
    const seen = [storage.requests.isReadable];
    const request = await storage.intake.pullRequest(1, 0);
    const fetchPiece: FetchPiece = async (name, offset) => {
      const handler = leader.storage.handlers().get('replication.snapshot')!;
      const { position } = request!;
      const body = { replicaSetUuid: REPLICA_SET, term: 1, name, position, offset };
      return (await handler(body)) as SnapshotAnswer;
    };
    assert.equal(await storage.copies.join(request!, fetchPiece), true);
    seen.push(storage.requests.isReadable);
    const next = await storage.intake.pullRequest(1, 0);
    const { sequence, term } = next!.position;
    assert.equal(await storage.intake.receive(next!, await leader.pull(1, sequence, term)), true);
    seen.push(storage.requests.isReadable);
    assert.deepEqual(seen, [false, false, true]);
    assert.deepEqual(
      await storage.read(rows),
      ids.map((id) => [id]),
    );
  });

  it('rejects rows of a term below its promise', async () => {
    const leader = await new Fixture().start();
    leader.leadership.lead(1);
    await leader.settle();
    const follower = await new Fixture().start();
    const request = await follower.storage.intake.pullRequest(1, 0);
    const answer = await leader.pull(1, 0);
    const promised = await follower.storage.term.promise(2);
    assert.deepEqual(promised, {
      position: { term: 0, sequence: 0 },
      promisedTerm: 2,
      logIncarnation: 1,
    });
    assert.equal(await follower.storage.intake.receive(request!, answer), false);
    assert.equal(follower.storage.position.sequence, 0);
  });

  it('makes a leader of a lower term step down', async () => {
    const leader = await new Fixture().start();
    leader.leadership.lead(1);
    await leader.settle();
    await assert.rejects(leader.pull(2, 0), refused('NOT_LEADER'));
    assert.deepEqual(
      [leader.storage.isWritable, leader.storage.term.report().seenTerm],
      [false, 2],
    );
  });
});

describe('a former leader', () => {
  it('trims the WAL that it kept for a follower', async () => {
    const fixture = new Fixture();
    fixture.limits = { segmentBytes: 1 };
    const { storage, leadership, clock } = await fixture.start();
    leadership.lead(1);
    await fixture.settle();
    await fixture.pull(1, 0);
    await clock.advance(3000);
    for (const id of [1, 2, 3]) {
      await storage.write(insert(id));
      await Promise.all([
        storage.copies.snapshot(new AbortController().signal),
        clock.advance(1000),
      ]);
    }
    assert.equal(storage.copies.store.log.first, 1);
    await storage.term.promise(2);
    await clock.advance(2000);
    assert.equal(storage.copies.store.log.first, storage.position.sequence);
  });

  it('fails no reply of its next term when work of the old term ends late', async () => {
    const { storage, leadership, clock } = await new Fixture().start();
    leadership.proposeInSync = () => clock.sleep(2000).then(() => 'lost');
    leadership.lead(1, [own, other]);
    await clock.advance(1010);
    leadership.lead(2);
    await clock.advance(1);
    const failures: string[] = [];
    storage.requests.hold({ settle: () => undefined, fail: (_upTo, why) => failures.push(why) });
    await clock.advance(3000);
    assert.deepEqual([storage.isWritable, failures], [true, []]);
  });
});

describe('an idle leader', () => {
  /** Returns a leader that has had nothing to do for ten seconds. */
  async function idle(inSync = [own], deadlineMs?: number): Promise<Fixture> {
    const fixture = await new Fixture().start();
    fixture.leadership.lead(1, inSync, deadlineMs);
    await fixture.clock.advance(1);
    if (inSync.length > 1) await fixture.pull(1, 1);
    await fixture.clock.advance(10_000);
    assert.equal(fixture.storage.isWritable, true);
    return fixture;
  }

  it('sets one timer every five seconds', async (t) => {
    const { clock } = await idle([own, other]);
    const sleep = t.mock.method(clock, 'sleep');
    await clock.advance(60_000);
    assert.equal(sleep.mock.callCount(), 12);
  });

  it('reports the end of its lease at the deadline', async () => {
    const { clock, storage } = await idle([own], 12_345);
    const changes: unknown[] = [];
    storage.term.onWritableChange((isWritable) => changes.push([isWritable, clock.monotonicMs()]));
    await clock.advance(10_000);
    assert.deepEqual(changes, [[false, 12_345]]);
  });

  it('adds a follower to the in-sync set soon after its first pull', async () => {
    const fixture = await idle();
    await fixture.pull(1, 1);
    await fixture.clock.advance(250);
    assert.deepEqual(fixture.leadership.proposals, [[own, other]]);
  });

  it('removes a silent follower soon after the next write', async () => {
    const { clock, storage, leadership } = await idle([own, other]);
    const written = storage.write(insert(1));
    await clock.advance(600);
    assert.deepEqual(leadership.proposals, [[own]]);
    await written;
  });

  it('takes a snapshot when the interval ends', async () => {
    const { clock, storage } = await idle();
    await clock.advance(3_580_000);
    assert.equal(storage.copies.store.snapshots.all.length, 0);
    await clock.advance(20_000);
    assert.equal(storage.copies.store.snapshots.all.length, 1);
  });
});
