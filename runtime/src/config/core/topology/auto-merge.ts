import { type ClusterConfig, topologySchema } from '../../../contract/cluster-config.ts';
import type { ConfigPatch, Refusal } from '../../../contract/two-phase.ts';
import { topologyOf } from '../read-sections.ts';

/** Returns the refusal for a patch that adds `auto_merge` while an instance runs a release without it. */
export function refuseNewAutoMerge(
  patch: ConfigPatch,
  active: ClusterConfig | undefined,
): Refusal | undefined {
  const before = topologyOf(active).replicasets;
  const after = topologySchema.safeParse(patch['topology']).data?.replicasets ?? {};
  const uuid = Object.keys(after).find(
    (one) => after[one]?.auto_merge !== undefined && before[one]?.auto_merge === undefined,
  );
  if (uuid === undefined) return undefined;
  return {
    code: 'NOT_SUPPORTED',
    field: `sections.topology.replicasets.${uuid}.auto_merge`,
    message:
      'auto_merge can be set only when every instance runs a version that supports it. Upgrade the others first.',
  };
}
