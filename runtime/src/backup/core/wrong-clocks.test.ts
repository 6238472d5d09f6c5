import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { keys, type Manifest } from './layout.ts';
import { Marks } from './marks.ts';
import { planRetention } from './retention.ts';

const HOUR_MS = 3_600_000;
const START_MS = 1_700_000_000_000;

/** Writes a row every 40 s with these errors of the clock, and returns the seconds at which the rows are dated. */
function datesAfter(errorsMs: readonly number[]): number[] {
  const marks = new Marks();
  for (const [at, errorMs] of errorsMs.entries()) {
    const nowMs = START_MS + 40_000 * at + errorMs;
    marks.followClock(nowMs, 40_000 * at);
    marks.note(nowMs, { end: { term: 1, sequence: at + 1 }, has: () => true }, true);
  }
  return marks.between(0, errorsMs.length).map(([atMs]) => (atMs - START_MS) / 1000);
}

describe('after all clocks were wrong', () => {
  it('rows get their true times once a jump ahead is undone', () => {
    assert.deepEqual(datesAfter([0, HOUR_MS, 0, 0]), [0, 40, 80, 120]);
  });

  it('a jump back moves rows into the past only if it lasts', () => {
    assert.deepEqual(datesAfter([0, -HOUR_MS, 0]), [0, 0, 80]);
    assert.deepEqual(datesAfter([HOUR_MS, 0, 0, 0]), [0, 0, 0, 120]);
  });

  it('retention does not count a backup from the future as the newest', () => {
    const manifests = Object.entries({ old: -HOUR_MS, fresh: 0, future: HOUR_MS }).map(
      ([id, ms]) => ({ id, clusterUuid: 'c', finishedMs: START_MS + ms }) as Manifest,
    );
    const empty = { unusable: [], unreadable: [] };
    const plan = planRetention({ count: 1 }, { ...empty, manifests, nowMs: START_MS });
    assert.deepEqual(plan.manifests, [keys.manifest('c', 'old')]);
  });
});
