import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../runtime/src/foundation/clock.ts';
import { ownedScope } from '../../../runtime/src/foundation/guards/stray-errors.ts';
import { inVirtualTime } from './virtual-time.ts';

it('fires timers in order, except the cancelled ones', () =>
  inVirtualTime(1, async (time) => {
    const fired: number[] = [];
    const timers = Array.from({ length: 2000 }, (_, id) => {
      const delayMs = 1 + time.random('delays').integer(100);
      return { id, delayMs, timer: time.root.after(delayMs, () => fired.push(id)) };
    });
    for (const { id, timer } of timers) if (id % 3 === 0) timer.cancel();
    await systemClock.sleep(86_400_000);
    const kept = timers.filter(({ id }) => id % 3 !== 0).sort((a, b) => a.delayMs - b.delayMs);
    assert.deepEqual(
      fired,
      kept.map(({ id }) => id),
    );
    assert.equal(time.root.timers, 0);
  }));

it('gives the same times and random values for a seed, and restores the globals', async () => {
  const before = [setTimeout, Date, Math.random, sleep];
  const play = (seed: number) =>
    inVirtualTime(seed, async () => {
      await sleep(Math.random() * 1000);
      return [new Date(), performance.now(), randomUUID(), randomBytes(8)];
    });
  assert.deepEqual(await play(1), await play(1));
  assert.notDeepEqual(await play(1), await play(2));
  assert.deepEqual([setTimeout, Date, Math.random, sleep], before);
});

it('holds the global timers of a paused process, and drops those of a killed one', () =>
  inVirtualTime(1, async (time) => {
    const seen: number[] = [];
    const other = time.spawn({ name: 'other', wallMs: () => Math.trunc(time.nowMs) });
    other.run(() => setInterval(() => seen.push(Date.now()), 100));
    await sleep(150);
    other.pause();
    await sleep(1000);
    other.resume();
    await sleep(150);
    other.kill();
    await sleep(1000);
    assert.deepEqual(seen, [100, 1150, 1250]);
  }));

it('gives an uncaught error to its process', () =>
  inVirtualTime(1, async (time) => {
    const errors: string[] = [];
    const other = time.spawn({ name: 'other', onCrash: (error) => errors.push(String(error)) });
    other.after(1, () => assert.fail(new Error('thrown')));
    other.after(2, () => void Promise.reject(new Error('rejected')));
    await sleep(3);
    assert.deepEqual(errors, ['Error: thrown', 'Error: rejected']);
  }));

it("gives a mutation its machine's wall clock", () =>
  inVirtualTime(1, async (time) => {
    const inMutation = ownedScope(() => undefined);
    const other = time.spawn({ name: 'other', wallMs: () => 7 });
    const seen = new Promise((resolve) => other.after(1, () => resolve(inMutation(Date.now))));
    assert.equal(await seen, 7);
  }));

it('stands still while a real file is read or imported', () =>
  inVirtualTime(1, async (time) => {
    setInterval(() => undefined, 1);
    await readFile(import.meta.filename);
    await import('../shrink.ts');
    assert.equal(time.nowMs, 0);
  }));
