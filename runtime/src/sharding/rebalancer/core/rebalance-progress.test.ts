import assert from 'node:assert/strict';
import { it } from 'node:test';
import { noteProgress, secondsLeft, startProgress } from './rebalance-progress.ts';

it('the rows of a long copy count as progress, unless the transfers are failing', () => {
  const changedMs = (bytes: number, error: string | null): number => {
    const reports = [100, bytes].map((total) => {
      const moves = [{ to: 'b', moved: 0, left: 1, bytes: total, error }];
      return [{ uuid: 'a', name: 'a', weight: 1, isLocked: false, buckets: { counts: {}, moves } }];
    });
    return reports.reduce(
      (progress, sets, index) => noteProgress(progress, 1000 * (index + 1), 1, sets),
      startProgress(0),
    ).changedMs;
  };
  assert.equal(changedMs(200, null), 2000);
  assert.equal(changedMs(100, null), 1000);
  assert.equal(changedMs(200, 'Duplicate key'), 1000);
});

it("between decisions, progress follows the sources' counters, but never ends by them", () => {
  const report = (moved: number) => {
    const moves = [{ to: 'b', moved, left: 1, bytes: 0, error: null }];
    return [{ uuid: 'a', name: 'a', weight: 1, isLocked: false, buckets: { counts: {}, moves } }];
  };
  const begun = noteProgress(startProgress(0), 0, 1000, report(70));
  const halfway = noteProgress(begun, 4000, undefined, report(570));
  assert.deepEqual([halfway.moved, halfway.left, secondsLeft(halfway)], [500, 500, 4]);
  assert.equal(noteProgress(halfway, 8000, undefined, report(1070)).left, 1);
});
