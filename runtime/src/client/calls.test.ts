/** Tests the client against real IPROTO servers, whose functions, crashes and pauses the test controls. */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ClusterError, type ErrorCode } from '../foundation/errors.ts';
import { ReturnedValues } from '../net/core/iproto/call-result.ts';
import type { CallFunction } from '../server/iproto/procedures.ts';
import { ClientWorld } from '../test-doubles/protocol/client-world.ts';
import { runUntil } from '../test-doubles/simulated/run-clock.ts';
import type { CallKind } from './judge-outcome.ts';

const read: CallKind = { isRead: true, isWhole: true, isCrud: true };
const write: CallKind = { isRead: false, isWhole: true, isCrud: true };

function done(value: string): ReturnedValues {
  return new ReturnedValues(value, null);
}

/** Builds an error as a crud function returns it. */
function refusal(code: ErrorCode): ReturnedValues {
  return new ReturnedValues(null, { code, err: 'because' });
}

const never: CallFunction = () => new Promise(() => undefined);

describe('client calls', () => {
  let world: ClientWorld;
  beforeEach(() => {
    world = new ClientWorld(['a', 'b']);
  });
  afterEach(() => world.endpoints.close());

  it('are spread over all addresses', async () => {
    await Promise.all(['a', 'b'].map((address) => world.serve(address)));
    const answers: unknown[] = [];
    for (let count = 0; count < 6; count++) answers.push(await world.outcome(world.ask(write)));
    assert.deepEqual(new Set(answers), new Set(['a', 'b']));
  });

  it('reach an address whose first response came too late', async () => {
    world.endpoints.close();
    world = new ClientWorld(['a']);
    await world.serve('a');
    const host = world.network.host('a');
    host.freeze();
    const first = world.ask(write, { timeoutMs: 1000 });
    await world.clock.advance(1500);
    assert.equal(await first, 'PEER_UNREACHABLE');
    // The server is unfrozen just long enough to handle the login, and is then frozen again.
    host.freeze(false);
    host.freeze();
    await world.clock.advance(600);
    host.freeze(false);
    await world.clock.advance(3000);
    assert.equal(await world.outcome(world.ask(write)), 'a');
  });

  it('go to another address if one is down, even if they write', async () => {
    await world.serve('b');
    assert.equal(await world.outcome(world.ask(write)), 'b');
    assert.deepEqual(world.called, ['b']);
  });

  it('wait for an address until their deadline', async () => {
    const late = world.ask(write, { timeoutMs: 200 });
    const patient = world.ask(write);
    assert.equal(await world.outcome(late), 'PEER_UNREACHABLE');
    await world.serve('a');
    assert.equal(await world.outcome(patient), 'a');
  });

  it('are retried after an instance dies only if they are reads', async () => {
    await world.serve('a', never);
    const reading = world.ask(read);
    const writing = world.ask(write);
    await runUntil(world.clock, '2 calls', () => world.called.length >= 2, 10);
    await world.serve('b');
    world.network.host('a').die();
    assert.equal(await world.outcome(reading), 'b');
    assert.equal(await world.outcome(writing), 'OUTCOME_UNKNOWN');
    assert.deepEqual(world.called, ['a', 'a', 'b']);
  });

  it('give advice when a read times out', async () => {
    await world.serve('a', never);
    const frame = { name: 'crud.select', args: new Uint8Array(), argCount: 0 };
    const told = world.calls
      .run({ ...read, frame, options: {} }, { timeoutMs: 3000 })
      .catch(String);
    assert.match(String(await world.outcome(told)), /raise "timeoutMs" or read in pages/);
    assert.deepEqual(world.called, ['a']);
  });

  it('leave a frozen instance: reads are retried elsewhere, and a write waits for its response', async () => {
    await world.serve('a');
    assert.equal(await world.outcome(world.ask(read)), 'a');
    world.network.host('a').freeze();
    const reading = world.ask(read);
    const writing = world.ask(write);
    await world.clock.advance(100);
    await world.serve('b');
    assert.equal(await world.outcome(reading), 'b');
    assert.ok(world.clock.monotonicMs() < 4000);
    world.network.host('a').freeze(false);
    assert.equal(await world.outcome(writing), 'a');
  });

  it('retry a read elsewhere if a frozen instance is retired before a ping has timed out', async () => {
    await world.serve('a');
    await world.outcome(world.ask(read));
    world.network.host('a').freeze();
    const reading = world.ask(read);
    await world.clock.advance(100);
    world.endpoints.find()?.retire();
    await world.serve('b');
    assert.equal(await world.outcome(reading), 'b');
  });

  it('reconnect if the instance cannot serve them, because a Service may lead to another one', async () => {
    world = new ClientWorld(['service']);
    const unknown = new ClusterError('ROLE_FUNCTION_UNKNOWN');
    let isReady = false;
    await world.serve('service', async () => (isReady ? done('ready') : Promise.reject(unknown)));
    const asked = world.ask(write);
    await runUntil(world.clock, '4 calls', () => world.called.length >= 4, 10);
    isReady = true;
    assert.equal(await world.outcome(asked), 'ready');
    assert.equal(world.network.host('service').connections, 5);
    assert.ok(world.clock.monotonicMs() > 300, 'there are pauses between them');
  });

  it('reconnect only once, however many of them were rejected', async () => {
    world = new ClientWorld(['service']);
    const unknown = new ClusterError('ROLE_FUNCTION_UNKNOWN');
    const { connections: none } = world.network.host('service');
    const isNew = (): boolean => world.network.host('service').connections > none + 1;
    await world.serve('service', async () => (isNew() ? done('new') : Promise.reject(unknown)));
    const asked = Array.from({ length: 20 }, () => world.ask(write));
    assert.deepEqual(await world.outcome(Promise.all(asked)), Array(20).fill('new'));
    assert.equal(world.network.host('service').connections, 2);
  });

  const refusals: { code: ErrorCode; kind: CallKind; isRepeated: boolean; name: string }[] = [
    {
      code: 'NO_LEADER',
      kind: write,
      isRepeated: true,
      name: 'are retried while there is no leader',
    },
    { code: 'BUCKET_MOVING', kind: write, isRepeated: true, name: 'wait for a bucket that moves' },
    {
      code: 'DUPLICATE_KEY',
      kind: write,
      isRepeated: false,
      name: 'report a permanent error immediately',
    },
    {
      code: 'NO_LEADER',
      kind: { ...write, isWhole: false },
      isRepeated: false,
      name: 'are not retried if one replica set refused but others may have applied them',
    },
    {
      code: 'OUTCOME_UNKNOWN',
      kind: write,
      isRepeated: false,
      name: 'are not retried if the cluster reports an unknown outcome',
    },
  ];
  for (const { code, kind, isRepeated, name } of refusals) {
    it(name, async () => {
      await world.serve('a', async () => refusal(code));
      assert.equal(await world.outcome(world.ask(kind, { timeoutMs: 500 })), code);
      assert.equal(world.called.length > 1, isRepeated);
    });
  }

  it('are not retried with so little time left that the outcome would be unknown', async () => {
    await world.serve('a', async () => {
      await world.clock.sleep(30);
      return refusal('NO_LEADER');
    });
    for (let timeoutMs = 300; timeoutMs < 600; timeoutMs += 20)
      assert.equal(await world.outcome(world.ask(write, { timeoutMs })), 'NO_LEADER');
  });

  for (const timeoutMs of [0, -1, Number.NaN]) {
    it(`are not sent with a timeoutMs of ${timeoutMs}`, async () => {
      await world.serve('a');
      assert.equal(await world.outcome(world.ask(write, { timeoutMs })), 'REQUEST_INVALID');
      assert.deepEqual(world.called, []);
    });
  }

  it('all succeed when an instance shuts down gracefully', async () => {
    const answers: (() => void)[] = [];
    const slow: CallFunction = () =>
      new Promise((resolve) => {
        answers.push(() => resolve(done('slow')));
      });
    const server = await world.serve('a', slow);
    const writing = world.ask(write);
    await runUntil(world.clock, 'a response', () => answers.length > 0, 10);
    const closing = server.closeClients(1000);
    await world.clock.advance(50);
    await world.serve('b');
    assert.equal(await world.outcome(world.ask(write)), 'b');
    answers[0]?.();
    assert.equal(await world.outcome(writing), 'slow');
    await closing;
  });

  it('can be aborted, and a write that was already sent then has an unknown outcome', async () => {
    await world.serve('a', never);
    const reason = new Error('enough');
    const giver = new AbortController();
    const asked = [read, write].map((kind) => world.ask(kind, { signal: giver.signal }));
    await runUntil(world.clock, '2 calls', () => world.called.length >= 2, 10);
    giver.abort(reason);
    assert.deepEqual(await Promise.all(asked), [reason, 'OUTCOME_UNKNOWN']);
    assert.equal(await world.ask(write, { signal: giver.signal }), reason);
  });

  it('finish before the client closes, and are rejected afterwards', async () => {
    await world.serve('a');
    const asked = world.ask(write);
    const closed = Promise.all([world.calls.close(), world.calls.close()]);
    assert.equal(await world.ask(write), 'STATE_FORBIDS');
    assert.equal(await world.outcome(asked), 'a');
    assert.equal(
      await Promise.race([closed.then(() => 'closed'), setImmediate('waits')]),
      'closed',
    );
  });
});
