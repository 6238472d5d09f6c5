import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { BalancedGroup } from '@tonearm/runtime/internal/contract';
import { judgeBalance } from './balance-state.ts';

it('is green only while every storage responds', () => {
  const judged = (state: string, buckets: number | null): string =>
    judgeBalance({
      view: { state },
      replicaSets: [{ buckets: 50 }, { buckets }],
    } as BalancedGroup).join();
  assert.equal(judged('balanced', 50), 'good,Balanced');
  assert.equal(judged('balanced', null), 'warn,Partly unknown');
  assert.equal(judged('paused', null), 'warn,Paused');
});
