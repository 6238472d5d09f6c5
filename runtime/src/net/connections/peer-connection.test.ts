/** Tests a peer connection over a simulated socket: what is sent and when, and what happens to unsent requests. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { errorNumber } from '../../foundation/error-numbers.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { ByteConnection, ByteDialer, ByteSession } from '../core/iproto/connection.ts';
import { greeting } from '../core/iproto/greeting.ts';
import type { PeerReply } from '../core/iproto/peer-frames.ts';
import { requestType } from '../core/iproto/protocol.ts';
import { writeError, writeOk } from '../core/iproto/reply.ts';
import { frameLength, IprotoRequest } from '../core/iproto/request.ts';
import { MsgpackWriter } from '../core/msgpack/encode.ts';
import type { PeerConnectionLimits } from './peer-connection.ts';
import { PeerConnectionPool } from './peer-connection-pool.ts';
import type { Loss, Patience, PeerRequest } from './peer-request.ts';

/** The peer's end of a connection. */
class Wire implements ByteConnection {
  readonly peer = 'peer';
  unsentBytes = 0;
  isClosed = false;
  /** The request types in each write. */
  readonly writes: number[][] = [];
  readonly #session: ByteSession;
  readonly #unanswered: { readonly syncHigh: number; readonly syncLow: number }[] = [];
  #wakes = false;

  constructor(session: ByteSession) {
    this.#session = session;
  }

  greet(): void {
    this.#give(greeting('uuid', new Uint8Array(32)));
    this.answer(2);
  }

  /** Rejects the password, but still replies to the requests that followed it. */
  refuse(): void {
    this.#give(greeting('uuid', new Uint8Array(32)));
    const [proof = assert.fail(), introduction = assert.fail()] = this.#unanswered.splice(0, 2);
    const out = new MsgpackWriter();
    const head = { ...proof, schemaVersion: 1, hasStack: false };
    const message = 'User not found or supplied credentials are invalid';
    writeError(out, head, { number: errorNumber.PASSWORD_MISMATCH, message, code: undefined });
    writeOk(out, introduction, 1);
    this.#give(out.take());
  }

  /** Replies to the oldest `count` requests, all together. */
  answer(count = 1): void {
    const out = new MsgpackWriter();
    for (const head of this.#unanswered.splice(0, count)) writeOk(out, head, 1);
    this.#give(out.take());
  }

  turn(): void {
    if (this.#wakes) this.#session.wake();
    this.#wakes = false;
  }

  break(): void {
    this.isClosed = true;
    this.#session.closed('ECONNRESET');
  }

  send(bytes: Uint8Array, start: number, end: number): void {
    const types: number[] = [];
    for (let at = start; at < end; at += 5 + frameLength(bytes, at, end)) {
      const request = new IprotoRequest();
      assert.equal(request.read(bytes, at + 5, at + 5 + frameLength(bytes, at, end)), undefined);
      types.push(request.type);
      this.#unanswered.push({ syncHigh: request.syncHigh, syncLow: request.syncLow });
    }
    this.writes.push(types);
  }

  pause(): void {
    assert.fail('a link reads always');
  }

  resume(): void {
    assert.fail('a link reads always');
  }

  wakeSoon(): void {
    this.#wakes = true;
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    this.isClosed = true;
  }

  #give(bytes: Uint8Array): void {
    // The bytes are delivered in two chunks through a reused buffer, as a real socket may deliver them.
    const half = bytes.length >> 1;
    for (const [start, end] of [
      [0, half],
      [half, bytes.length],
    ] as const) {
      const lent = bytes.slice(start, end);
      this.#session.received(lent, 0, lent.length);
      lent.fill(0xc1);
    }
  }
}

class World implements ByteDialer {
  readonly clock = new SimulatedClock();
  readonly wires: Wire[] = [];
  /** The reason given for the most recently lost request. */
  why = '';
  readonly links: PeerConnectionPool;

  constructor(limits: Partial<PeerConnectionLimits> = {}) {
    this.links = new PeerConnectionPool({ dialer: this, cookie: 'c', clock: this.clock, limits });
  }

  dial(_address: string, session: ByteSession): ByteConnection {
    const wire = new Wire(session);
    this.wires.push(wire);
    return wire;
  }

