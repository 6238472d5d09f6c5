/** The objects and fields that a cluster of several nodes needs beyond those of `tonearm up`. */
import {
  NODES as BARE_NODES,
  type NodeApi,
  type NodeResource,
} from '../../../../cli/src/embedded/node/node-api.ts';
import type { NodeObject, Pod } from '../../../../cli/src/embedded/node/objects.ts';
import type { Node, StatusCondition } from '../../../../operator/src/api/kube-object.ts';

export type ClusterNode = NodeObject & Pick<Node, 'spec' | 'status'>;
type WithConditions = NodeObject & Pick<Node, 'status'>;

export const NODES: NodeResource<ClusterNode> = BARE_NODES;
export const HOSTNAME_LABEL = 'kubernetes.io/hostname';

export function conditionOf(object: WithConditions, type: string): StatusCondition | undefined {
  return object.status?.conditions?.find((one) => one.type === type);
}

export function isNodeReady(node: ClusterNode): boolean {
  return conditionOf(node, 'Ready')?.status === 'True';
}

/** Writes a condition, unless the object has it already. */
export function setCondition(
  api: NodeApi,
  resource: NodeResource<NodeObject>,
  object: WithConditions,
  condition: StatusCondition,
): void {
  const known = conditionOf(object, condition.type);
  const isSame = known?.status === condition.status;
  if (isSame && known.message === condition.message) return;
  const now = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
  const lastTransitionTime = isSame ? known.lastTransitionTime : now;
  const others = object.status?.conditions?.filter((one) => one !== known) ?? [];
  const status = { conditions: [...others, { ...condition, lastTransitionTime }] };
  api.patch(resource, object.metadata, { body: { status }, subresource: 'status' });
}

export function claimNamesOf({ spec }: Pod): readonly string[] {
  return (spec.volumes ?? []).flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []);
}
