import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LineLoad } from './line-load.ts';

const STEP = { leftMs: 9000, stayMs: 900 };

/** Returns a line at the time 0, whose `pay` has taken these turns, and in which `count` of them wait. */
function lineOf(count: number, turns = [100, 100, 100]): LineLoad {
  const load = new LineLoad();
  let nowMs = -turns.reduce((sum, one) => sum + one, 0);
  load.served('pay', true, nowMs);
  for (const turnMs of turns) load.served('pay', true, (nowMs += turnMs));
  for (let at = 0; at < count; at++) load.count('pay', 1);
  return load;
}

describe('the line of a bucket', () => {
  it('admits everybody until it knows its pace', () => {
    assert.deepEqual(lineOf(1000, [100]).admit(STEP, 0), { kind: 'wait' });
  });

  it('does not take one stall for its pace', () => {
    assert.equal(lineOf(0, [4, 5000, 6]).turnMs, 5);
  });

  it('counts only the functions that take the bucket', () => {
    const load = lineOf(0);
    load.served('plain', false, 100);
    for (let at = 0; at < 1000; at++) load.count('plain', 1);
    assert.deepEqual(load.admit({ leftMs: 250 }, 100), { kind: 'wait' });
  });

  it('rejects a call that cannot end in time, and no other because of it', () => {
    const load = lineOf(19);
    assert.deepEqual(load.admit({ leftMs: 2000 }, 0), { kind: 'reject', waitMs: 2000 });
    assert.deepEqual(load.admit({ leftMs: 2100 }, 0), { kind: 'wait' });
  });

  it('books steps one turn apart, up to their deadline', () => {
    const load = lineOf(9);
    const admissions = Array.from({ length: 81 }, () => load.admit(STEP, 0));
    assert.deepEqual(admissions.pop(), { kind: 'reject', waitMs: 9000 });
    for (const [at, admission] of admissions.entries())
      assert.deepEqual(admission, { kind: 'return', afterMs: 800 + 100 * at });
  });

  it('admits only short waits and booked calls while the overload lasts', () => {
    const load = lineOf(4);
    const kinds = new Set<string>();
    for (let at = 0; at < 100; at++) kinds.add(load.admit({ ...STEP, stayMs: 0 }, 0).kind);
    assert.deepEqual([...kinds], ['return', 'reject']);
    for (let nowMs = 500; nowMs <= 7000; nowMs += 500)
      assert.equal(load.admit(STEP, nowMs).kind, 'reject');
    assert.equal(load.admit({ ...STEP, isBooked: true }, 7000).kind, 'wait');
    assert.equal(load.admit(STEP, 8000).kind, 'return');
  });
});
