/**
 * Computes the condition `SinglePointOfFailure`, which says whether losing one pod or one node would stop the cluster.
 * It counts the pods that could take over now, and not those that the spec asks for. It does not make the cluster
 * `Degraded`, because a layout without redundancy may be intended.
 */
import type { Pod } from '../../api/kube-object.ts';
import { LABELS } from '../../api/names.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { isInSync, lacksProvider, leaderAmong } from '../failover/in-sync.ts';
import { modeOf, wantedProvider } from '../failover/state-provider.ts';
import { ofReplicaSet } from '../lookup.ts';
import { isPresent, podSlotsOf } from '../pods/pod-slots.ts';
import { templateServiceName } from '../resources/names.ts';
import { explainBlockedDrains } from '../rules/keep-disruption-budgets.ts';
import type { ClusterSnapshot, KnownRole } from '../snapshot.ts';
import { appointsLeaders, routesRequests, servesClients, storesBuckets } from '../spec/roles.ts';
import { tellScaling } from '../spec/set-sizes.ts';
import { isLeaving, isTemplated, memberSets } from '../spec/wanted-sets.ts';
import type { Reason } from '../verdict.ts';
import type { Fact } from './conditions.ts';
import { withRelayedStatuses } from './relayed-statuses.ts';
import { isPodReady, isServing } from './replica-set-facts.ts';

const TYPE = 'SinglePointOfFailure';
const SHOWN = 5;

export function singlePointOfFailure(snapshot: ClusterSnapshot): Fact {
  const { roles } = snapshot;
  const found = [...ofEtcd(snapshot), ...(roles === undefined ? [] : ofInstances(snapshot, roles))];
  const [first] = found;
  if (first !== undefined) {
    const shown = found.slice(0, SHOWN).map(({ message }) => message);
    const more = found.length > SHOWN ? [`And ${found.length - SHOWN} more.`] : [];
    return {
      type: TYPE,
      status: 'True',
      reason: first.reason,
      message: [...shown, ...more].join(' ') + explainBlockedDrains(snapshot),
    };
  }
  if (roles === undefined) {
    const message = 'No instance has reported the roles of the application yet.';
    return { type: TYPE, status: 'Unknown', reason: 'RolesUnknown', message };
  }
  const message = 'No part of the cluster depends on a single pod or node.';
  return { type: TYPE, status: 'False', reason: 'Redundant', message };
}

function* ofEtcd(snapshot: ClusterSnapshot): Generator<Reason> {
  const provider = wantedProvider(snapshot);
  if (provider.kind !== 'usable') return;
  if (provider.provider === 'Stateboard') {
    yield {
      reason: 'SingleStateboard',
      message: 'The stateboard is a single process: use etcd in production.',
    };
  }
  const members = provider.managedReplicas;
  if (members === undefined) return;
  if (members === 1) {
    const message =
      'etcd has one member: set spec.failover.stateProvider.etcd.managed.replicas to 3.';
    yield { reason: 'SingleEtcdMember', message };
    return;
  }
  const pods = snapshot.pods.filter(
    ({ metadata }) => metadata.labels?.[LABELS.component] === 'etcd',
  );
  const ready = pods.filter(isPodReady);
  const fatalLoss = ready.length - Math.floor(members / 2);
  if (fatalLoss > 1) {
    yield* onOneNode(ready, fatalLoss, 'so many etcd members that the rest have no quorum');
  } else {
    const message = `etcd has ${ready.length} of its ${members} members ready, so it has none to spare.`;
    yield { reason: 'NoSpareVoter', message };
  }
}

function* ofInstances(snapshot: ClusterSnapshot, roles: readonly KnownRole[]): Generator<Reason> {
  const mode = modeOf(snapshot.cluster.spec.failover);
  const sets = memberSets(snapshot).filter(
    (set) => set.spec.replicas > 0 && !isLeaving(snapshot, set),
  );
  yield* ofServices(snapshot, sets, roles);
  if (mode === 'stateful') {
    const coordinators = sets.filter(({ spec }) => appointsLeaders(spec.roles, roles));
    yield* ofGroup(snapshot, coordinators, {
      reason: 'SingleCoordinator',
      noun: 'failover coordinator',
    });
  }
  const storages = sets.filter(({ spec }) => storesBuckets(spec.roles, roles));
  if (mode === 'disabled' && storages.length > 0) {
    const message = 'spec.failover.mode is Disabled, so a lost leader is not replaced.';
    yield { reason: 'FailoverDisabled', message };
  }
  for (const storage of storages) yield* ofStorage(snapshot, storage);
}

/**
 * Clients reach one Service, so only its own pods can stand in for each other. `ofStorage` covers the Services of
 * storages. Routers that have no template count together, and storages count as routers only if there are no others.
 */
