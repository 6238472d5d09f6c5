/**
 * The rollout world with the rules by which the failover coordinator appoints leaders, and with pods that need the cookie
 * Secret to start. These are the dependencies from which the operator and the instances can end up waiting for each other.
 */
import type { ClusterSnapshot, InstanceFacts } from '../core/snapshot.ts';
import { serversIn, serversOf } from '../core/topology.ts';
import { RolloutWorld } from './rollout-world.ts';

/** The roles of this image fail on a leader, and work on a follower. */
export const LEADER_FAILING_IMAGE = 'employees:fails-on-leader';

/** The coordinator leaves a failed leader in place for this long. */
const IMMUNITY_TICKS = 8;

export class CoordinatedWorld extends RolloutWorld {
  /** The in-sync members of each replica set, as the state provider has them. Clearing it models the loss of its data. */
  readonly inSync = new Map<string, readonly string[]>();
  /** The pods that were created while the cookie Secret was missing. */
  readonly #pending = new Set<string>();
  /** How long the leader of each replica set has been failing. */
  readonly #failingTicks = new Map<string, number>();

  /** Deletes a pod as a user would. Without a volume, it loses its data. */
  deletePod(pod: string): void {
    if (!this.pods.delete(pod)) return;
    this.silent.add(pod);
    const set = this.replicaSets.get(pod.replace(/-\d+$/, ''));
    if (set?.spec.volume === undefined) this.loseDisk(pod);
  }

  override tick(): void {
    const known = new Set(this.pods);
    super.tick();
    if (this.cookie !== undefined) this.#pending.clear();
    else for (const pod of this.pods) if (!known.has(pod)) this.#pending.add(pod);
    for (const pod of this.#pending) this.silent.add(pod);
    for (const [set, leader] of this.leaders) {
      if (!this.isAlive(leader)) continue;
      const alive = this.#membersOf(set).filter((uuid) => this.isAlive(uuid));
      this.inSync.set(set, alive);
      this.#demoteIfFailing(set, leader, alive);
    }
  }

  override snapshot(): ClusterSnapshot {
    const snapshot = super.snapshot();
    return {
      ...snapshot,
      instances: snapshot.instances.map((instance) => this.#withRoleError(instance)),
      pods: snapshot.pods.map((pod) =>
        this.#pending.has(pod.metadata.name) ? { ...pod, status: { phase: 'Pending' } } : pod,
      ),
    };
  }

  /** A leader must have been in sync. If no such member remains, or none is known, all members must respond. */
  protected override mayLead(replicaSetUuid: string, uuid: string): boolean {
    const topology = this.topology();
    const hasCoordinator = serversOf(topology)
      .filter((server) => this.isAlive(server.uuid))
      .some((server) =>
        topology.replicasets[server.replicaset_uuid]?.roles.includes('failover-coordinator'),
      );
    if (!hasCoordinator) return false;
    const members = this.#membersOf(replicaSetUuid);
    const inSync = members.filter((one) => this.inSync.get(replicaSetUuid)?.includes(one));
    return inSync.length > 0 ? inSync.includes(uuid) : members.every((one) => this.isAlive(one));
  }

  #membersOf(replicaSetUuid: string): readonly string[] {
    return serversIn(this.topology(), replicaSetUuid).map(({ uuid }) => uuid);
  }

  #demoteIfFailing(set: string, leader: string, alive: readonly string[]): void {
    const pod = [...this.pods].find((one) => this.disks.get(one)?.uuid === leader) ?? '';
    const isFailing = this.imageOf(pod) === LEADER_FAILING_IMAGE;
    const ticks = isFailing ? (this.#failingTicks.get(set) ?? 0) + 1 : 0;
    const successor = ticks > IMMUNITY_TICKS ? alive.find((uuid) => uuid !== leader) : undefined;
    this.#failingTicks.set(set, successor === undefined ? ticks : 0);
    if (successor !== undefined) this.leaders.set(set, successor);
  }

  #withRoleError(instance: InstanceFacts): InstanceFacts {
    const { answer, podName } = instance;
    if (answer.kind !== 'status' || this.imageOf(podName) !== LEADER_FAILING_IMAGE) return instance;
    if (answer.status.replicaSet?.writable !== true) return instance;
    const status = { ...answer.status, state: 'OperationError', error: 'Role failed' } as const;
    return { ...instance, ready: false, answer: { kind: 'status', status } };
  }
}
