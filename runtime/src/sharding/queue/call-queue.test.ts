/** Tests a storage's queue on a clock that the calls advance by their cost. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rulesOf } from '../../contract/call-kinds.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClusterError } from '../../foundation/errors.ts';
import { isNotExecuted, thrownWithin } from '../../net/core/execution-proof.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import type { BacklogLimits } from './backlog.ts';
import { CallQueue } from './call-queue.ts';
import type { QueuedCall } from './core/queued-call.ts';
import { Sender } from './sender.ts';

interface Sent {
  readonly sentMs: number;
  ranMs?: number;
  rejectedMs?: number;
  error?: ClusterError;
}

class Storage implements Clock {
  nowMs = 0;
  longestTurnMs = 0;
  cpuMs = 0;
  /** The next call is frozen for this long. */
  freezeMs = 0;
  awaitsFollower = false;
  readonly queue: CallQueue;
  #sleepers: (() => void)[] = [];
  #buckets = 0;

  constructor(limits?: BacklogLimits) {
    this.queue = new CallQueue({
      clock: this,
      cpuMs: () => this.cpuMs,
      name: () => 'storage-1',
      awaitsFollower: () => this.awaitsFollower,
      ...(limits && { limits }),
    });
  }

  readonly monotonicMs = (): number => this.nowMs;
  readonly wallMs = this.monotonicMs;
  readonly sleep = (): Promise<void> => new Promise((resolve) => this.#sleepers.push(resolve));

  send(costMs: number, fields: Partial<QueuedCall> = {}): Sent {
    const sent: Sent = { sentMs: this.nowMs };
    const bucketId = ++this.#buckets;
    const call = {
      bucketId,
      role: 'shop',
      fn: 'mutation.pay',
      args: [],
      timeoutMs: 10_000,
      ...fields,
    };
    const start = async (): Promise<void> => {
      if (rulesOf(call).isOpenEnded) await Promise.resolve();
      sent.ranMs = this.nowMs += costMs + this.freezeMs;
      this.cpuMs += costMs;
      this.freezeMs = 0;
    };
    this.queue.runAsync(call, start).catch((error: unknown) => {
      Object.assign(sent, { error, rejectedMs: this.nowMs });
    });
    return sent;
  }

  burst(count: number, costMs: number, fields: Partial<QueuedCall> = {}): Sent[] {
    return Array.from({ length: count }, () => this.send(costMs, fields));
  }

  /** Runs turns of the event loop until `isOver`. `poll` stands for reading the sockets. */
  async turns(isOver: () => boolean, poll?: () => void): Promise<void> {
    do {
      const beganMs = this.nowMs;
      poll?.();
      for (const wake of this.#sleepers.splice(0)) wake();
      await new Promise(setImmediate);
      this.longestTurnMs = Math.max(this.longestTurnMs, this.nowMs - beganMs);
      if (this.nowMs === beganMs) this.nowMs++;
    } while (!isOver());
  }

  drain(): Promise<void> {
    return this.turns(() => this.queue.length === 0);
  }

  /** Sends calls at a fixed rate, whatever their outcome. */
  async offer(seconds: number, everyMs: number, send: (count: number) => Sent): Promise<Sent[]> {
    const all: Sent[] = [];
    const beganMs = this.nowMs;
    await this.turns(
      () => this.nowMs >= beganMs + 1000 * seconds,
      () => {
        const due = (this.nowMs - beganMs) / everyMs;
        while (all.length <= due) all.push(send(all.length));
      },
    );
    return all;
  }
}

const ran = (all: readonly Sent[]): Sent[] => all.filter(({ ranMs }) => ranMs !== undefined);
const longestMs = (all: readonly Sent[]): number =>
  Math.max(
    ...all.map(({ sentMs, ranMs, rejectedMs }) => (ranMs ?? rejectedMs ?? Infinity) - sentMs),
  );

describe("a storage's queue", () => {
  it('starts a call at once, and tells it the time that is left', async () => {
    const { queue } = new Storage();
    const call = { bucketId: 1, role: 'shop', fn: 'query.get', args: [], timeoutMs: 700 };

    assert.equal(await queue.runAsync(call, async () => queue.leftMs()), 700);
    assert.deepEqual([queue.totals.waited, queue.leftMs()], [0, Infinity]);
  });

  for (const fn of ['mutation.pay', 'worksAfterAwait']) {
    it(`runs all of a burst of ${fn} that fits its deadlines, in short turns`, async () => {
      const storage = new Storage();
      const burst = storage.burst(1000, 5, { fn });
      await new Promise(setImmediate);
      assert.ok(storage.nowMs <= 80, `the first turn took ${storage.nowMs} ms`);
      const later = await storage.offer(3, 100, () => storage.send(5, { fn }));
      await storage.drain();

      assert.equal(ran([...burst, ...later]).length, 1000 + later.length);
      assert.ok(storage.longestTurnMs <= 15, `${storage.longestTurnMs} ms`);
    });
  }

  for (const [awaitsFollower, otherMs, cause, costMs, calls] of [
    [false, 0, 'other work', 1 / 4, 40],
    [true, 0, 'other work', 1 / 4, 4],
    [true, 0, 'other work', 1 / 32, 12],
    [true, 0, 'other work', 1 / 64, 20],
    [true, 2, 'other work', 1 / 4, 16],
    [true, 20, 'other work', 1 / 4, 40],
    [true, 2, 'another process', 1 / 4, 4],
  ] as const) {
    it(`runs ${calls} calls of ${costMs} ms beside ${otherMs} ms of ${cause}, if ${awaitsFollower ? 'a' : 'no'} follower is awaited`, async () => {
      const storage = Object.assign(new Storage(), { awaitsFollower });
      const burst = storage.burst(400, costMs);
      const ranBefore: number[] = [];
      await storage.turns(
        () => storage.queue.length === 0,
        () => {
          storage.nowMs += otherMs;
          if (cause === 'other work') storage.cpuMs += otherMs;
          ranBefore.push(ran(burst).length);
        },
      );

      assert.equal(ran(burst).length, 400);
      assert.equal(ranBefore[5]! - ranBefore[4]!, calls);
    });
  }

  it('rejects what does not fit before its deadline, and at once when the cost is known', async () => {
    const storage = new Storage();
    const burst = storage.burst(400, 5, { timeoutMs: 1000 });
    await storage.turns(() => storage.nowMs > 100);
    const late = storage.send(5, { timeoutMs: 1000 });
    await storage.drain();

    assert.ok(ran(burst).length >= 175 && longestMs(burst) < 1000);
    assert.ok(burst.every(({ ranMs, error }) => (ranMs === undefined) !== (error === undefined)));
    assert.ok(longestMs([late]) <= 10 && late.error !== undefined && isNotExecuted(late.error));
    assert.match(
      late.error.message,
      /^Replica set storage-1 is overloaded: .* It did not run shop.pay\./,
    );
    assert.equal(late.error.details?.['retryAfter'], 2);
    assert.equal((thrownWithin(late.error, 'write') as ClusterError).code, 'OUTCOME_UNKNOWN');
  });

  for (const [times, costMs] of [
    [3, 20],
    [10, 20],
    [3, 1500],
  ] as const) {
    it(`keeps its capacity and recovers at ${times} times the capacity of ${costMs} ms calls`, async () => {
      const storage = new Storage();
      const seconds = costMs < 100 ? 10 : 60;
      const all = await storage.offer(seconds, costMs / times, () => storage.send(costMs));
      const endMs = storage.nowMs;
      assert.equal(storage.queue.issues()[0]?.topic, 'overload');
      assert.ok(ran(all).length * costMs >= 0.9 * endMs);
      await storage.drain();

      assert.ok(longestMs(ran(all)) < 10_000);
      assert.ok(storage.nowMs - endMs <= Math.max(1000, 2 * costMs), `${storage.nowMs - endMs} ms`);
      storage.nowMs += 20_000;
      const burst = storage.burst(3, 1000);
      await storage.drain();
      assert.deepEqual([ran(burst).length, storage.queue.issues()], [3, []]);
    });
  }

  for (const [what, busy] of [
    ['key', { bucketId: 0 }],
    ['function', { fn: 'mutation.report' }],
  ] as const) {
    it(`serves the others while one ${what} is overloaded`, async () => {
      const storage = new Storage();
      const all = await storage.offer(8, 4, (count) =>
        count % 25 === 0 ? storage.send(1) : storage.send(20, busy),
      );
      await storage.drain();
      const others = all.filter((_sent, count) => count % 25 === 0);

      assert.equal(ran(others).length, others.length);
      assert.ok(longestMs(others) < 100, `${longestMs(others)} ms`);
      assert.ok(storage.queue.totals.rejected.overload > 0);
      const order = ran(all.filter((sent) => !others.includes(sent))).map(({ ranMs = 0 }) => ranMs);
      assert.deepEqual(
        order,
        order.toSorted((a, b) => a - b),
      );
    });
  }

  it('starts the calls for one key in order, whatever their functions, while others expire', async () => {
    const random = new SeededRandom(1);
    const below = (count: number): number => Math.floor(count * random.fraction());
    const storage = new Storage();
    const calls = Array.from({ length: 600 }, () => {
      const fn = ['mutation.create', 'mutation.edit', 'query.get', 'rpc'][below(3.2)] as string;
      const [bucketId, key, isPatient] = [1 + below(5), below(3), below(4) > 0];
      const timeoutMs = isPatient ? 60_000 : 1 + below(1000);
      const sent = storage.send(1 + below(4), { bucketId, fn, args: [{ key: [key] }], timeoutMs });
      return { bucketId, key: fn === 'rpc' ? undefined : key, isPatient, sent };
    });
    await storage.drain();

    assert.ok(calls.every(({ isPatient, sent }) => !isPatient || sent.ranMs !== undefined));
    assert.ok(storage.queue.totals.rejected.deadline > 0);
    for (const [at, { bucketId, key, sent }] of calls.entries())
      for (const earlier of calls.slice(0, at)) {
        const isSame =
          earlier.bucketId === bucketId && (earlier.key ?? key) === (key ?? earlier.key);
        assert.ok(!isSame || (earlier.sent.ranMs ?? 0) < (sent.ranMs ?? Infinity), `call ${at}`);
      }
  });

  it('lets other keys of a bucket, and other routers, overtake a busy function', async () => {
    const storage = new Storage();
    const busy = { bucketId: 1, sender: 1, args: [{ key: ['ada'] }] };
    storage.burst(100, 20, busy);
    const others = [
      storage.send(1, { ...busy, fn: 'query.get', args: [{ key: ['bob'] }] }),
      storage.send(1, { ...busy, fn: 'query.get', sender: 2 }),
      storage.send(1, { ...busy, role: 'crud-storage', fn: 'get', order: { keyHash: 1 } }),
    ];
    await storage.drain();

    assert.ok(ran(others).length === 3 && longestMs(others) < 100, `${longestMs(others)} ms`);
  });

  it('starts a call that has left the fast path in the same turn as the call before it', async () => {
    const storage = new Storage();
    const diverted = { role: 'crud-storage', fn: 'write', order: { isDiverted: true } };
    const last = storage.burst(3, 20, { bucketId: 1 }).at(-1);
    const behind = storage.burst(20, 1, { ...diverted, bucketId: 1 });
    assert.deepEqual([ran(behind).length, ran([storage.send(1, diverted)]).length], [0, 1]);
    await storage.turns(() => last?.ranMs !== undefined);

    assert.equal(ran(behind).length, 20);
  });

  for (const where of ['between calls', 'within a call']) {
    it(`does not take repeated stalls ${where} for an overload`, async () => {
      const storage = new Storage();
      const patient: Sent[] = [];
      for (let stall = 0; stall < 10; stall++) {
        patient.push(...storage.burst(33, 2, { timeoutMs: 60_000 }));
        storage.burst(33, 2, { fn: 'query.get', timeoutMs: 1000 });
        const untilMs = storage.nowMs + 40;
        await storage.turns(() => storage.nowMs >= untilMs);
        if (where === 'between calls') storage.nowMs += 1100;
        else storage.freezeMs = 1100;
        await storage.turns(() => true);
        assert.deepEqual(storage.queue.issues(), []);
      }
      await storage.drain();

      assert.equal(ran(patient).length, patient.length);
    });
  }

  it('notices an overload by rare long runs of a cheap function, despite short stalls', async () => {
    const storage = new Storage();
    await storage.offer(20, 5, (count) => {
      if (count % 400 === 0) storage.nowMs += 300;
      return storage.send(count % 20 === 0 ? 500 : 1, { timeoutMs: 2000 });
    });

    assert.equal(storage.queue.issues()[0]?.topic, 'overload');
  });

  it('is bounded in calls and bytes, and one key cannot fill it', async () => {
    for (const args of [[], ['x'.repeat(10_000)]]) {
      const storage = new Storage({ calls: 100, bytes: 200_000 });
      storage.burst(200, 10, { bucketId: 0, args });
      const other = storage.send(10, { args });
      storage.burst(200, 10, { args });
      assert.ok(storage.queue.length <= 100 && storage.queue.bytes <= 200_000);
      await storage.drain();

      assert.ok(other.ranMs !== undefined && storage.queue.totals.rejected.full > 200);
      assert.equal(storage.queue.bytes, 0);
    }
  });

  it('rejects nothing because the process was starved once', async () => {
    const storage = new Storage();
    const all = [...storage.burst(5, 5), storage.send(3000), ...storage.burst(100, 5)];
    await storage.turns(() => storage.nowMs > 3000);
    all.push(...storage.burst(100, 5));
    await storage.drain();

    assert.equal(ran(all).length, all.length);
  });

  it('does not run a call that expired in a socket buffer, whatever the clocks show', async () => {
    const storage = new Storage();
    const send = (sender: number, sentMs: number): Sent =>
      storage.send(0, { sender, sentMs, timeoutMs: 1000 });
    const first = [send(1, 50_000), send(2, 0)];
    storage.nowMs += 5000;
    const [expired, fresh] = [send(1, 50_010), send(1, 54_500)];
    storage.nowMs += 3_600_000;
    const ofSlowClock = send(2, 0.99 * storage.nowMs);
    await storage.drain();

    assert.equal(expired.error?.code, 'OVERLOADED');
    assert.equal(ran([...first, expired, fresh, ofSlowClock]).length, 4);
  });

  it('runs the calls of a router whose machine was suspended', () => {
    const storage = new Storage();
    const sender = new Sender('router', {
      wallMs: storage.wallMs,
      sleep: storage.sleep,
      monotonicMs: () => 7,
    });
    const send = (): Sent => storage.send(0, { sender: sender.at(7), sentMs: 7, timeoutMs: 1000 });
    const before = send();
    storage.nowMs += 60_000;

    assert.equal(ran([before, send()]).length, 2);
  });
});
