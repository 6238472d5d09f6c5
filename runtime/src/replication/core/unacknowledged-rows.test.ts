import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type LossFacts, wasNeverAcknowledged } from './unacknowledged-rows.ts';

const [OLD, NEXT] = [
  { uuid: 'old', incarnation: 1 },
  { uuid: 'next', incarnation: 1 },
];
const SUCCESSOR = { term: 6, leader: NEXT.uuid, intactSince: 2 };
const FAILOVER: LossFacts = {
  first: { term: 5, sequence: 100 },
  relaxedTerm: 4,
  led: { term: 5, inSync: [OLD, NEXT] },
  acknowledged: 0,
  successor: SUCCESSOR,
  hasLocalRows: false,
};

describe('the rows that a member gives up', () => {
  const proven: Record<string, Partial<LossFacts>> = {
    'an ordinary failover': {},
    'a failover from a term that began with a loss': {
      successor: { ...SUCCESSOR, intactSince: 5 },
    },
    'several failovers': { successor: { ...SUCCESSOR, term: 9 } },
    'a partition that the leader has outlived': { acknowledged: 99 },
    'a power cut that left a follower ahead of its leader': {
      led: undefined,
      successor: { ...SUCCESSOR, leader: OLD.uuid },
    },
    'a failover that left a former leader ahead, as a follower': {
      led: { term: 3, inSync: [OLD] },
    },
  };
  for (const [what, facts] of Object.entries(proven)) {
    it(`were never acknowledged after ${what}`, () => {
      assert.equal(wasNeverAcknowledged({ ...FAILOVER, ...facts }), true);
    });
  }

  const doubtful: Record<string, Partial<LossFacts>> = {
    'a request of their term had ack: local': { relaxedTerm: 5 },
    'a request of a later term had it, which hides the earlier ones': { relaxedTerm: 6 },
    'they change a local space': { hasLocalRows: true },
    'the leader has not been heard': { successor: undefined },
    'the new leader was not intact and in sync': { successor: { term: 6, leader: NEXT.uuid } },
    'an earlier successor was not': { successor: { ...SUCCESSOR, term: 7, intactSince: 6 } },
    'the term was given out twice': { successor: { ...SUCCESSOR, term: 5 } },
    'this instance knows that one was acknowledged': { acknowledged: 100 },
    'this instance had evicted the new leader': { led: { term: 5, inSync: [OLD] } },
  };
  for (const [what, facts] of Object.entries(doubtful)) {
    it(`stay in doubt if ${what}`, () => {
      assert.equal(wasNeverAcknowledged({ ...FAILOVER, ...facts }), false);
    });
  }
});