  ask(timeoutMs: number, patience?: Patience): { outcome: string } {
    const seen = { outcome: 'waits' };
    const request: PeerRequest = {
      type: requestType.CALL,
      patience,
      writeBody: (out) => out.mapHeader(0),
      answered: ({ code }: PeerReply) => {
        seen.outcome = `answered ${code}`;
      },
      lost: (loss: Loss, why: string) => {
        seen.outcome = loss;
        this.why = why;
      },
    };
    this.links.to('peer').send(request, timeoutMs);
    return seen;
  }

  get last(): Wire {
    return this.wires.at(-1) ?? assert.fail('nobody has dialed');
  }
}

const { CALL, PING, AUTH, ID, SELECT } = requestType;

function gathering(): PeerRequest & { loss?: Loss } {
  return {
    type: SELECT,
    writeBody: (out) => out.mapHeader(0),
    answered: () => undefined,
    lost(loss) {
      this.loss = loss;
    },
  };
}

describe('a peer connection', () => {
  it('sends the requests of one tick in one write, after authenticating', () => {
    const world = new World();
    const asked = [world.ask(100), world.ask(100)];
    world.last.turn();
    assert.deepEqual(world.last.writes, []);
    world.last.greet();
    assert.deepEqual(world.last.writes, [
      [AUTH, ID],
      [CALL, CALL],
    ]);
    world.last.answer(2);
    assert.deepEqual(asked, Array(2).fill({ outcome: 'answered 0' }));
    assert.equal(world.wires.length, 1);
  });

  for (const [busyUntilMs, lostMs] of [
    [-Infinity, 2000],
    [3000, 5000],
    [Infinity, 10_000],
  ] as const) {
    it(`lets a patient request wait for ${lostMs} ms if the peer is busy until ${busyUntilMs}`, async () => {
      const world = new World();
      const busyAgoMs = (): number => Math.max(0, world.clock.monotonicMs() - busyUntilMs);
      const asked = world.ask(1000, { leastMs: 1000, mostMs: 9000, quietMs: 2000, busyAgoMs });
      world.last.greet();

      await world.clock.advance(lostMs - 1);
      assert.equal(asked.outcome, 'waits');
      await world.clock.advance(2);
      assert.equal(asked.outcome, 'unknown');
    });
  }

  it('sends batches of a large burst before the tick ends', () => {
    const world = new World();
    world.links.to('peer');
    world.last.greet();
    const asked = Array.from({ length: 200 }, () => world.ask(100));
    const sizes = world.last.writes.slice(1).map(({ length }) => length);
    assert.deepEqual(sizes, [16, 16, 32, 64]);
    world.last.break();
    const outcomes = asked.map(({ outcome }) => outcome);
    assert.deepEqual([outcomes.lastIndexOf('unknown'), outcomes.indexOf('not-sent')], [127, 128]);
  });

  it('sends calls that come one at a time at once, and batches again after a burst', () => {
    const world = new World();
    world.links.to('peer');
    world.last.greet();
    /** Makes `count` calls in one tick, and returns the sizes of the writes before and at its end. */
    const tick = (count: number): number[][] => {
      const { writes } = world.last;
      const taken = (): number[] => writes.splice(0).map(({ length }) => length);
      taken();
      for (let made = 0; made < count; made++) world.ask(100);
      const before = taken();
      world.last.turn();
      world.last.answer(count);
      return [before, taken()];
    };
    for (let made = 0; made < 7; made++) assert.deepEqual(tick(1), [[], [1]]);
    assert.deepEqual(tick(1), [[1], []]);
    assert.deepEqual(tick(5), [[1], [4]]);
    assert.deepEqual(tick(5), [[], [5]]);
    assert.deepEqual(tick(1), [[], [1]]);
  });

  it('merges calls into a request until another request is made or a batch is full', () => {
    const world = new World();
    const connection = world.links.to('peer');
    world.last.greet();
    const [first, second] = [gathering(), gathering()];
    connection.gather(first, 100);
    connection.joined();
    assert.equal(connection.isGathering(first), true);
    world.ask(100);
    assert.equal(connection.isGathering(first), false);
    connection.gather(second, 100);
    while (connection.isGathering(second)) connection.joined();
    assert.deepEqual(world.last.writes.slice(1), [[SELECT, CALL, SELECT]]);
    assert.equal(connection.requestsInFlight, 32);
    world.last.answer(3);
    assert.equal(connection.requestsInFlight, 0);
  });

  it('merges no call into a request that was abandoned, or whose connection broke', async () => {
    const world = new World();
    const connection = world.links.to('peer');
    world.last.greet();
    const [late, cut] = [gathering(), gathering()];
    connection.gather(late, 100);
    await world.clock.advance(101);
    assert.equal(connection.isGathering(late), false);
    world.last.turn();
    assert.deepEqual(world.last.writes.slice(1), [[PING]]);
    connection.gather(cut, 100);
    world.last.break();
    assert.deepEqual(
      [connection.isGathering(cut), late.loss, cut.loss],
      [false, 'not-sent', 'not-sent'],
    );
  });

  it('closes on a rejected password that arrives in chunks, and ignores later replies', () => {
    const world = new World();
    const asked = world.ask(100);
    world.last.refuse();
    assert.deepEqual([asked.outcome, world.last.isClosed], ['refused', true]);
  });

  it('keeps to the connect timeout, even after shorter calls were abandoned', async () => {
    const world = new World();
    world.ask(300);
    await world.clock.advance(301);
    const patient = world.ask(5000);
    await world.clock.advance(700);
    assert.deepEqual([patient.outcome, world.last.isClosed], ['not-sent', true]);
    assert.match(world.why, /no greeting/);
  });

  it('never sends a request that was abandoned before it was written', async () => {
    const world = new World();
    const late = world.ask(100);
    const inTime = world.ask(800);
    await world.clock.advance(101);
    assert.deepEqual(late, { outcome: 'not-sent' });
    world.last.greet();
    assert.deepEqual(world.last.writes.at(-1), [PING, CALL]);
    world.last.answer(2);
    assert.deepEqual([late.outcome, inTime.outcome], ['not-sent', 'answered 0']);
  });

  it('does not mistake a late reply for the reply to the next request', async () => {
    const world = new World();
    world.ask(100);
    world.last.greet();
    await world.clock.advance(101);
    const next = world.ask(5000);
    world.last.turn();
    world.last.answer();
    assert.deepEqual(next, { outcome: 'waits' });
    world.last.answer();
    assert.deepEqual(next, { outcome: 'answered 0' });
  });

  it('distinguishes sent from unsent requests when the connection breaks', () => {
    const world = new World();
    const sent = world.ask(100);
    world.last.greet();
    const waits = world.ask(100);
    world.last.break();
    assert.deepEqual([sent.outcome, waits.outcome], ['unknown', 'not-sent']);
    world.ask(100);
    assert.equal(world.wires.length, 2);
  });

  it('uses a new connection to a silent peer, and still waits for earlier requests', async () => {
    const world = new World();
    const patient = world.ask(60_000);
    const hasty = world.ask(1500);
    world.last.greet();
    const [old] = world.wires;
    await world.clock.advance(1501);
    assert.deepEqual([patient.outcome, hasty.outcome], ['waits', 'unknown']);
    const next = world.ask(5000);
    assert.equal(world.wires.length, 2);
    // The peer is frozen: its kernel accepts the connection, but no greeting arrives.
    await world.clock.advance(1001);
    assert.deepEqual(next, { outcome: 'not-sent' });
    old?.answer();
    assert.deepEqual([patient.outcome, old?.isClosed], ['answered 0', true]);
  });

  it('detects a silent peer from a series of short calls without replies', async () => {
    const world = new World();
    world.ask(60_000);
    world.last.greet();
    world.last.answer();
    for (let call = 0; call < 4; call++) {
      assert.equal(world.wires.length, 1);
      world.ask(300);
      world.last.turn();
      await world.clock.advance(301);
    }
    world.ask(300);
    assert.equal(world.wires.length, 2);
  });

  it('closes when idle, but not before its last reply', async () => {
    const world = new World({ idleMs: 5000 });
    world.ask(1000);
    world.last.greet();
    world.last.answer();
    await world.clock.advance(4000);
    const long = world.ask(9000);
    world.last.turn();
    await world.clock.advance(6000);
    assert.equal(world.last.isClosed, false);
    world.last.answer();
    assert.deepEqual([long.outcome, world.last.isClosed], ['answered 0', true]);
    world.ask(1000);
    world.last.greet();
    world.last.answer();
    await world.clock.advance(5010);
    assert.deepEqual([world.wires.length, world.last.isClosed], [2, true]);
    assert.equal(world.links.sinceCutMs('peer'), Number.POSITIVE_INFINITY);
  });

  it('keeps a connection on which one call is slow while others get replies', async () => {
    const world = new World();
    const long = world.ask(3000);
    world.last.greet();
    await world.clock.advance(1500);
    world.ask(1000);
    world.last.turn();
    world.last.answer(2);
    assert.deepEqual(long, { outcome: 'answered 0' });
    world.ask(100);
    assert.equal(world.wires.length, 1);
  });
});
