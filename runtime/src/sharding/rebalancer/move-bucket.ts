/**
 * Moves one bucket to a replica set, and pins it there. The source does both, so the move goes on if its caller leaves.
 * A request waits briefly for it, and is repeated until the bucket is pinned.
 */
import type { BucketPlacing, MoveRequest } from '../../contract/admin/rebalancer-overview.ts';
import type { VshardGroup } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import type { BucketSurvey } from '../buckets/bucket-survey.ts';
import { LIMIT_NAMES, RESOURCES, whyNoIntake } from '../core/intake.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { ObservedReplicaSet } from './core/decide-rebalance.ts';
import { costsOf, freeOf } from './core/read-costs.ts';
import { requireBucket } from './pin-buckets.ts';

type Survey = Pick<BucketSurvey, 'askWithIntake' | 'askCosts' | 'call'>;

const MIB = 1024 ** 2;

export async function moveBucket(...given: Parameters<typeof advance>): Promise<BucketPlacing> {
  try {
    return await advance(...given);
  } catch (error) {
    if (!(error instanceof PeerError)) throw error;
    const message = `A leader did not respond: ${error.message}. See "tonearm failover status".`;
    throw new ClusterError('NO_LEADER', { message, cause: error });
  }
}

async function advance(
  survey: Survey,
  { bucket_count: bucketCount }: VshardGroup,
  { group, bucket, to: wanted }: MoveRequest,
): Promise<BucketPlacing> {
  requireBucket(bucket, { group, bucketCount, field: 'bucket' });
  const storages = await survey.askWithIntake(group);
  const target = findStorage(storages, wanted, { group, field: 'to' });
  const placing = { group, bucket, to: target.name, sentBytes: 0 };
  requireHeard([target]);
  const owner = await findOwner(survey, storages, bucket);
  if (owner === target) {
    const { ids } = await survey.call(target.uuid, bucketMethods.pin, {
      ids: [bucket],
      isPinned: true,
    });
    return { ...placing, state: ids.includes(bucket) ? 'pinned' : 'moving' };
  }
  if (owner === undefined) {
    requireHeard(storages);
    if (storages.some(isInTransit)) return { ...placing, state: 'moving' };
    throw refusal(`No replica set has bucket ${bucket}. See "tonearm rebalance status".`);
  }
  requireOpen(owner, target);
  const [measured] = (await survey.askCosts([owner], { isFresh: false })) as [ObservedReplicaSet];
  const costs = measured.costs && costsOf(measured.costs, owner.intake);
  const cost = costs?.find(({ id }) => id === bucket);
  if (cost === undefined) return { ...placing, state: 'measuring' };
  if (!cost.isInFlight) requireRoom(target, cost.room, bucket);
  const sent = await survey.call(owner.uuid, bucketMethods.move, { id: bucket, to: target.uuid });
  return { ...placing, state: 'moving', sentBytes: sent.bytes };
}

/** Finds a replica set by its name or its UUID. */
export function findStorage(
  storages: readonly ObservedReplicaSet[],
  wanted: string,
  { group, field }: { readonly group: string; readonly field: string },
): ObservedReplicaSet {
  const found = storages.find(({ uuid, name }) => [uuid, name].includes(wanted));
  if (found !== undefined) return found;
  const known = storages.map(({ name }) => name).join(', ') || 'none';
  throw new ClusterError('NOT_FOUND', {
    message: `No replica set "${wanted}" stores buckets of group "${group}"; it has ${known}.`,
    field,
  });
}

async function findOwner(
  survey: Survey,
  storages: readonly ObservedReplicaSet[],
  bucket: number,
): Promise<ObservedReplicaSet | undefined> {
  for (const storage of storages.filter(({ buckets }) => buckets !== undefined)) {
    const { ranges } = await survey.call(storage.uuid, bucketMethods.routes, { version: null });
    if (ranges?.some(({ first, last }) => first <= bucket && bucket <= last)) return storage;
  }
  return undefined;
}

function isInTransit({ buckets }: ObservedReplicaSet): boolean {
  const { counts = {}, moves = [] } = buckets ?? {};
  const { sending = 0, sent = 0, receiving = 0, received = 0 } = counts;
  return sending + sent + receiving + received > 0 || moves.some(({ left }) => left > 0);
}

function requireHeard(storages: readonly ObservedReplicaSet[]): void {
  const silent = storages.find(({ buckets }) => buckets === undefined);
  if (silent === undefined) return;
  const message = `The leader of ${silent.name} does not respond. See "tonearm failover status".`;
  throw new ClusterError('NO_LEADER', { message });
}

function requireOpen(owner: ObservedReplicaSet, target: ObservedReplicaSet): void {
  for (const { name, isLocked, intake } of [owner, target]) {
    if (isLocked) throw refusal(`${name} is locked, so it neither sends nor receives buckets.`);
    if (intake?.totals === undefined)
      throw refusal(`The leader of ${name} runs an older Tonearm. Finish the upgrade first.`);
  }
  if (target.weight === 0) throw refusal(`${target.name} has weight 0, so it takes no buckets.`);
  const why = target.intake && whyNoIntake(target.intake);
  if (why !== undefined) throw refusal(`${target.name} ${why}.`);
}

function requireRoom(
  target: ObservedReplicaSet,
  room: ReturnType<typeof freeOf>,
  bucket: number,
): void {
  const free = freeOf(target);
  const short = RESOURCES.find((kind) => room[kind] > free[kind]);
  if (short === undefined) return;
  const missingMib = Math.ceil((room[short] - free[short]) / MIB);
  throw refusal(
    `Bucket ${bucket} does not fit ${target.name}: about ${missingMib} MiB of ${LIMIT_NAMES[short]} are missing.`,
  );
}

function refusal(message: string): ClusterError {
  return new ClusterError('STATE_FORBIDS', { message });
}
