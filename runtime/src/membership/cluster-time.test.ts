import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { TimedTask } from '../foundation/clock-trust.ts';
import { silentLogger } from '../foundation/logger.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { ClusterTime } from './cluster-time.ts';

const YEAR_MS = 365 * 86_400_000;

/** Starts one instance for each letter, which names its machine. */
async function start(
  test: TestContext,
  machines: string,
  errors: number[] = [],
  late: number[] = [],
) {
  const clock = new SimulatedClock();
  const silent = new Set(late);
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
  return { clock, times, errors, silent, boot, state, after, issue };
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

  /** Returns by how many seconds each instance's time for a task is ahead of the true time. */
  const errorsOf = ({ times, clock }: Awaited<ReturnType<typeof start>>, task: TimedTask) =>
    times.map((time) => {
      const ms = time.timeFor(task);
      return ms === undefined ? 'waits' : Math.round((ms - clock.wallMs()) / 1000);
    });

  it('lets every task go by the earliest time in such a tie, also when the peer is gone', async (test) => {
    const cluster = await start(test, 'ab', [0, 6000]);
    for (const silent of [[], [0, 1]]) {
      for (const at of silent) cluster.silent.add(at);
      await cluster.after(20_000);
      for (const task of ['expiry', 'timers', 'retention', 'receipts', 'archive'] as const)
        assert.deepEqual(errorsOf(cluster, task), [0, 0]);
    }
    await cluster.after(60_000);
    assert.deepEqual(cluster.times[0]?.tie, { lagMs: 0, leadMs: 6000 });
  });

  for (const errors of [
    [0, YEAR_MS, 2 * YEAR_MS],
    [0, 0, YEAR_MS, YEAR_MS],
  ]) {
    it(`keeps a tie of ${errors.length} clocks while the peer with the earliest one restarts`, async (test) => {
      const cluster = await start(test, 'abcd'.slice(0, errors.length), [...errors]);
      cluster.silent.add(0);
      await cluster.after(20_000);
      assert.deepEqual(errorsOf(cluster, 'expiry'), Array(errors.length).fill(0));
      cluster.errors.fill(0);
      await cluster.after(3000);
      assert.ok(cluster.times.every(({ tie }) => tie === undefined));
    });
  }

  for (const late of [[0], [0, 1]]) {
    it(`lets no clock win a tie because ${late.length} of its rivals start late`, async (test) => {
      const cluster = await start(test, 'abcd', [0, 0, YEAR_MS, YEAR_MS], late);
      const expected = late.length === 1 ? 0 : 'waits';
      assert.deepEqual(errorsOf(cluster, 'expiry').slice(2), [expected, expected]);
      cluster.silent.clear();
      await cluster.after(3000);
      assert.deepEqual(errorsOf(cluster, 'expiry'), [0, 0, 0, 0]);
    });
  }

  for (const errorMs of [YEAR_MS, -YEAR_MS]) {
    it(`goes by no tie between clocks that are off by ${errorMs} ms while the right ones start late`, async (test) => {
      const cluster = await start(test, 'abcde', [0, 0, errorMs, errorMs, 2 * errorMs], [0, 1]);
      for (const task of ['expiry', 'archive'] as const)
        assert.deepEqual(errorsOf(cluster, task).slice(2), Array(3).fill('waits'));
      await cluster.after(30_000);
      assert.ok(!errorsOf(cluster, 'archive').includes('waits'));
    });
  }

  it('believes the machines that have started if the others stay down', async (test) => {
    const { after } = await start(test, 'abcd', [], [0, 1]);
    assert.deepEqual((await after(30_000)).slice(2), ['right runs', 'right runs']);
  });

  it('deletes by the time of a clock that has jumped back, but keeps its own time', async (test) => {
    const cluster = await start(test, 'ab');
    cluster.errors[1] = -60_000;
    await cluster.after(0);
    await cluster.after(30_000);
    assert.deepEqual(errorsOf(cluster, 'expiry'), [-60, -60]);
    assert.deepEqual(errorsOf(cluster, 'timers'), ['waits', 'waits']);
    assert.deepEqual(errorsOf(cluster, 'receipts'), [0, 0]);
    assert.match(cluster.issue(0), /Timers are paused .* Expiry and backup retention .* 60 s late/);
  });

  for (const [machines, stepMs] of [
    ['ab', 1000],
    ['ab', -1000],
    ['aab', -1000],
  ] as const) {
    it(`agrees on the earlier of two clocks that drift apart, on ${machines} by ${stepMs}`, async (test) => {
      const cluster = await start(test, machines);
      for (let steps = 1; steps <= 40; steps++) {
        cluster.errors[machines.length - 1] = steps * stepMs;
        await cluster.after(1000);
      }
      await cluster.after(3000);
      for (const task of ['receipts', 'timers'] as const)
        for (const error of errorsOf(cluster, task))
          assert.ok(Math.abs(Number(error) - Math.min(0, 0.04 * stepMs)) <= 1, `${task} ${error}`);
    });
  }

  it('leaves a time that one instance knows to be past, but still deletes by it', async (test) => {
    const cluster = await start(test, 'abc', [-3_600_000, 0, 3_600_000]);
    cluster.times[0]?.notBefore(cluster.clock.wallMs() + YEAR_MS);
    assert.deepEqual(errorsOf(cluster, 'archive'), [-3600, -3600, -3600]);
    cluster.times[0]?.notBefore(cluster.clock.wallMs() - 60_000);
    await cluster.after(3000);
    cluster.times[2] = cluster.boot(2);
    await cluster.after(30_000);
    assert.deepEqual(errorsOf(cluster, 'archive'), [0, 0, 0]);
    assert.deepEqual(errorsOf(cluster, 'expiry'), [-3600, -3600, -3600]);
  });

  it('keeps receipts for a minute, and keys for their lifetime, when a tie ends with a step ahead', async (test) => {
    const cluster = await start(test, 'ab', [-3_600_000, 0]);
    cluster.errors[0] = 0;
    assert.deepEqual(await cluster.after(3000), ['right runs', 'right runs']);
    assert.deepEqual(errorsOf(cluster, 'receipts'), [-3600, -3600]);
    assert.ok(cluster.times.every((time) => time.keepsReceiptsLonger && time.tie === undefined));
    await cluster.after(60_000);
    assert.deepEqual(errorsOf(cluster, 'receipts'), [0, 0]);
    assert.ok(cluster.times.every((time) => !time.keepsReceiptsLonger));
    const lagOfKeys = (): number =>
      cluster.clock.wallMs() - (cluster.times[0]?.timeFor('receipts', 120_000) ?? Number.NaN);
    assert.equal(lagOfKeys(), 3_600_000);
    await cluster.after(60_000);
    assert.equal(lagOfKeys(), 0);
  });

  it('also keeps them when the time steps ahead without a tie', async (test) => {
    const cluster = await start(test, 'abc', [-3_600_000, -3_600_000, -3_600_000]);
    cluster.errors.fill(0);
    await cluster.after(3000);
    assert.deepEqual(errorsOf(cluster, 'receipts'), [-3600, -3600, -3600]);
    await cluster.after(60_000);
    assert.deepEqual(errorsOf(cluster, 'receipts'), [0, 0, 0]);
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
    assert.match(
      issue(0),
      /backups, WAL archiving and the deletion of receipts are paused .* or for 30 s/,
    );
    assert.equal((await after(2000))[0], 'right runs');
  });
});
