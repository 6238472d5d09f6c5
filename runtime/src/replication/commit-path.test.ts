/** Follows commits from a leader to its follower and back, over a real peer connection in memory. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Topology } from '../contract/cluster-config.ts';
import type { Seat } from '../contract/provider-records.ts';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { InstanceConnections } from '../net/connections/instance-connections.ts';
import type { InternalAnswer } from '../net/core/internal-codec.ts';
import { decodeInternal, encodeInternal, openAnswer } from '../net/core/internal-codec.ts';
import type { ByteDialer } from '../net/core/iproto/connection.ts';
import { InternalCalls } from '../net/internal-calls.ts';
import type { Peers } from '../net/peers.ts';
import { IprotoServer } from '../server/iproto/iproto-server.ts';
import { usersOf } from '../server/iproto/iproto-users.ts';
import { servedBy } from '../server/iproto/procedures.ts';
import type { Disk } from '../storage/disk.ts';
import { failureLog } from '../test-doubles/failure-log.ts';
import { MemoryNetwork } from '../test-doubles/simulated/memory-network.ts';
import { runUntil, runUntilSettled } from '../test-doubles/simulated/run-clock.ts';
import { SimulatedDisk } from '../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { COMPACT_PULL } from './core/compact-pulls.ts';
import type { PullRequest } from './core/messages.ts';
import type { Leadership, LeadershipPort } from './leadership.ts';
import { ReplicationService } from './replication-service.ts';
import { serveCompactPulls } from './serve-compact-pull.ts';
import type { StorageServiceOptions } from './storage-options.ts';
import { StorageService } from './storage-service.ts';

const uuidOf = (number: number): string => `00000000-0000-4000-8000-00000000000${number}`;
const seatOf = (number: number): Seat => ({ uuid: uuidOf(number), incarnation: 1 });
const GENERAL_PULL = 'replication.pull';

interface Setup {
  readonly logMode?: 'write' | 'fsync';
  /** Default: that of the leader. */
  readonly followerMode?: 'write' | 'fsync';
  /** Whether an instance of the cluster has the previous release. */
  readonly isMixed?: boolean;
  readonly replyBytes?: number;
}

function fixed(current: () => Leadership, proposals: (readonly Seat[])[] = []): LeadershipPort {
  const proposeInSync: LeadershipPort['proposeInSync'] = async (seats) => {
    proposals.push(seats);
    return 'unknown';
  };
  return { current, onChange: () => () => undefined, proposeInSync };
}

