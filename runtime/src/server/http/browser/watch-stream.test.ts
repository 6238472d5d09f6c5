import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, it, type TestContext } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { systemClock } from '../../../foundation/clock.ts';
import { encodeValue } from '../../../functions/core/function-values.ts';
import type { WatchUpdate } from '../../../live/watch.ts';
import { WatchStream } from './watch-stream.ts';

function open(test: TestContext) {
  const state = { latest: undefined as WatchUpdate | undefined, closes: 0 };
  let notify = (): void => undefined;
  const take = (): WatchUpdate | undefined => {
    const { latest } = state;
    state.latest = undefined;
    return latest;
  };
  const stream = new WatchStream({
    clock: systemClock,
    describe: () => assert.fail('no watch fails'),
    heartbeat: { heartbeatMs: 60_000 },
  });
  stream.start(0, (onUpdate) => {
    notify = onUpdate;
    return { take, close: () => state.closes++ };
  });
  test.after(() => stream.destroy());
  const publish = (value: unknown): void => {
    state.latest = { kind: 'result', result: encodeValue(value, 'result') };
    notify();
  };
  return { stream, state, publish };
}

describe('the stream of a browser that does not read', () => {
  it('buffers one result, and then sends only the latest', async (test) => {
    const { stream, publish } = open(test);
    await once(stream, 'readable');
    stream.read();
    for (let count = 1; count <= 1000; count++) {
      publish(count);
      await turn();
    }
    const sent: string[] = [];
    for await (const chunk of stream)
      if (sent.push(String(chunk)) === 2 || /1000/.test(String(chunk))) break;
    assert.equal(sent.join(''), 'data: {"at":0,"result":1}\n\ndata: {"at":0,"result":1000}\n\n');
  });

  it('closes its watch once when it is finished, and is then destroyed', async (test) => {
    const { stream, state } = open(test);
    await once(stream, 'readable');
    stream.finish();
    assert.equal(state.closes, 1);
    await once(stream, 'close');
    assert.equal(state.closes, 1);
  });
});
