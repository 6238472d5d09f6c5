/** The vshard groups that a Cluster declares. Each has its own buckets. */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';

export interface WantedGroup {
  readonly name: string;
  readonly bucketCount: number;
}

export function wantedGroups({ spec }: Cluster): readonly WantedGroup[] {
  return [{ name: 'default', bucketCount: spec.bucketCount }, ...(spec.vshardGroups ?? [])];
}
