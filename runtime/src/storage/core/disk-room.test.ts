import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { shareOf } from '../../contract/capacity/capacity.ts';
import { diskUsage, isDiskFull, nextCheckMs, wantedReserveBytes } from './disk-room.ts';

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
const volume = (freeBytes: number, totalBytes = 10 * GIB) => ({ freeBytes, totalBytes });

describe('the room on a disk', () => {
  const isFull = (freeMib: number, isLeader: boolean, wasFull = false): boolean =>
    isDiskFull(volume(freeMib * MIB), { isLeader, wasFull });

  it('runs out for a leader before it does for its followers', () => {
    assert.deepEqual([isFull(32, true), isFull(31, true)], [false, true]);
    assert.deepEqual([isFull(16, false), isFull(15, false)], [false, true]);
  });

  it('returns only with a margin', () => {
    assert.deepEqual([isFull(47, true, true), isFull(48, true, true)], [true, false]);
  });

  it('is not taken for the reserve file if that would fill the disk', () => {
    const reserves = [55 * MIB, 56 * MIB, 80 * GIB].map((free) =>
      wantedReserveBytes(volume(free, 100 * GIB)),
    );
    assert.deepEqual(reserves, [0, 8 * MIB, MIB / 4]);
  });

  it('is measured more often as it shrinks', () => {
    const delays = [5 * GIB, 132 * MIB, 32 * MIB].map((free) => nextCheckMs(volume(free), false));
    assert.deepEqual(delays, [1000, 100, 1]);
  });

  it('is unlimited if it is unknown', () => {
    const unknown = volume(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
    assert.equal(isDiskFull(unknown, { isLeader: true, wasFull: true }), false);
  });

  it('is low on a volume that the instance has filled, and not on a large disk of other files', () => {
    const share = (freeGib: number, totalGib: number, ownGib: number): number =>
      shareOf(diskUsage(volume(freeGib * GIB, totalGib * GIB), ownGib * GIB));
    assert.equal(share(1, 10, 0), 0.9);
    assert.equal(share(50, 500, 450), 0.9);
    assert.equal(share(50, 500, 0.1), 0);
    assert.equal(share(1, 500, 0.1), 0.9);
  });
});
