import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { MemberReport, OtherMember } from '../configured-leader.ts';
import { planFirstLeader } from './first-leader.ts';

function member(uuid: string, sequence: number, more: Partial<MemberReport> = {}): OtherMember {
  const report = { promisedTerm: 4, ledLast: false, configVersion: 2, mode: 'eventual', ...more };
  return {
    uuid,
    isEnabled: true,
    lastMode: report.mode,
    report: { position: { term: 4, sequence }, ...report },
  };
}

/** Plans as the second of three candidates, with ten rows. */
function plan(...others: OtherMember[]) {
  const own = { uuid: 'b', position: { term: 4, sequence: 10 } };
  return planFirstLeader({ own, others, candidates: ['a', 'b', 'c'] });
}

describe('the first leader after a change to mode eventual', () => {
  it('has the longest WAL, and the highest priority among equals', () => {
    const promised = member('c', 10, { promisedTerm: 7 });
    assert.deepEqual(plan(member('a', 9), promised), { kind: 'lead', above: 7 });
    assert.deepEqual(plan(member('a', 10), member('c', 9)), { kind: 'wait' });
    assert.deepEqual(plan(member('a', 9), member('c', 11)), { kind: 'wait' });
  });

  it('is not the leader of the old mode, and waits for that mode to end', () => {
    const old = member('a', 9, { mode: 'raft', leads: 4 });
    assert.deepEqual(plan(old, member('c', 9)), { kind: 'other-mode', members: ['a'] });
  });

  it('waits for a member that does not respond, unless it is disabled', () => {
    const silent = { uuid: 'a', isEnabled: true, report: undefined };
    assert.deepEqual(plan(silent), { kind: 'wait' });
    assert.deepEqual(plan({ ...silent, isEnabled: false }), { kind: 'lead', above: 0 });
  });

  it('is followed once it leads', () => {
    const step = plan(member('a', 9), member('c', 12, { leads: 5 }));
    assert.deepEqual(step, { kind: 'follow', uuid: 'c', term: 5 });
  });
});
