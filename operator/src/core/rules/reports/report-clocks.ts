/** Reports a difference between the clocks of the operator and the API server. Instances report their own as issues. */
import { describeSkew } from '@tonearm/runtime/internal';
import type { ClusterSnapshot } from '../../snapshot.ts';
import type { Verdict } from '../../verdict.ts';

export function reportClocks({ operator: { clockSkewMs } }: ClusterSnapshot): readonly Verdict[] {
  if (clockSkewMs === undefined) return [];
  const message = `The operator's clock is ${describeSkew(clockSkewMs)} the API server's: synchronize the nodes' clocks with NTP.`;
  return [{ kind: 'complain', reason: 'ClockSkew', message }];
}
