import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { chooseRebalancer, type RebalancerCandidate } from './choose-rebalancer.ts';

const set = (uuid: string, isLed = true, flag?: boolean): RebalancerCandidate => ({
  uuid,
  isLed,
  flag,
});

describe('chooseRebalancer', () => {
  for (const [name, candidates, mode, want] of [
    ['takes the first by UUID', [set('b'), set('a')], undefined, 'a'],
    ['passes over one without a leader', [set('a', false), set('b')], 'auto', 'b'],
    ['passes over one that is excluded', [set('a', true, false), set('b')], 'auto', 'b'],
    ['prefers the flagged one', [set('a'), set('b', true, true)], 'auto', 'b'],
    ['takes nobody else while that is not led', [set('a'), set('b', false, true)], 'auto', 'b'],
    ['in mode manual takes nobody without the flag', [set('a')], 'manual', undefined],
    ['takes nobody when there is none', [], undefined, undefined],
  ] as const) {
    it(name, () => assert.equal(chooseRebalancer(candidates, mode), want));
  }
});
