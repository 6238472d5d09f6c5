import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Completion } from '../../foundation/async/completion.ts';
import {
  call,
  inStream,
  insert,
  ping,
  settled,
  summary,
  world,
} from '../../test-doubles/protocol/iproto-world.ts';
import { cachedWhile, NAMES_MAX, type Procedure } from './procedures.ts';

/** Starts a server on which `now` ends at once, `throws` throws, `wait` stays open, and `end` ends the open calls. */
async function calling() {
  const open: Completion<unknown>[] = [];
  const endAll = (): void => open.splice(0).forEach((done) => done.resolve('waited'));
  const procedureOf = (name: string): Procedure => ({
    takesEncoded: false,
    inputAt: -1,
    start(_args, _caller, done) {
      if (name === 'throws') throw new Error('It failed.');
      if (name === 'wait') return void open.push(done);
      if (name === 'end') endAll();
      done.resolve(name);
      if (name === 'throws late') throw new Error('It failed after its end.');
    },
  });
  return { ...(await world({ procedureOf })), open, endAll };
}

describe('a call', () => {
  it('that ends at once is answered at the end of the tick, in one write with its neighbors', async () => {
    const { connection, server } = await calling();
    connection.give(call(1, 'now'), ping(2), call(3, 'now'));
    assert.deepEqual([connection.writes, server.requestsInFlight], [0, 0]);
    connection.turn();
    assert.equal(connection.writes, 1);
    assert.deepEqual(summary(connection.take()), [
      [1, ['now']],
      [2, 'ok'],
      [3, ['now']],
    ]);
  });

  it("that another connection's request ends is answered without waiting for the tick", async () => {
    const { connection, listener } = await calling();
    connection.give(call(1, 'wait'));
    listener.connect().give(call(1, 'end'));
    assert.deepEqual(summary(connection.take()), [[1, ['waited']]]);
  });

  it('that ends later waits for the end of the tick only while another is in flight', async () => {
    const { connection, open } = await calling();
    connection.give(call(1, 'wait'), call(2, 'wait'), call(3, 'wait'));
    open[0]!.resolve('first');
    assert.equal(connection.writes, 0);
    connection.turn();
    assert.deepEqual(summary(connection.take()), [[1, ['first']]]);
    open[1]!.resolve('second');
    open[2]!.resolve('third');
    assert.equal(connection.writes, 2);
    assert.deepEqual(summary(connection.take()), [
      [2, ['second']],
      [3, ['third']],
    ]);
  });

  for (const isQueued of [false, true])
    it(`does not damage the reply to a write whose commit ends it${isQueued ? ', in a stream' : ''}`, async (t) => {
      const { connection, storage, endAll } = await calling();
      const inserted = storage.insert.bind(storage);
      t.mock.method(storage, 'insert', (...args: Parameters<typeof inserted>) => {
        endAll();
        return inserted(...args);
      });
      const stream = isQueued ? inStream(1) : [];
      connection.give(call(1, 'wait'), call(2, 'now', stream), insert(3, [1, 'one'], stream));
      await settled();
      connection.turn();
      assert.deepEqual(summary(connection.take().toSorted((a, b) => a.sync - b.sync)), [
        [1, ['waited']],
        [2, ['now']],
        [3, [[1, 'one']]],
      ]);
    });

  it('that throws after its end gets only its result', async () => {
    const { connection, server } = await calling();
    connection.give(call(1, 'throws late'));
    await settled();
    connection.turn();
    assert.deepEqual(summary(connection.take()), [[1, ['throws late']]]);
    assert.equal(server.requestsInFlight, 0);
  });

  it('that throws gets one error, and is no longer in flight', async () => {
    const { connection, server } = await calling();
    connection.give(call(1, 'throws'));
    await settled();
    connection.turn();
    assert.match(JSON.stringify(summary(connection.take())), /^\[\[1,"error \d+"\]\]$/);
    assert.equal(server.requestsInFlight, 0);
  });
});

it('a name is resolved again after a hot reload, and after many other names', () => {
  let code = {};
  const resolve = cachedWhile(
    () => code,
    () => ({ takesEncoded: false, inputAt: -1, start: () => undefined }),
  );
  const first = resolve('shop.pay');
  assert.equal(resolve('shop.pay'), first);
  code = {};
  const reloaded = resolve('shop.pay');
  assert.notEqual(reloaded, first);
  for (let n = 0; n < NAMES_MAX; n++) resolve(`other.${n}`);
  assert.notEqual(resolve('shop.pay'), reloaded);
});
