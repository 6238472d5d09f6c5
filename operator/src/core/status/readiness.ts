/**
 * The condition `Ready` of a Cluster, which is true while its clients are served: every bucket has an owner that
 * accepts writes, and every role runs somewhere. A replica set that is being added does not count until it is needed.
 */

import { isReadOnly } from '@tonearm/runtime/internal/contract';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { findShortages } from '../buckets/bucket-owners.ts';
import { mayHaveBuckets } from '../buckets/buckets.ts';
import { replicaSetUuidOf } from '../identity.ts';
import { isBootstrapped } from '../progress.ts';
import { whyWritable } from '../site/conditions.ts';
import { isStandby, whySuperseded } from '../site/following.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { resolveRoles } from '../spec/roles.ts';
import {
  comingTemplated,
  isLeaving,
  lostSets,
  memberSets,
  tellLostSet,
} from '../spec/wanted-sets.ts';
import { readTopology } from '../topology.ts';
import type { Reason, Verdict } from '../verdict.ts';
import type { Fact } from './conditions.ts';
import { findLockedBuckets } from './locked-buckets.ts';
import { withRelayedStatuses } from './relayed-statuses.ts';
import { explainReplicaSet, explainReplicaSets, hasJoined, STARTING } from './replica-set-facts.ts';
import { explainNoRouter } from './routers.ts';

export function readiness(snapshot: ClusterSnapshot, verdicts: readonly Verdict[]): Fact {
  const type = 'Ready';
  const old = verdicts.find(({ reason }) => reason === 'RuntimeTooOld');
  if (old !== undefined)
    return { type, status: 'Unknown', reason: old.reason, message: old.message };
  if (snapshot.config === undefined) {
    const why =
      verdicts.find(({ reason }) => reason === 'ConfigUnknown') ??
      verdicts.find(({ kind }) => kind === 'stop' || kind === 'wait' || kind === 'act');
    const message = why?.message ?? 'The cluster is being bootstrapped.';
    // A ready pod may serve clients although the operator cannot reach it.
    const status = snapshot.instances.some(({ ready }) => ready) ? 'Unknown' : 'False';
    return isBootstrapped(snapshot)
      ? { type, status, reason: 'ConfigUnknown', message }
      : { type, status: 'False', reason: why?.reason ?? 'Bootstrapping', message };
  }
  const problem = whySuperseded(snapshot) ?? whyNotServing(withRelayedStatuses(snapshot));
  if (problem !== undefined) {
    return { type, status: 'False', reason: problem.reason, message: problem.message };
  }
  return { type, status: 'True', ...describeService(snapshot) };
}

function describeService(snapshot: ClusterSnapshot): Reason {
  const message = 'The cluster is serving reads, and rejects writes.';
  // A switchover waits for `Serving`, so a standby never reports that, even while its config is changing.
  if (isStandby(snapshot)) return { reason: 'Standby', message };
  if (isReadOnly(snapshot.config?.sections) && whyWritable(snapshot) === undefined)
    return { reason: 'ReadOnly', message };
  return { reason: 'Serving', message: 'The cluster is serving.' };
}

/** Locks come last, so that their reason also says that everything else is served. */
function whyNotServing(snapshot: ClusterSnapshot): Reason | undefined {
  return findProblem(snapshot) ?? findLockedBuckets(snapshot)[0];
}

function findProblem(snapshot: ClusterSnapshot): Reason | undefined {
  const [lost] = lostSets(snapshot);
  if (lost !== undefined) return { reason: 'ReplicaSetMissing', message: tellLostSet(lost.name) };
  // A replica set that is being removed still counts towards `Ready` while it has buckets, because it serves them.
  const sets = memberSets(snapshot).filter(
    (each) =>
      !isLeaving(snapshot, each) || mayHaveBuckets(snapshot, replicaSetUuidOf(snapshot, each)),
  );
  const served = servedRoles(snapshot);
  const isServed = ({ roles }: { readonly roles: readonly string[] }): boolean =>
    resolveRoles(roles, snapshot.roles).every((role) => served.has(role));
  const shortages = findShortages(snapshot);
  const needed = shortages.some(({ kind }) => kind === 'leaderless')
    ? sets
    : sets.filter((each) => !isBeingAdded(snapshot, each) || !isServed(each.spec));
  const coming = comingTemplated(snapshot).find(({ template }) => !isServed(template));
  return (
    explainReplicaSets(snapshot, needed) ??
    shortages[0] ??
    (coming && { reason: STARTING, message: `ReplicaSet ${coming.name} is being created.` }) ??
    explainNoRouter(snapshot)
  );
}

function isBeingAdded(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  if (!hasJoined(snapshot, replicaSet)) return true;
  return explainReplicaSet(snapshot, replicaSet)?.reason === STARTING;
}

function servedRoles(snapshot: ClusterSnapshot): ReadonlySet<string> {
  const { replicasets } = readTopology(snapshot.config);
  return new Set(
    memberSets(snapshot)
      .filter((each) => explainReplicaSet(snapshot, each) === undefined)
      .flatMap((each) => replicasets[replicaSetUuidOf(snapshot, each)]?.roles ?? []),
  );
}
