import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { silentLogger } from '../foundation/logger.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { ClusterTime } from './cluster-time.ts';

const YEAR_MS = 365 * 86_400_000;

/** Starts one instance for each letter, which names its machine. */
async function start(test: TestContext, machines: string, errors: number[] = []) {
  const clock = new SimulatedClock();
  const silent = new Set<number>();
  const entries = machines.split('').map((_, at) => {
    const payload: Record<string, string> = { uuid: String(at) };
    return { uri: String(at), status: 'alive' as const, incarnation: 1, payload };
  });
  const wallOf = (at: number): number => clock.wallMs() + (errors[at] ?? 0);
  const listeners: ((wallMs: number) => void)[] = [];
  const boot = (at: number): ClusterTime => {
    const time = new ClusterTime({
      logger: silentLogger,
      bootId: machines.charAt(at),
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => wallOf(at),
        sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
      },
      gossip: {
        entries: () => entries,
        setPayload: (key, value) =>
          void Object.assign(entries[at]?.payload ?? {}, { [key]: value }),
        onClock: (listener) => void listeners.push(listener),
        readClock: async (uri) =>
          silent.has(Number(uri)) ? undefined : wallOf(Number(uri)) - clock.monotonicMs(),
      },
    });
    time.configure(entries.map(({ uri }) => uri).filter((uri) => uri !== String(at)));
    void time.run(() => undefined, test.signal);
    return time;
  };
  const times = entries.map((_, at) => boot(at));
  const state = (): string[] =>
    times.map((time) => {
      const isRight = Math.abs(time.clock.wallMs() - clock.wallMs()) <= 5000;
      return `${isRight ? 'right' : 'wrong'} ${time.isTrusted ? 'runs' : 'paused'}`;
    });
  const after = async (ms: number): Promise<string[]> => {
    for (const listener of listeners) for (const at of entries.keys()) listener(wallOf(at));
    await clock.advance(ms);
    return state();
  };
  await after(3000);
  const issue = (at: number): string => times[at]?.issues()[0]?.message ?? '';
  return { times, errors, silent, boot, state, after, issue };
}

describe('the time of a cluster', () => {
  for (const machines of ['abc', 'aaa']) {
    it(`ignores one clock that jumps, on the machines ${machines}`, async (test) => {
      const { errors, state, after, issue } = await start(test, machines);
      errors[0] = YEAR_MS;
      assert.equal(state()[0], 'right paused');
      assert.deepEqual(await after(90_000), ['right paused', 'right runs', 'right runs']);
      assert.match(issue(0), /365 days ahead of .* are paused/);
      errors[0] = 0;
      assert.equal((await after(0))[0], 'right runs');
      assert.equal(issue(0), '');
    });

    it(`follows clocks that jump together at once, on the machines ${machines}`, async (test) => {
      const { errors, after } = await start(test, machines);
      errors.push(YEAR_MS, YEAR_MS, YEAR_MS);
      assert.deepEqual(await after(0), Array(3).fill('wrong runs'));
    });
  }

  it('gives the instances of one machine one vote, and none without another machine', async (test) => {
    const { errors, silent, after } = await start(test, 'aab');
    errors.push(YEAR_MS, YEAR_MS);
    silent.add(2);
    assert.deepEqual(await after(5000), Array(3).fill('right paused'));
    silent.clear();
    assert.deepEqual(await after(90_000), Array(3).fill('right paused'));
  });

  it('outvotes a clock that is wrong from the start', async (test) => {
    const { state } = await start(test, 'abc', [-YEAR_MS]);
    assert.deepEqual(state(), ['right paused', 'right runs', 'right runs']);
  });

  it('outvotes a clock that drifts', async (test) => {
    const { errors, state, after } = await start(test, 'abc');
    for (errors[0] = 0; errors[0] < 20_000; errors[0] += 2000) await after(2000);
    assert.deepEqual(state(), ['right paused', 'right runs', 'right runs']);
  });

  it('takes the time of its only peer after a restart with a wrong clock', async (test) => {
    const { times, errors, boot, after } = await start(test, 'ab');
    errors[0] = -YEAR_MS;
    times[0] = boot(0);
    assert.deepEqual(await after(3000), ['right paused', 'right paused']);
  });

  it('knows no time if two instances differ from the start', async (test) => {
    const { times, issue } = await start(test, 'ab', [0, YEAR_MS]);
    assert.ok(times.every(({ isKnown }) => !isKnown));
    assert.match(issue(0), /none has a majority/);
  });

  it('resumes without peers after the delay that it announces', async (test) => {
    const { errors, after, issue } = await start(test, 'a');
    errors[0] = YEAR_MS;
    assert.deepEqual(await after(59_000), ['right paused']);
    assert.match(issue(0), /resume 60 s after the jump/);
    assert.deepEqual(await after(2000), ['wrong runs']);
  });

  it('waits for silent peers after a start, but not for ever', async (test) => {
    const { times, silent, boot, after, issue } = await start(test, 'ab');
    silent.add(1);
    times[0] = boot(0);
    assert.equal((await after(29_000))[0], 'right paused');
    assert.match(issue(0), /or for 30 s/);
    assert.equal((await after(2000))[0], 'right runs');
  });
});
