/** Acts as the person who settles the intents and decisions that a loss of writes has orphaned. */
import assert from 'node:assert/strict';
import type { IntentList } from '../../../../runtime/src/contract/admin/intents.ts';
import { messageOf } from '../../../lifecycle/patience.ts';
import { setsOf } from '../checks/truth.ts';
import type { Run } from '../run.ts';

const ROUTE = '/admin/_tonearm/intents';

export function hasOrphans(run: Run): boolean {
  return setsOf(run).some(({ isStorage, leader }) => {
    const steps = isStorage ? leader?.container.instance?.functions.steps : undefined;
    if (steps === undefined) return false;
    return (
      steps.deliveries.orphaned().length > 0 ||
      steps.intents.unsettled().some(({ kind }) => kind === 'orphaned')
    );
  });
}

/** In mode `disabled`, a new leader cannot know whether it lacks writes. If it lacks none, discarding is right. */
export async function settleOrphans(run: Run): Promise<void> {
  const { lifecycle, time } = run;
  if (!hasOrphans(run)) return;
  const isDisabled = (lifecycle.shape.failover as { mode: string }).mode === 'disabled';
  assert.ok(
    lifecycle.workload.mayLoseWrites ||
      isDisabled ||
      lifecycle.shape.edited?.['mode'] !== undefined,
    'An intent or a decision waits for a person, but no write can have been lost.',
  );
  try {
    const { intents, decisions } = (await lifecycle.cluster.admin('GET', ROUTE)) as IntentList;
    for (const [action, listed] of [
      ['discard', intents],
      ['forget', decisions],
    ] as const) {
      for (const { replicaSetUuid, bucketId, id } of listed.filter(
        ({ state }) => state === 'orphaned',
      )) {
        await lifecycle.cluster.admin('POST', `${ROUTE}/settle`, {
          replicaSetUuid,
          bucketId,
          id,
          action,
        });
        time.trace(`a person settles an orphan in bucket ${bucketId} with "${action}"`);
        time.count('settled orphans');
      }
    }
  } catch (error) {
    // A fault may be in the way. If the orphan stays, the round fails for its lock.
    time.trace(`a person fails to settle the orphans: ${messageOf(error)}`);
  }
}