class Pair implements AsyncDisposable {
  readonly clock = new SimulatedClock();
  readonly leader: StorageService;
  readonly follower: StorageService;
  /** What the follower has done. A pull appears as its method. */
  readonly steps: string[] = [];
  readonly fatal: unknown[] = [];
  readonly syncMs = { leader: 0, follower: 5 };
  /** The requests that the leader has got. */
  readonly pulls: PullRequest[] = [];
  /** The in-sync sets that the leader has proposed. */
  readonly proposals: (readonly Seat[])[] = [];
  sleeps = 0;
  /** For how many acknowledgements the leader has polled. */
  polls = 0;
  isPolling = false;
  isDiskFull = false;
  isDiskBroken = false;
  inSync: readonly Seat[] = [seatOf(1), seatOf(2)];
  readonly #setup: Setup;
  readonly #network = new MemoryNetwork();
  readonly #ended = new AbortController();
  readonly #following = fixed(() => ({ kind: 'follower', term: 1, leader: 'leader' }));
  readonly #countingClock = {
    monotonicMs: () => this.clock.monotonicMs(),
    wallMs: () => this.clock.wallMs(),
    sleep: (ms: number, signal?: AbortSignal) => {
      this.sleeps++;
      return this.clock.sleep(ms, signal);
    },
  };

  private constructor(setup: Setup) {
    this.#setup = setup;
    const deadlineMs = Number.POSITIVE_INFINITY;
    this.leader = this.#storage(1, {
      disk: this.#slowed(this.#disk()),
      logMode: setup.logMode ?? 'write',
      leadership: fixed(
        () => ({ kind: 'leader', term: 1, deadlineMs, inSync: this.inSync }),
        this.proposals,
      ),
      poller: {
        start: () => {
          this.polls++;
          this.isPolling = true;
        },
        stop: () => void (this.isPolling = false),
      },
    });
    this.follower = this.#storage(2, {
      disk: this.#recorded(this.#disk()),
      logMode: setup.followerMode ?? setup.logMode ?? 'write',
      leadership: this.#following,
      isDiskFull: () => this.isDiskFull,
    });
  }

  /** Resolves once the follower has a space and waits for more rows. */
  static async start(setup: Setup = {}): Promise<Pair> {
    const pair = new Pair(setup);
    await pair.#open();
    await pair.until('the leader is writable', () => pair.leader.isWritable);
    const created = pair.leader.write((tx) => {
      tx.createSpace('rows', { format: [{ name: 'id', type: 'unsigned' }] });
      tx.createIndex('rows', { name: 'primary', parts: ['id'] });
    });
    await pair.settled(created);
    await pair.insert(0);
    pair.steps.length = 0;
    pair.leader.pulls.onPull = (request) => pair.pulls.push(request);
    return pair;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    await this.settled(Promise.all([this.leader.close(), this.follower.close()]));
  }

  until(what: string, isDone: () => boolean): Promise<void> {
    return runUntil(this.clock, what, isDone, 1);
  }

  settled<T>(work: Promise<T>): Promise<T> {
    return runUntilSettled(this.clock, 'the work', work, 1);
  }

  insert(id: number, ...more: string[]): Promise<unknown> {
    const options = { timeoutMs: 300 };
    return this.settled(this.leader.write((tx) => tx.insert('rows', [id, ...more]), options));
  }

  followerHas(id: number): Promise<boolean> {
    return this.follower.read((reader) => reader.select('rows', [id]).length === 1);
  }

  async #open(): Promise<void> {
    const { leader, follower } = this;
    const { replyBytes } = this.#setup;
    const [clock, logger] = [this.#countingClock, silentLogger];
    await Promise.all([leader.open(), follower.open()]);
    const { engine } = follower.copies.store;
    const applyBatch = engine.applyBatch.bind(engine);
    engine.applyBatch = (batch) => {
      this.steps.push('apply');
      applyBatch(batch);
    };
    const calls = new InternalCalls({ handlers: () => leader.handlers(), logger });
    await new IprotoServer({
      clock,
      logger,
      failures: failureLog(),
      listener: this.#network.host('leader'),
      storage: leader.requests,
      procedureOf: servedBy(() => assert.fail('a follower calls no function')),
      callInternally: calls.start,
      pulls: serveCompactPulls(leader.pulls, calls),
      ...(replyBytes !== undefined && { limits: { replyBytes } }),
      users: usersOf({ clusterCookie: 'c', guestAccess: 'none' }),
      instance: { uuid: uuidOf(1), replicaSetUuid: uuidOf(0), id: 1 },
    }).listen();
    const http: Peers = {
      call: async (_address, method, body) => {
        this.steps.push('HTTP');
        const answer = await calls.answer(method, encodeInternal(body));
        return openAnswer(decodeInternal(Uint8Array.from(answer)) as InternalAnswer);
      },
    };
    const servers = { leader: { uri: 'leader', http_uri: 'leader' } };
    const topology = (): Topology => ({ servers }) as unknown as Topology;
    const dialer = this.#recordingDialer();
    const replication = new ReplicationService({
      clock,
      logger,
      http,
      storage: follower,
      leadership: this.#following,
      peers: new InstanceConnections({ dialer, clock, http, topology, cookie: 'c' }).pulls,
      addressOf: String,
    });
    replication.run(this.#ended.signal).catch((error: unknown) => this.fatal.push(error));
  }

  #storage(
    number: number,
    own: Pick<StorageServiceOptions, 'disk' | 'logMode' | 'leadership' | 'isDiskFull' | 'poller'>,
  ): StorageService {
    return new StorageService({
      ...own,
      clock: this.#countingClock,
      logger: silentLogger,
      identity: { uuid: uuidOf(number), logIncarnation: 1 },
      replicaSetUuid: uuidOf(0),
      capabilities: { has: () => this.#setup.isMixed !== true, isKnownToLack: () => false },
      fatal: (error) => this.fatal.push(error),
    });
  }

  #disk(): Disk {
    const random = new SeededRandom(1);
    return new SimulatedDisk({ clock: this.clock, random, latencyMs: 0 }).mount();
  }

  #slowed(disk: Disk): Disk {
    const openAppend: Disk['openAppend'] = async (path) => {
      const file = await disk.openAppend(path);
      const sync = async (): Promise<void> => {
        if (this.syncMs.leader > 0) await this.clock.sleep(this.syncMs.leader);
        await file.sync();
      };
      return { ...file, sync };
    };
    return { ...disk, openAppend };
  }

  #recorded(disk: Disk): Disk {
    const openAppend: Disk['openAppend'] = async (path) => {
      const file = await disk.openAppend(path);
      return {
        write: (bytes) => {
          if (this.isDiskBroken) throw new Error('EIO');
          file.write(bytes);
          this.steps.push('append');
        },
        sync: async () => {
          await this.clock.sleep(this.syncMs.follower);
          if (this.isDiskBroken) throw new Error('EIO');
          await file.sync();
          this.steps.push('sync');
        },
        close: () => file.close(),
      };
    };
    return { ...disk, openAppend };
  }

  /** Records each pull, and then the first moment at which anything that was awaited could continue. */
  #recordingDialer(): ByteDialer {
    return {
      dial: (address, session) => {
        const connection = this.#network.dial(address, session);
        const send: typeof connection.send = (bytes, start, end) => {
          const frame = Buffer.from(bytes.subarray(start, end));
          this.steps.push(...[COMPACT_PULL, GENERAL_PULL].filter((name) => frame.includes(name)));
          queueMicrotask(() => this.steps.push('yield'));
          connection.send(bytes, start, end);
        };
        return { ...connection, send };
      },
    };
  }
}

