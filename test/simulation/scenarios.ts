import { backupScenario } from './backup/backup-scenario.ts';
import { bucketsScenario } from './buckets/buckets-scenario.ts';
import { clusterFocuses, raftFocuses } from './cluster/cluster-focuses.ts';
import { clusterScenario } from './cluster/cluster-scenario.ts';
import { modesScenario } from './cluster/modes-scenario.ts';
import { configScenario } from './config/config-scenario.ts';
import { eventualScenario } from './eventual/eventual-scenario.ts';
import { mergeScenario } from './eventual/merge-scenario.ts';
import { membershipScenario } from './membership/membership-scenario.ts';
import { noiseScenario } from './product/noise/noise-scenario.ts';
import { editsScenario, productScenario } from './product/product-scenario.ts';
import { replicationScenario } from './replication/replication.ts';
import type { Scenario } from './scenario.ts';

/** All scenarios. Both `npm run simulate` and `npm run soak` use this list. */
export const scenarios: readonly Scenario[] = [
  configScenario(),
  membershipScenario(),
  replicationScenario(),
  replicationScenario({ acks: true }),
  replicationScenario({ engine: 'disk' }),
  clusterScenario(),
  bucketsScenario(),
  bucketsScenario(undefined, true),
  backupScenario(),
  backupScenario(undefined, true),
  eventualScenario(),
  mergeScenario(),
  eventualScenario(undefined, 'disabled'),
  modesScenario(),
  productScenario(),
  editsScenario,
  noiseScenario,
  ...[...clusterFocuses, ...raftFocuses].map((focus) => clusterScenario({ focus })),
];

export function scenarioNamed(wanted: string): Scenario {
  const found = scenarios.find(({ name }) => name === wanted);
  if (found === undefined) throw new Error(`There is no scenario "${wanted}".`);
  return found;
}
