import type { BalancedGroup, RebalancerView } from '@tonearm/runtime/internal/contract';

type Badge = readonly ['good' | 'warn' | 'info' | 'neutral', string];

const STATES: Readonly<Record<RebalancerView['state'], Badge>> = {
  balanced: ['good', 'Balanced'],
  moving: ['info', 'Rebalancing'],
  waiting: ['warn', 'Waiting'],
  paused: ['warn', 'Paused'],
  off: ['neutral', 'Off'],
};

export function judgeBalance({ view, rebalancer, replicaSets }: BalancedGroup): Badge {
  if (view === null) return ['neutral', rebalancer ? 'No response' : 'Off'];
  if (view.state !== 'balanced') return STATES[view.state];
  // The rebalancer reports its last round, which may be older than an outage.
  if (replicaSets.some(({ buckets }) => buckets === null)) return ['warn', 'Partly unknown'];
  return view.byCosts?.skews.length ? ['warn', 'Uneven'] : STATES.balanced;
}
