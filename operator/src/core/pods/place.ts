/**
 * The zone and node of an instance, which failover needs for a preferred zone and for spreading leaders
 * (`docs/guides/failover.md`).
 *
 * A zone that the spec sets for the individual instance takes precedence. Next comes the zone of the pod's current
 * node, which can change when the pod is rescheduled. The ReplicaSet's zone applies if the node has none.
 */
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { PodSlot } from './pod-slots.ts';

export interface Place {
  /** The instance's zone, or an empty string if it has none. */
  readonly zone: string;
  /**
   * All the labels that the instance should have in the cluster config, including those that the operator did not set.
   */
  readonly labels: Readonly<Record<string, string>>;
}

export function placeOf(
  { nodeZones }: Pick<ClusterSnapshot, 'nodeZones'>,
  { spec }: ReplicaSet,
  { server, instance }: Pick<PodSlot, 'server' | 'instance'>,
): Place {
  const { node = '' } = instance ?? {};
  const declared = spec.instances?.find(({ ordinal }) => ordinal === instance?.ordinal);
  return {
    zone: declared?.zone ?? nodeZones.get(node) ?? spec.zone ?? '',
    labels: { ...server?.labels, ...(node === '' ? {} : { node }) },
  };
}
