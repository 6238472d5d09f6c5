/** In which order the instances of a replica set are asked for rows that may be a moment old. Pure. */

export interface ReplicaChoice {
  /** Followers before the leader. */
  readonly preferReplica: boolean;
  /** In turns, instead of the nearest first. */
  readonly balance: boolean;
}

export interface Replica {
  readonly uuid: string;
  readonly zone?: string | undefined;
}

export interface ReplicaView {
  readonly leader: string | undefined;
  /** Of who asks. */
  readonly zone: string | undefined;
  /** Grows with each question. */
  readonly turn: number;
  /** It has failed a moment ago: asked last. */
  readonly isAvoided: (uuid: string) => boolean;
}

export function orderReplicas(
  replicas: readonly Replica[],
  { preferReplica, balance }: ReplicaChoice,
  { leader, zone, turn, isAvoided }: ReplicaView,
): readonly string[] {
  const distance = (replica: Replica): number => (balance || replica.zone === zone ? 0 : 1);
  const rank = (replica: Replica): number =>
    (isAvoided(replica.uuid) ? 4 : 0) +
    (preferReplica && replica.uuid === leader ? 2 : 0) +
    distance(replica);
  const ordered = replicas.toSorted((a, b) => rank(a) - rank(b)).map(({ uuid }) => uuid);
  if (!balance) return ordered;
  const least = Math.min(...replicas.map(rank));
  const equals = replicas.filter((replica) => rank(replica) === least).length;
  const first = equals === 0 ? 0 : turn % equals;
  return [...ordered.slice(first, equals), ...ordered.slice(0, first), ...ordered.slice(equals)];
}
