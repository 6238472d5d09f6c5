import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Appointment } from '../../contract/provider-records.ts';
import {
  type ConfiguredView,
  hasLedLast,
  type MemberReport,
  type OtherMember,
  type OwnView,
  planConfigured,
} from './configured-leader.ts';

const [A, B, C] = ['a', 'b', 'c'];

function report(term: number, sequence: number, more: Partial<MemberReport> = {}): MemberReport {
  const position = { term, sequence };
  return { position, promisedTerm: term, ledLast: false, configVersion: 3, ...more };
}

function other(uuid: string, answer?: MemberReport, isEnabled = true): OtherMember {
  return { uuid, isEnabled, report: answer };
}

function own(answer: MemberReport, wasLast = answer.ledLast): OwnView {
  return { uuid: A, wasLast, ...answer };
}

function plan(view: Pick<ConfiguredView, 'own' | 'others'> & Partial<ConfiguredView>): unknown {
  return planConfigured({ wanted: A, isPatient: false, ...view });
}

describe('planConfigured', () => {
  it('lets only the configured leader begin a term, above all known terms', () => {
    const others = [other(B, report(4, 9, { promisedTerm: 6 })), other(C, report(4, 2))];
    const view = { own: own(report(4, 9)), others };
    assert.deepEqual(plan(view), { kind: 'lead', above: 6 });
    assert.deepEqual(plan({ ...view, wanted: B }), { kind: 'wait', missing: [] });
  });

  it('begins no term while an enabled member runs another failover mode', () => {
    const step = (mode: string, isEnabled = true) =>
      plan({
        own: own(report(4, 9)),
        others: [{ ...other(B, report(4, 9), isEnabled), lastMode: mode }],
      });
    assert.deepEqual(step('stateful'), { kind: 'other-mode', members: [B] });
    assert.deepEqual(step('stateful', false), { kind: 'lead', above: 4 });
    assert.deepEqual(step('disabled'), { kind: 'lead', above: 4 });
  });

  it('follows the current leader until it hands over', () => {
    const others = [other(B, report(4, 9, { leads: 4 })), other(C, report(4, 2))];
    assert.deepEqual(plan({ own: own(report(0, 0)), others }), {
      kind: 'follow',
      uuid: B,
      term: 4,
    });
  });

  it('does not take over from a disabled leader, which hands over once it has the new config', () => {
    const others = [other(B, report(4, 9, { leads: 4 }), false)];
    for (const sequence of [8, 9]) {
      const follow = plan({ own: own(report(4, sequence)), others });
      assert.deepEqual(follow, { kind: 'follow', uuid: B, term: 4 });
    }
  });

  it('does not discard its rows for a disabled leader that may lack them', () => {
    const others = [other(B, report(7, 9, { leads: 7 }), false)];
    const leads = own(report(6, 90, { leads: 6, ledLast: true }));
    assert.deepEqual(plan({ own: leads, others }), { kind: 'lead', above: 7 });
    // Now this instance has restarted and no longer leads. Following the disabled leader B would discard its rows, so
    // it refuses. It does so even if the restart may have cost it the tail of its WAL (`ledLast` is false).
    for (const ledLast of [true, false]) {
      const started = own(report(6, 90, { ledLast }), true);
      assert.deepEqual(plan({ own: started, others }), { kind: 'dispute', uuid: B });
    }
  });

  it('yields to a leader with a newer config, even if that leader is disabled in the local one', () => {
    const others = [other(B, report(7, 9, { leads: 7, configVersion: 4 }), false)];
    const leads = own(report(6, 90, { leads: 6, ledLast: true }));
    assert.deepEqual(plan({ own: leads, others }), { kind: 'follow', uuid: B, term: 7 });
  });

  it('does not begin a term if another member has a newer config', () => {
    const others = [other(B, report(6, 90, { configVersion: 4 }))];
    const view = { own: own(report(6, 90, { ledLast: true })), others };
    assert.deepEqual(plan(view), { kind: 'wait', missing: [] });
  });

  it('does not begin with an empty WAL while any member is unresponsive, even a disabled one', () => {
    const view = { own: own(report(0, 0)), others: [other(B, undefined, false)] };
    assert.deepEqual(plan(view), { kind: 'wait', missing: [B] });
    assert.deepEqual(plan({ ...view, others: [other(B, report(0, 0))] }), {
      kind: 'lead',
      above: 0,
    });
  });

  it('asks an instance with more rows to lead first', () => {
    const others = [other(B, report(4, 9, { ledLast: true })), other(C, report(4, 2))];
    assert.deepEqual(plan({ own: own(report(0, 0)), others }), { kind: 'ask', uuid: B, above: 4 });
  });

  it('waits for an enabled instance that may have led since', () => {
    const view = { own: own(report(4, 9)), others: [other(B)] };
    assert.deepEqual(plan(view), { kind: 'wait', missing: [B] });
    const disabled = [other(B, undefined, false)];
    assert.deepEqual(plan({ ...view, others: disabled }), { kind: 'lead', above: 4 });
    const patient = plan({ ...view, others: disabled, isPatient: true });
    assert.deepEqual(patient, { kind: 'wait', missing: [] });
  });

  it('leads without the others if it led last, after waiting for them', () => {
    const view = { own: own(report(4, 9, { ledLast: true })), others: [other(B)] };
    assert.deepEqual(plan({ ...view, isPatient: true }), { kind: 'wait', missing: [] });
    assert.deepEqual(plan(view), { kind: 'lead', above: 4 });
  });

  it('does not wait for a third member if it led last and a follower is ahead in its term', () => {
    const ahead = (term: number) =>
      plan({
        own: own(report(4, 9, { ledLast: true })),
        others: [other(B, report(term, 10)), other(C)],
      });
    assert.deepEqual(ahead(4), { kind: 'ask', uuid: B, above: 4 });
    assert.deepEqual(ahead(5), { kind: 'wait', missing: [C] });
  });

  it('yields to a higher term, and begins a new one if a higher term was promised', () => {
    const leads = own(report(4, 9, { leads: 4 }));
    const higher = [other(B, report(5, 9, { leads: 5 }))];
    assert.deepEqual(plan({ own: leads, others: higher }), { kind: 'follow', uuid: B, term: 5 });
    const lower = [other(B, report(3, 9, { leads: 3 }))];
    assert.deepEqual(plan({ own: leads, others: lower }), { kind: 'stay' });
    const promised = [other(B, report(3, 9, { promisedTerm: 7 }))];
    assert.deepEqual(plan({ own: leads, others: promised }), { kind: 'lead', above: 7 });
  });
});

describe('hasLedLast', () => {
  const entry = { uuid: A, incarnation: 2 };
  const last: Appointment = { v: 1, term: 4, leader: A, inSync: [entry], reason: '' };

  it('is false once another instance has led, or rows were lost', () => {
    assert.equal(hasLedLast(last, entry, 4), true);
    assert.equal(hasLedLast(last, entry, 5), false);
    assert.equal(hasLedLast({ ...last, leader: B }, entry, 4), false);
    assert.equal(hasLedLast(last, { ...entry, incarnation: 3 }, 4), false);
    assert.equal(hasLedLast(undefined, entry, 0), false);
  });
});