function* ofServices(
  snapshot: ClusterSnapshot,
  sets: readonly ReplicaSet[],
  roles: readonly KnownRole[],
): Generator<Reason> {
  const reason = 'SingleRouter';
  const routes = ({ spec }: ReplicaSet): boolean => routesRequests(spec.roles, roles);
  const fronts = sets.filter(
    ({ spec }) => servesClients(spec.roles, roles) && !storesBuckets(spec.roles, roles),
  );
  const templated = fronts.filter((set) => isTemplated(snapshot, set));
  const byTemplate = Map.groupBy(templated, (set) => set.metadata.labels?.[LABELS.template] ?? '');
  for (const [template, behind] of byTemplate) {
    const service = templateServiceName(snapshot.cluster.metadata.name, template);
    yield* ofGroup(snapshot, behind, {
      reason,
      noun: behind.some(routes) ? 'router' : 'pod',
      service,
    });
  }
  if (templated.some(routes)) return;
  const routers = (fronts.some(routes) ? fronts : sets).filter(routes);
  yield* ofGroup(snapshot, routers, { reason, noun: 'router' });
}

function* ofStorage(snapshot: ClusterSnapshot, storage: ReplicaSet): Generator<Reason> {
  const { failover } = snapshot.cluster.spec;
  const isRaft = modeOf(failover) === 'raft';
  const { name } = storage.metadata;
  const { replicas } = storage.spec;
  const slots = podSlotsOf(snapshot, storage);
  const cutOff = slots
    .filter((slot) => lacksProvider(slot, leaderAmong(slots)))
    .map((slot) => slot.name);
  const copies = copiesOf(snapshot, storage).filter(
    ({ metadata }) => !cutOff.includes(metadata.name),
  );
  const fatalLoss = copies.length - (isRaft ? Math.floor(replicas / 2) : 0);
  if (replicas === 1) {
    const message = `There is only one member of ${name}: ${tellScaling(snapshot, storage, 2)}.`;
    yield { reason: 'SingleStorageMember', message };
  } else if (isRaft && replicas === 2) {
    const outcome = failover.disableRaftOnSmallClusters
      ? 'has no failover'
      : 'needs both for a quorum';
    const message = `With two members in mode Raft, ${name} ${outcome}: ${tellScaling(snapshot, storage, 3)}.`;
    yield { reason: 'NoSpareVoter', message };
  } else if (fatalLoss <= 1 && cutOff.length > 0) {
    const message = `${name} has no member to spare, because ${cutOff.join(', ')} cannot read the state provider.`;
    yield { reason: 'SingleStorageMember', message };
  } else if (fatalLoss <= 1) {
    const message = `${name} has ${copies.length} of its ${replicas} members in sync, so it has none to spare.`;
    yield { reason: copies.length > 1 ? 'NoSpareVoter' : 'SingleStorageMember', message };
  } else {
    const quorum = `so many members of ${name} that the rest have no quorum`;
    yield* onOneNode(copies, fatalLoss, isRaft ? quorum : `every member of ${name}`);
  }
}

/** Returns the pods that have every acknowledged write. Without a leader, none is known to. */
function copiesOf(snapshot: ClusterSnapshot, storage: ReplicaSet): readonly Pod[] {
  const slots = podSlotsOf(snapshot, storage);
  const leader = leaderAmong(slots);
  const copies = slots.filter((slot) => leader && isPresent(slot) && isInSync(slot, leader));
  return podsOf(snapshot, [storage]).filter(({ metadata }) =>
    copies.some(({ name }) => name === metadata.name),
  );
}

/** Reports the single points of failure of interchangeable instances, such as routers, of which one must survive. */
function* ofGroup(
  snapshot: ClusterSnapshot,
  sets: readonly ReplicaSet[],
  {
    reason,
    noun,
    service,
  }: { readonly reason: ReasonName; readonly noun: string; readonly service?: string },
): Generator<Reason> {
  const [first] = sets;
  if (first === undefined) return;
  const count = sets.reduce((sum, { spec }) => sum + spec.replicas, 0);
  const serving = new Set(
    withRelayedStatuses(snapshot)
      .instances.filter(isServing)
      .map(({ podName }) => podName),
  );
  const ready = podsOf(snapshot, sets).filter(({ metadata }) => serving.has(metadata.name));
  const where = service === undefined ? '' : ` behind Service ${service}`;
  if (count > 1 && ready.length > 1) yield* onOneNode(ready, ready.length, `every ${noun}${where}`);
  else if (count > 1)
    yield {
      reason,
      message: `The cluster has ${ready.length} of its ${count} ${noun}s ready${where}.`,
    };
  else
    yield {
      reason,
      message: `There is only one ${noun}${where}: ${tellScaling(snapshot, first, 2)}.`,
    };
}

function* onOneNode(pods: readonly Pod[], fatalLoss: number, what: string): Generator<Reason> {
  const nodes = pods.flatMap(({ spec }) => spec.nodeName ?? []);
  for (const node of new Set(nodes.toSorted())) {
    if (nodes.filter((other) => other === node).length < fatalLoss) continue;
    yield { reason: 'SingleNode', message: `Node ${node} runs ${what}.` };
  }
}

function podsOf({ pods }: ClusterSnapshot, sets: readonly ReplicaSet[]): readonly Pod[] {
  return sets.flatMap(({ metadata }) => ofReplicaSet(pods, metadata.name));
}
