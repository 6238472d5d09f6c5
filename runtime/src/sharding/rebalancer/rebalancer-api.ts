/** The admin API's operations for inspecting and controlling rebalancing. Any instance can serve them. */

import {
  type BalancedGroup,
  type BucketMap,
  type BucketPlacing,
  bucketMapSchema,
  type MoveRequest,
  type PreviewRequest,
  type RebalancePreview,
  type RebalancerOverview,
} from '../../contract/admin/rebalancer-overview.ts';
import type {
  BucketCopyRequest,
  DoubledBuckets,
  DropBucketRequest,
} from '../../contract/admin/repair.ts';
import type { VshardGroup } from '../../contract/cluster-config.ts';
import type { Balance } from '../../contract/vshard-options.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import { PeerError } from '../../net/peers.ts';
import type { BucketSurvey } from '../buckets/bucket-survey.ts';
import { describeStorages } from '../core/describe-storages.ts';
import { bucketMethods, rebalancerMethods } from '../peer-methods.ts';
import { findGroup, type VshardGroupsApi } from '../vshard-groups.ts';
import { loadsOf } from './core/decide-rebalance.ts';
import { findBlockers } from './core/find-blockers.ts';
import { planRebalance, UNLIMITED } from './core/plan-rebalance.ts';
import { previewRebalance } from './core/preview-rebalance.ts';
import { type BucketCopy, dropCopy, exportCopy, listDoubled } from './doubled-buckets.ts';
import { findLargestBuckets, type LargestBuckets } from './largest-buckets.ts';
import { findStorage, moveBucket } from './move-bucket.ts';
import { type PinRequest, pinBuckets } from './pin-buckets.ts';
import { remakeLostBuckets } from './remake-buckets.ts';

export interface RebalancerApi {
  overview(): Promise<RebalancerOverview>;
  map(group: string): Promise<BucketMap>;
  /** Measures every bucket of the group, and returns the `count` largest. */
  largest(group: string, count: number): Promise<LargestBuckets>;
  preview(request: PreviewRequest): Promise<RebalancePreview>;
  /**
   * Pauses or resumes rebalancing of one vshard group, or of all if `group` is undefined. The setting is stored in the
   * cluster config, so it survives a failover.
   */
  pause(isPaused: boolean, group: string | undefined): Promise<PausedGroups>;
  /** Pins buckets to their replica sets, or unpins them. */
  pin(isPinned: boolean, request: PinRequest): Promise<PinnedBuckets>;
  /** Takes the next step of moving a bucket to a replica set and pinning it there. */
  move(request: MoveRequest): Promise<BucketPlacing>;
  /** Recreates the lost buckets of a group, which no replica set has, as empty buckets. */
  remake(group: string): Promise<RemadeBuckets>;
  listDoubled(group: string): Promise<DoubledBuckets>;
  exportCopy(request: BucketCopyRequest): Promise<BucketCopy>;
  /**
   * Drops one replica set's copy of a bucket that has two owners. The copy must be unchanged since its export, and
   * another replica set must own the bucket.
   */
  dropCopy(request: DropBucketRequest): Promise<void>;
}

export interface RemadeBuckets {
  readonly group: string;
  readonly buckets: number;
}

export interface PinnedBuckets {
  readonly group: string;
  readonly buckets: readonly number[];
  readonly isPinned: boolean;
}

export interface PausedGroups {
  readonly isPaused: boolean;
  readonly groups: readonly string[];
}

/** The part of `RebalancerService` that works on any instance, not only on the active rebalancer. */
export interface GroupKeeper {
  readonly survey: Pick<BucketSurvey, 'ask' | 'askWithIntake' | 'askCosts' | 'call'>;
  balanceOf(group: VshardGroup): Balance;
  chosenFor(group: string): string | undefined;
}

export interface RebalancerApiOptions {
  /** Returns this instance's rebalancer service, or undefined until the instance has joined a replica set. */
  readonly rebalancer: () => GroupKeeper | undefined;
  readonly clock: Pick<Clock, 'sleep'>;
  readonly groups: Pick<VshardGroupsApi, 'groups' | 'editAll' | 'remake'>;
}

/** A preview waits for the leaders to measure their buckets for about this many times `MEASURING_MS`. */
const MEASURING_POLLS = 30;
const MEASURING_MS = 250;