const hasCode = (code: string) => (error: unknown) =>
  error instanceof ClusterError && error.code === code;

describe('polling on a leader', () => {
  const insert = async (pair: Pair, first: number, last: number): Promise<void> => {
    for (let id = first; id <= last; id++) {
      const written = pair.leader.write((tx) => tx.insert('rows', [id]));
      await runUntilSettled(pair.clock, 'the write', written, 0.05);
    }
  };

  it('awaits a follower that responds at once, and ends with the acknowledgement', async () => {
    await using pair = await Pair.start();
    await insert(pair, 1, 50);
    pair.polls = 0;
    await insert(pair, 51, 51);
    assert.deepEqual([pair.polls, pair.isPolling], [1, false]);
  });

  it('does not await a follower that takes milliseconds to sync', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    await insert(pair, 1, 50);
    assert.equal(pair.polls, 0);
  });
});

describe('a follower', () => {
  it('appends, acknowledges and applies in one step', async (t) => {
    await using pair = await Pair.start();
    const queued = t.mock.method(pair.follower.copies.store, 'exclusively');
    await pair.insert(1);
    assert.deepEqual(pair.steps, ['append', COMPACT_PULL, 'apply', 'yield']);
    assert.equal(queued.mock.callCount(), 0);
    assert.equal(await pair.followerHas(1), true);
  });

  it('stops without acknowledging or applying if the append fails', async () => {
    await using pair = await Pair.start();
    pair.isDiskBroken = true;
    await assert.rejects(pair.insert(1), hasCode('OUTCOME_UNKNOWN'));
    assert.deepEqual(pair.steps, []);
    assert.deepEqual(pair.fatal[0], new Error('EIO'));
    assert.ok(hasCode('STORAGE_FAILED')(pair.fatal[1]), 'the loop ends');
  });

  it('takes no rows while its disk is full, and catches up afterwards', async () => {
    await using pair = await Pair.start();
    pair.isDiskFull = true;
    await assert.rejects(pair.insert(1), hasCode('OUTCOME_UNKNOWN'));
    assert.equal(pair.steps.includes('append'), false);
    pair.isDiskFull = false;
    await pair.until('the row arrives', () => pair.steps.includes('apply'));
    assert.equal(await pair.followerHas(1), true);
  });

  it('takes no rows of a term after it has promised a later one', async () => {
    await using pair = await Pair.start();
    await pair.settled(pair.follower.term.promise(2));
    await assert.rejects(pair.insert(1), hasCode('OUTCOME_UNKNOWN'));
    assert.equal(await pair.followerHas(1), false);
    assert.equal(pair.leader.isWritable, false);
  });

  it('records a changed in-sync set', async () => {
    await using pair = await Pair.start();
    pair.inSync = [seatOf(1)];
    await pair.insert(1);
    await pair.until('the follower knows', () => !pair.follower.term.isInSync);
    assert.deepEqual(pair.follower.term.report().inSync, { term: 1, seats: [seatOf(1)] });
  });

  it('fetches a batch over HTTP if it is too large for the peer connection', async () => {
    await using pair = await Pair.start({ replyBytes: 2000 });
    await pair.insert(1, 'x'.repeat(3000));
    assert.deepEqual(pair.steps, ['HTTP', 'append', COMPACT_PULL, 'apply', 'yield']);
  });

  it('keeps pulling while its leader is idle', async () => {
    await using pair = await Pair.start();
    const startedMs = pair.clock.monotonicMs();
    await pair.until('the next pull', () => pair.steps.includes(COMPACT_PULL));
    assert.ok(pair.clock.monotonicMs() - startedMs >= 990, 'the leader holds the pull');
  });
});

