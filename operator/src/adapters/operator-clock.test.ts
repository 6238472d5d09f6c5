import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { TransportResponse } from './kube-transport.ts';
import { OperatorClock } from './operator-clock.ts';

const NOW_MS = 1_700_000_000_000;
const HOUR_MS = 3_600_000;

async function start(own: number) {
  const errors = { own, server: 0 };
  const header = (_name: string) => new Date(NOW_MS + errors.server).toUTCString();
  const time = new OperatorClock(
    { monotonicMs: () => 0, wallMs: () => NOW_MS + errors.own, sleep: async () => undefined },
    { send: async () => ({ header, text: async () => '' }) as TransportResponse },
  );
  const compare = async () => {
    await time.send({ method: 'GET', path: '/', idleTimeoutMs: 1 });
    return [time.clock.wallMs() - NOW_MS, time.skewMs()];
  };
  await compare();
  return { time, errors, compare };
}

describe("the operator's clock", () => {
  it('ignores a jump of either clock, and reports it', async () => {
    const { errors, compare } = await start(0);
    errors.own = HOUR_MS;
    assert.deepEqual(await compare(), [0, HOUR_MS]);
    errors.own = 0;
    assert.deepEqual(await compare(), [0, undefined]);
    errors.server = HOUR_MS;
    assert.deepEqual(await compare(), [0, -HOUR_MS]);
  });

  it("takes the API server's time if they differ from the start", async () => {
    assert.deepEqual(await (await start(HOUR_MS)).compare(), [0, HOUR_MS]);
  });

  it('asks the API server after a jump, and follows if that has jumped too', async () => {
    const { time, errors } = await start(0);
    Object.assign(errors, { own: HOUR_MS, server: HOUR_MS });
    assert.equal(time.clock.wallMs(), NOW_MS);
    await setImmediate();
    assert.equal(time.clock.wallMs(), NOW_MS + HOUR_MS);
  });
});