export function rebalancerApi({ rebalancer, groups, clock }: RebalancerApiOptions): RebalancerApi {
  const own = (): GroupKeeper => {
    const service = rebalancer();
    if (service === undefined) throw new ClusterError('CONFIG_MISSING');
    return service;
  };
  const surveyOf = (group: string): GroupKeeper['survey'] => {
    findGroup(groups.groups(), group);
    return own().survey;
  };
  return {
    map: async (group) => mapOf(surveyOf(group), group),
    largest: async (group, count) => {
      const { bucket_count: bucketCount } = findGroup(groups.groups(), group);
      return findLargestBuckets(own().survey, { group, bucketCount, count });
    },
    listDoubled: async (group) => listDoubled(surveyOf(group), group),
    exportCopy: async (request) => exportCopy(surveyOf(request.group), request),
    dropCopy: async (request) => dropCopy(surveyOf(request.group), request),
    overview: async () => ({
      groups: await Promise.all(
        Object.entries(groups.groups()).map(([name, group]) => describeGroup(own(), name, group)),
      ),
    }),
    preview: async ({ group: name, weights }) => {
      const group = findGroup(groups.groups(), name);
      const observed = await own().survey.askWithIntake(name);
      for (const wanted of Object.keys(weights))
        findStorage(observed, wanted, { group: name, field: 'weights' });
      const weighed = observed.map((one) => ({
        ...one,
        weight: weights[one.uuid] ?? weights[one.name] ?? one.weight,
      }));
      const balance = own().balanceOf(group);
      let preview = previewRebalance(weighed, group, balance);
      for (let polls = 0; preview === undefined && polls < MEASURING_POLLS; polls++) {
        if (polls > 0) await clock.sleep(MEASURING_MS);
        preview = previewRebalance(
          await own().survey.askCosts(weighed, { isFresh: true }),
          group,
          balance,
        );
      }
      if (preview !== undefined) return { group: name, ...preview };
      const message = 'The leaders are still measuring their buckets. Try again in a moment.';
      throw new ClusterError('NOT_READY', { message });
    },
    move: async (request) =>
      moveBucket(own().survey, findGroup(groups.groups(), request.group), request),
    pause: async (isPaused, only) => {
      const names = only === undefined ? Object.keys(groups.groups()) : [only];
      await groups.editAll(names, { rebalancer_paused: isPaused ? true : null });
      return { isPaused, groups: names };
    },
    pin: async (isPinned, request) => {
      const group = findGroup(groups.groups(), request.group);
      const buckets = await pinBuckets(own().survey, group, { ...request, isPinned });
      return { group: request.group, buckets, isPinned };
    },
    remake: async (name) => {
      const group = findGroup(groups.groups(), name);
      const { survey } = own();
      return { group: name, buckets: await remakeLostBuckets({ survey, groups }, name, group) };
    },
  };
}

async function describeGroup(
  rebalancer: GroupKeeper,
  name: string,
  group: VshardGroup,
): Promise<BalancedGroup> {
  const chosen = rebalancer.chosenFor(name);
  const [observed, views] = await Promise.all([
    rebalancer.survey.askWithIntake(name),
    chosen === undefined ? undefined : ask(rebalancer, chosen, rebalancerMethods.view, {}),
  ]);
  const found = observed.find(({ uuid }) => uuid === chosen);
  const view = views?.find((one) => one.group === name) ?? null;
  const countBlockers = (): string[] => {
    const loads = loadsOf(observed, group.bucket_count);
    const plan = planRebalance(loads, { ...UNLIMITED, thresholdPercent: 0 });
    return findBlockers(observed, plan).map(({ reason }) => reason);
  };
  return {
    group: name,
    bucketCount: group.bucket_count,
    isBootstrapped: group.bootstrapped,
    rebalancer: found === undefined ? null : { uuid: found.uuid, name: found.name },
    view,
    balance: rebalancer.balanceOf(group),
    replicaSets: describeStorages(observed, group.bucket_count, view),
    blockers: view === null || view.left === 0 ? [] : (view.byCosts?.blockers ?? countBlockers()),
  };
}

async function mapOf(survey: GroupKeeper['survey'], group: string): Promise<BucketMap> {
  const routes = bucketMapSchema.shape.replicaSets.element.pick({ ranges: true });
  const found = await Promise.all(
    (await survey.ask(group)).map(async ({ uuid, name, buckets }) => {
      const owned =
        buckets && (await ask({ survey }, uuid, bucketMethods.routes, { version: null }));
      return owned === undefined ? [] : [{ uuid, name, ...routes.parse(owned) }];
    }),
  );
  return { group, replicaSets: found.flat() };
}

/** Calls a replica set's leader and returns its reply, or undefined if the leader does not respond. */
async function ask<M extends PeerMethod>(
  { survey }: Pick<GroupKeeper, 'survey'>,
  replicaSetUuid: string,
  method: M,
  body: PeerInput<M>,
): Promise<PeerReply<M> | undefined> {
  try {
    return await survey.call(replicaSetUuid, method, body);
  } catch (error) {
    if (error instanceof PeerError || error instanceof ClusterError) return undefined;
    throw error;
  }
}