describe('a commit in mode fsync', () => {
  const write = (pair: Pair, id: number, ack?: 'local'): Promise<unknown> =>
    pair.leader.write((tx) => tx.insert('rows', [id]), { ack });

  async function timeOf(pair: Pair, work: Promise<unknown>): Promise<number> {
    const startedMs = pair.clock.monotonicMs();
    const endedMs = await pair.settled(work.then(() => pair.clock.monotonicMs()));
    return Math.round((endedMs - startedMs) / 10) * 10;
  }

  for (const [leader, follower] of [
    [100, 100],
    [100, 10],
    [10, 100],
  ] as const) {
    it(`waits for the longer of two syncs, of ${leader} and ${follower} ms`, async () => {
      await using pair = await Pair.start({ logMode: 'fsync' });
      Object.assign(pair.syncMs, { leader, follower });
      assert.equal(await timeOf(pair, write(pair, 1)), 100);
    });
  }

  for (const [logMode, followerMode, ms] of [
    ['fsync', 'write', 50],
    ['write', 'fsync', 100],
  ] as const) {
    it(`waits only for the members that sync, if the leader has mode ${logMode}`, async () => {
      await using pair = await Pair.start({ logMode, followerMode });
      Object.assign(pair.syncMs, { leader: 50, follower: 100 });
      assert.equal(await timeOf(pair, write(pair, 1)), ms);
    });
  }

  it("waits for the leader's sync with ack: local", async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    Object.assign(pair.syncMs, { leader: 50, follower: 100 });
    assert.equal(await timeOf(pair, write(pair, 1, 'local')), 50);
  });

  it('shows a row to no reader before that member has synced it', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    const { leader, follower } = pair;
    const { sequence } = leader.position;
    Object.assign(pair.syncMs, { leader: 100, follower: 50 });
    const written = write(pair, 1);
    const read = leader.read((reader) => reader.get('rows', [1]));
    await pair.until('the follower has written it', () => pair.steps.includes('append'));
    assert.equal(await pair.followerHas(1), false);
    assert.deepEqual([leader.position.sequence, follower.position.sequence], [sequence, sequence]);
    assert.deepEqual(await leader.copies.store.log.behind(sequence, 1000), []);
    await pair.until('the follower has synced it', () => pair.steps.includes('apply'));
    assert.equal(await pair.followerHas(1), true);
    assert.equal(leader.copies.inSyncEnd, sequence);
    assert.equal(await timeOf(pair, read), 50);
    await written;
  });

  it('lets the follower take more rows during its sync, which share the next', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    const { sequence } = pair.leader.position;
    pair.syncMs.follower = 100;
    const writes: Promise<unknown>[] = [];
    for (let id = 1; id <= 3; id++) {
      writes.push(write(pair, id));
      await pair.settled(pair.clock.sleep(10));
    }
    await pair.settled(Promise.all(writes));
    const steps = pair.steps.filter((step) => step !== 'yield');
    const [pull, report] = [COMPACT_PULL, COMPACT_PULL];
    assert.deepEqual(steps, [
      ...['append', pull, 'append', pull, 'append', pull],
      ...['sync', report, 'apply', 'sync', report, 'apply', 'apply'],
    ]);
    const told = pair.pulls.map(({ position, received, isReport }) =>
      [position.sequence - sequence, received!.sequence - sequence, isReport].join(),
    );
    assert.deepEqual(told, ['0,1,false', '0,2,false', '0,3,false', '1,3,true', '3,3,true']);
  });

  it('stops the intake at a limit while the follower cannot sync', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    pair.syncMs.follower = 1000;
    for (let id = 1; id < 40; id++) {
      const row = [id, 'x'.repeat(100_000)];
      await pair.settled(pair.leader.write((tx) => tx.insert('rows', row), { ack: 'local' }));
    }
    const { tailBytes } = pair.follower.copies.store.log;
    assert.ok(tailBytes > 1_000_000 && tailBytes < 1_200_000, `${tailBytes} bytes`);
    pair.syncMs.follower = 5;
    await pair.until(
      'it catches up',
      () => pair.follower.position.sequence === pair.leader.position.sequence,
    );
  });

  it('tells a leader of the previous release only what is synced', async () => {
    await using pair = await Pair.start({ logMode: 'fsync', isMixed: true });
    await pair.insert(1);
    assert.deepEqual(pair.steps, ['append', 'sync', COMPACT_PULL, 'apply', 'yield']);
    assert.deepEqual(
      pair.pulls.map(({ received }) => received),
      [undefined],
    );
  });

  it('includes the rows that are being synced in a promise', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    const { sequence } = pair.leader.position;
    pair.syncMs.follower = 50;
    const written = write(pair, 1).catch(() => undefined);
    await pair.until('the follower has written it', () => pair.steps.includes('append'));
    const { position } = await pair.settled(pair.follower.term.promise(2));
    assert.equal(position.sequence, sequence + 1);
    await pair.settled(written);
  });

  it('stops a follower whose sync fails, without acknowledging or applying the row', async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    const written = pair.leader.write((tx) => tx.insert('rows', [1]), { timeoutMs: 300 });
    await pair.until('the follower has written it', () => pair.steps.includes('append'));
    pair.isDiskBroken = true;
    await assert.rejects(pair.settled(written), hasCode('OUTCOME_UNKNOWN'));
    assert.equal(pair.steps.includes('apply'), false);
    assert.deepEqual(pair.fatal[0], new Error('EIO'));
  });

  it("does not drop a follower that is only waiting like its leader's disk", async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    Object.assign(pair.syncMs, { leader: 900, follower: 1000 });
    await pair.settled(write(pair, 1));
    assert.deepEqual(pair.proposals, []);
  });

  it("names the leader's disk if a write times out on it", async () => {
    await using pair = await Pair.start({ logMode: 'fsync' });
    pair.syncMs.leader = 1000;
    await assert.rejects(pair.insert(1), /the leader's disk did not sync it in time/);
  });
});

