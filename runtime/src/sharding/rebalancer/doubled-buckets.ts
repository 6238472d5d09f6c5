/**
 * Lists and repairs buckets that more than one replica set owns. The copies may differ, so a user chooses which stays.
 */
import { z } from 'zod';
import {
  type BucketCopyRequest,
  type BucketVersion,
  type DoubledBuckets,
  type DropBucketRequest,
} from '../../contract/admin/repair.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { copyTuple } from '../../net/core/msgpack/decode-exact.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { BucketSurvey } from '../buckets/bucket-survey.ts';
import { ownersOf } from '../core/find-strays.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { ObservedReplicaSet } from './core/decide-rebalance.ts';

type Survey = Pick<BucketSurvey, 'ask' | 'call'>;

export interface BucketCopy {
  readonly version: BucketVersion;
  readonly spaces: readonly { readonly name: string; readonly rows: readonly Tuple[] }[];
}

const routesSchema = z.object({ ranges: z.array(z.object({ first: z.int(), last: z.int() })) });

/**
 * Lists the buckets that several replica sets report as their own. A bucket that moves while the leaders are polled may
 * be listed by mistake, but `dropCopy` rejects a request to drop its only copy.
 */
export async function listDoubled(survey: Survey, group: string): Promise<DoubledBuckets> {
  const owned = await Promise.all(
    (await survey.ask(group)).map(async (storage) => {
      const routes = await survey.call(led(storage), bucketMethods.routes, { version: null });
      return { name: storage.name, ranges: routesSchema.parse(routes).ranges };
    }),
  );
  const doubled = [...ownersOf(owned)]
    .filter(([, names]) => names.length > 1)
    .map(([bucketId, names]) => ({ bucketId, replicaSets: [...names] }));
  return { group, doubled: doubled.toSorted((a, b) => a.bucketId - b.bucketId) };
}

export async function exportCopy(survey: Survey, request: BucketCopyRequest): Promise<BucketCopy> {
  const replicaSetUuid = find(await survey.ask(request.group), request.replicaSet, 'replicaSet');
  const body = { replicaSetUuid, id: request.bucketId };
  const exported = await survey.call(replicaSetUuid, bucketMethods.export, body);
  const spaces = exported.parts.map(({ space, rows }) => ({ name: space, rows: tuplesIn(rows) }));
  return { version: exported.version, spaces };
}

/**
 * Drops one replica set's copy of a bucket. The replica set that keeps the bucket first confirms that it owns it, so
 * the last copy is never dropped.
 */
export async function dropCopy(survey: Survey, request: DropBucketRequest): Promise<void> {
  const { bucketId: id, version } = request;
  const storages = await survey.ask(request.group);
  const loser = find(storages, request.replicaSet, 'replicaSet');
  const keeper = find(storages, request.keep, 'keep');
  if (keeper === loser) {
    const message = 'keep: must name another replica set than the one whose copy is dropped.';
    throw new ClusterError('REQUEST_INVALID', { field: 'keep', message });
  }
  const above = version.generation;
  await survey.call(keeper, bucketMethods.keep, { replicaSetUuid: keeper, id, above });
  await survey.call(loser, bucketMethods.drop, { replicaSetUuid: loser, id, keeper, version });
}

function tuplesIn(bytes: Uint8Array): readonly Tuple[] {
  const tuples: Tuple[] = [];
  for (let at = 0; at < bytes.length; at = skip(bytes, at)) tuples.push(copyTuple(bytes, at));
  return tuples;
}

function find(storages: readonly ObservedReplicaSet[], wanted: string, field: string): string {
  const found = storages.find(({ uuid, name }) => uuid === wanted || name === wanted);
  if (found !== undefined) return led(found);
  const known = storages.map(({ name }) => name).join(', ');
  const message = `No replica set "${wanted}" stores buckets of this group. Choose from ${known}.`;
  throw new ClusterError('NOT_FOUND', { field, message });
}

function led({ uuid, name, buckets }: ObservedReplicaSet): string {
  if (buckets !== undefined) return uuid;
  throw new ClusterError('NO_LEADER', { message: `The leader of ${name} does not respond.` });
}
