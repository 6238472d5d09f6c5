import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Head, keys, type Manifest } from './layout.ts';
import { Marks } from './marks.ts';
import { planRetention } from './retention.ts';
import { followTie } from './tied-times.ts';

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

describe('after a tie between clocks', () => {
  const head: Head = { position: { term: 1, sequence: 1 }, last: null, untilMs: START_MS };

  /** Uploads once a second with these leads of the other clock, and once more when the tie is over. */
  function errorAfter(leadsMs: readonly number[], pauseMs: number, stepMs?: number): unknown {
    const tied = leadsMs.reduce((last: Head, leadMs) => {
      const nowMs = last.untilMs + 1000;
      return { ...last, ...followTie(last, { nowMs, leadMs, stepMs: 0 }), untilMs: nowMs };
    }, head);
    const nowMs = tied.untilMs + pauseMs;
    const { tie, misdated = [] } = followTie(tied, { nowMs, leadMs: 0, stepMs });
    assert.equal(tie, undefined);
    for (const { fromMs, toMs } of misdated)
      assert.deepEqual([fromMs, toMs], [START_MS + 1, nowMs - 1]);
    return misdated[0]?.earlyMs;
  }

  it('its period is misdated unless the earlier clock has proven right', () => {
    assert.equal(errorAfter([HOUR_MS], 1000, 0), undefined);
    assert.equal(errorAfter([HOUR_MS], HOUR_MS, HOUR_MS), HOUR_MS);
    assert.equal(errorAfter([6000, 20_000], 1000, 0), undefined);
    assert.equal(errorAfter([20_000, 6000], 1000, 0), 20_000);
  });

  it('a new leader can prove that only if the later time has not come', () => {
    assert.equal(errorAfter([HOUR_MS], 60_000), undefined);
    assert.equal(errorAfter([HOUR_MS], HOUR_MS), HOUR_MS);
  });

  it('a new leader cannot prove that from a time that stood still', () => {
    const tie = { sinceMs: START_MS + 1, leadMs: 8000, leadMsMax: 8000 };
    const dating = { nowMs: START_MS + 3000, leadMs: 0, stepMs: undefined };
    assert.equal(followTie({ ...head, tie }, dating).misdated?.[0]?.earlyMs, 8000);
  });

  it('retention keeps its backups for as long as either clock asks', () => {
    const deleted = (leadMs: number): readonly string[] => {
      const manifests = [0, 100, 101, 102].map((hours) => {
        const tied = hours > 0 && { leadMs };
        const finishedMs = START_MS - hours * HOUR_MS;
        return { id: String(hours), clusterUuid: 'c', finishedMs, ...tied } as Manifest;
      });
      const facts = { unusable: [], unreadable: [], manifests, nowMs: START_MS };
      return planRetention({ days: 1 }, facts).manifests;
    };
    assert.deepEqual(deleted(96 * HOUR_MS), []);
    assert.deepEqual(
      deleted(1000 * HOUR_MS),
      ['101', '102'].map((id) => keys.manifest('c', id)),
    );
  });
});