describe('a leader', () => {
  it('appends at the end of a read if its follower is idle, and otherwise at the end of the tick', async () => {
    await using pair = await Pair.start();
    const { leader } = pair;
    const commit = (id: number): Promise<unknown> => {
      leader.copies.store.beginCommits();
      const written = leader.write((tx) => tx.insert('rows', [id]));
      leader.copies.store.endCommits();
      return written;
    };
    const { sequence } = leader.position;
    const writes = [commit(1), commit(2), commit(3)];
    assert.equal(leader.position.sequence, sequence + 1);
    await pair.settled(Promise.all(writes));
    assert.equal(pair.steps.filter((step) => step === 'apply').length, 2, 'two batches');
  });

  it('drops a silent follower soon after a data request has ended its idle time', async () => {
    await using pair = await Pair.start();
    const { store } = pair.leader.copies;
    await pair.settled(pair.clock.sleep(3000));
    pair.isDiskBroken = true;
    // The reply to a data request is held by its session, so the leader learns of the write only from the append.
    const transaction = store.engine.begin();
    transaction.insert('rows', [1]);
    store.commit(transaction, 1);
    await pair.settled(pair.clock.sleep(2500));
    assert.deepEqual(pair.proposals[0], [seatOf(1)]);
  });

  it('and its follower set no timer for a commit', async () => {
    await using pair = await Pair.start();
    pair.sleeps = 0;
    for (let id = 1; id <= 100; id++) await pair.leader.write((tx) => tx.insert('rows', [id]));
    assert.equal(await pair.followerHas(100), true);
    assert.ok(pair.sleeps < 5, `${pair.sleeps} timers were set`);
  });
});
