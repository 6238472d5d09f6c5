import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { shrunkPauseMs, whyWalIsDue } from './snapshot-schedule.ts';

const GIB = 2 ** 30;
const STEP = GIB / 64;
const leastWalBytes = GIB / 4;

/** Inserts `dataGib`, and then rewrites it four times. Returns the peak use of the volume, and snapshot bytes per WAL byte. */
function play(dataGib: number, volumeGib: number, count = 2) {
  const totalBytes = volumeGib * GIB;
  let kept: { readonly at: number; readonly bytes: number }[] = [];
  let [peak, written] = [0, 0];
  for (let at = STEP; at <= 5 * dataGib * GIB; at += STEP) {
    const snapshotBytes = Math.min(at, dataGib * GIB);
    const walFrom = kept.length < count ? 0 : kept[0]!.at;
    const ownBytes = kept.reduce((sum, { bytes }) => sum + bytes, at - walFrom);
    const cost = { snapshotBytes, walBytes: at - (kept.at(-1)?.at ?? 0), leastWalBytes };
    const volume = { totalBytes, freeBytes: totalBytes - ownBytes, ownBytes, count };
    if (whyWalIsDue(cost, () => volume) === undefined) continue;
    peak = Math.max(peak, ownBytes + snapshotBytes);
    written += snapshotBytes;
    kept = [...kept, { at, bytes: snapshotBytes }].slice(-count);
  }
  return { peakGib: peak / GIB, amplification: written / (5 * dataGib * GIB) };
}

describe('the schedule of snapshots', () => {
  for (const gib of [0.5, 4, 32]) {
    it(`writes about twice the WAL for ${gib} GiB on the advised volume, or on one of unknown size`, () => {
      for (const volumeGib of [5 * gib + 2, Infinity]) {
        const { amplification, peakGib } = play(gib, volumeGib);
        assert.ok(amplification > 1.5 && amplification < 2.2, String(amplification));
        assert.ok(peakGib < 0.8 * volumeGib, String(peakGib));
      }
    });

    it(`fits ${gib} GiB on a volume with 2 GiB beside the snapshots`, () => {
      for (const count of [1, 2, 3]) {
        const volumeGib = (count + 1) * gib + 2;
        assert.ok(play(gib, volumeGib, count).peakGib < volumeGib - 0.5);
      }
    });
  }

  it('keeps a volume below its warning if more snapshots can do that', () => {
    const { peakGib, amplification } = play(32, 128);
    assert.ok(peakGib < 0.8 * 128 && amplification < 16, `${peakGib}, ${amplification}`);
  });

  it('waits longer to rewrite much data for a little freed memory', () => {
    const pauseMs = (gib: number, freedGib: number): number =>
      shrunkPauseMs({ snapshotBytes: gib * GIB, walBytes: 0, leastWalBytes }, freedGib * GIB, 1000);
    assert.deepEqual([pauseMs(0.4, 0.01), pauseMs(8, 4), pauseMs(8, 1)], [10_000, 10_000, 100_000]);
  });
});
