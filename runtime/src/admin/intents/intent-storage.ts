/** Lists and settles the intents and decisions of one leader. */
import type { OwnIntents, SettleIntent } from '../../contract/admin/intents.ts';
import { valueToJson } from '../../crud/json/crud-json-values.ts';
import { keyText } from '../../crud/top/key-text.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { requireSettling } from '../../functions/steps/step-host.ts';
import type { StepService } from '../../functions/steps/step-service.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { type PeerRequest, serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import { readIntent } from '../../sharding/locks/intents.ts';
import { hasLockSpaces } from '../../sharding/locks/lock-spaces.ts';
import { DECISION_SPACE, decisionOf } from '../../storage/core/buckets/lock-spaces.ts';
import { readWrites } from '../../storage/core/memory/buckets/held-rows.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { intentMethods } from './peer-methods.ts';

const STATES = {
  'no-verdict': 'waiting',
  'not-applicable': 'failed',
  orphaned: 'orphaned',
} as const;
/** An ordinary decision is gone long before this. */
const LINGERING_MS = 1000;
const DECISIONS_MAX = 1000;

export function intentHandlers(steps: StepService): InternalHandlers {
  return new Map([
    serve(intentMethods.list, (request) => list(steps, request)),
    serve(intentMethods.settle, (request) => settle(steps, request)),
  ]);
}

async function list(
  steps: StepService,
  { replicaSetUuid, bucketId }: PeerRequest<typeof intentMethods.list>,
): Promise<OwnIntents> {
  // Only a leader knows which intents are in trouble. Those of a standby are its source's.
  if (steps.host.isStandby()) return { intents: [], decisions: [] };
  requireSettling(steps.host, replicaSetUuid);
  const read = (rows: MemoryTransaction): OwnIntents => ({
    intents: intentsIn(steps, rows, bucketId),
    decisions: hasLockSpaces(rows) ? decisionsIn(steps, rows, bucketId) : [],
  });
  return steps.host.storage().read(read, { consistency: 'local' });
}

function intentsIn(
  { host, intents }: StepService,
  rows: MemoryTransaction,
  only: number | null,
): OwnIntents['intents'] {
  const troubles = new Map(intents.unsettled().map((one) => [one.hold.holdId, one]));
  const holds = host
    .locks()
    .holds()
    .filter(({ bucketId }) => bucketId === (only ?? bucketId));
  return holds
    .toSorted((a, b) => a.bucketId - b.bucketId)
    .map(({ bucketId, holdId, fn, homeBucket, time, keys }) => {
      const trouble = troubles.get(holdId);
      return {
        ...{ bucketId, id: holdId, function: fn, homeBucket },
        ageMs: Math.max(0, host.clock.wallMs() - time),
        keys: keys.map((key) => keyText(key)),
        state: trouble === undefined ? 'running' : STATES[trouble.kind],
        reason: trouble?.reason ?? null,
        ...(only !== null && { writes: writesOf(rows, bucketId) }),
      };
    });
}

function writesOf(rows: MemoryTransaction, bucketId: number) {
  const held = readWrites(readIntent(rows, bucketId)?.writes ?? new Uint8Array());
  return [...held].map(({ space, isDelete, row }) => {
    return { space, isDelete, row: JSON.stringify(valueToJson(decode(row), 'number')) };
  });
}

function decisionsIn(
  { host, deliveries }: StepService,
  rows: MemoryTransaction,
  only: number | null,
): OwnIntents['decisions'] {
  const nowMs = host.clock.wallMs();
  const orphans = deliveries.orphaned();
  const orphanIds = new Set(orphans.map(({ decision }) => decision.attemptId));
  const waiting = rows
    .select(DECISION_SPACE, only === null ? [] : [only], { iterator: 'GE', limit: DECISIONS_MAX })
    .map(decisionOf)
    .filter(({ attemptId, time }) => !orphanIds.has(attemptId) && nowMs - time >= LINGERING_MS)
    .map((decision) => ({ decision, lost: undefined }));
  return [...orphans, ...waiting]
    .filter(({ decision: { bucketId } }) => bucketId === (only ?? bucketId))
    .map(({ decision: { bucketId, attemptId, fn, time, holds }, lost }) => ({
      ...{ bucketId, id: attemptId, function: fn, ageMs: Math.max(0, nowMs - time) },
      state: lost === undefined ? 'waiting' : 'orphaned',
      stepBuckets: [...(lost ?? holds.map(([at]) => at))],
    }));
}

async function settle(
  { host, intents, deliveries }: StepService,
  { replicaSetUuid, bucketId, id, action }: SettleIntent,
): Promise<null> {
  requireSettling(host, replicaSetUuid);
  const isHeld = host.storage().buckets.locks.holdOf(bucketId)?.holdId === id;
  if (action === 'forget') await deliveries.forgetOrphan(bucketId, id);
  else if (!isHeld || intents.unsettled().some(({ hold }) => hold.holdId === id))
    await intents.resolve(bucketId, id, action);
  else {
    const message = `Nothing was changed, because the mutation that locks bucket ${bucketId} is running, and will settle its intent.`;
    throw new ClusterError('STATE_FORBIDS', { message });
  }
  return null;
}
