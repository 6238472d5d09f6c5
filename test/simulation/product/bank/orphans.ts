/** Acts as the person who settles the intents and decisions that a loss of writes has orphaned. */
import assert from 'node:assert/strict';
import type { IntentList } from '../../../../runtime/src/contract/admin/intents.ts';
import type { UnsettledIntent } from '../../../../runtime/src/functions/steps/core/step-issues.ts';
import { messageOf } from '../../../lifecycle/patience.ts';
import { type Member, setsOf } from '../checks/truth.ts';
import type { Run } from '../run.ts';

const ROUTE = '/admin/_tonearm/intents';

function storageLeadersOf(run: Run): readonly Member[] {
  return setsOf(run).flatMap(({ isStorage, leader }) => (isStorage ? (leader ?? []) : []));
}

function stuckIntentsOf({ container }: Member): readonly UnsettledIntent[] {
  return container.instance?.functions.steps.intents.unsettled() ?? [];
}

function isOrphaned({ kind }: UnsettledIntent): boolean {
  return kind === 'orphaned';
}

function keepsOrphans(leader: Member): boolean {
  const decisions = leader.container.instance?.functions.steps.deliveries.orphaned() ?? [];
  return decisions.length > 0 || stuckIntentsOf(leader).some(isOrphaned);
}

export function hasOrphans(run: Run): boolean {
  return storageLeadersOf(run).some(keepsOrphans);
}

/** Returns the intents that keep their buckets locked, because they could not be settled. */
export function stuckIntents(run: Run): readonly UnsettledIntent[] {
  return storageLeadersOf(run).flatMap(stuckIntentsOf);
}

/** In mode `disabled`, a new leader cannot know whether it lacks writes. If it lacks none, discarding is right. */
export async function settleOrphans(run: Run): Promise<void> {
  const { lifecycle, time } = run;
  // The loss that has left the orphans may have taken a router too, so the person asks an instance that reports them.
  const { pod } = storageLeadersOf(run).find(keepsOrphans) ?? {};
  if (pod === undefined) return;
  const admin = async (method: string, url: string, body?: object): Promise<unknown> => {
    const response = await lifecycle.cluster.request(pod, method, url, body);
    assert.ok(response.status < 300, `${method} ${url}: ${JSON.stringify(response.body)}`);
    return response.body;
  };
  const isDisabled = (lifecycle.shape.failover as { mode: string }).mode === 'disabled';
  assert.ok(
    lifecycle.workload.mayLoseWrites ||
      isDisabled ||
      lifecycle.shape.edited?.['mode'] !== undefined,
    'An intent or a decision waits for a person, but no write can have been lost.',
  );
  try {
    const { intents, decisions } = (await admin('GET', ROUTE)) as IntentList;
    for (const [action, listed] of [
      ['discard', intents],
      ['forget', decisions],
    ] as const) {
      for (const { replicaSetUuid, bucketId, id } of listed.filter(
        ({ state }) => state === 'orphaned',
      )) {
        await admin('POST', `${ROUTE}/settle`, {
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
