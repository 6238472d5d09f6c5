/** The part of a Cluster's status that its instances show in the Web UI, and the addresses of their pods. */

import type { OperatorStatus } from '@tonearm/runtime/internal/contract';
import { LABELS } from '../../api/names.ts';
import type { ClusterStatus } from '../../api/v1alpha1/cluster.ts';
import { podHost, podIp } from '../pods/pod-address.ts';
import { memberHost } from '../resources/build-etcd.ts';
import { namespaceOf, ordinalOf } from '../resources/names.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { enforcedSize } from '../spec/set-sizes.ts';
import { countOf, isTemplated } from '../spec/wanted-sets.ts';

/** Builds the status to send to instances. It omits fields that change often or that instances already know. */
export function statusForInstances(
  snapshot: ClusterSnapshot,
  { instances = 0, rollout, conditions = [] }: ClusterStatus,
): OperatorStatus {
  const { cluster, replicaSets } = snapshot;
  const counts = cluster.spec.replicaSets.map((template) => countOf(snapshot, template));
  const templates = replicaSets
    .filter((set) => isTemplated(snapshot, set))
    .flatMap((set) => {
      const name = set.metadata.labels?.[LABELS.template] ?? '';
      const index = cluster.spec.replicaSets.findIndex((template) => template.name === name);
      const template = cluster.spec.replicaSets[index];
      if (template === undefined) return [];
      const replicas = enforcedSize(cluster, template, { replicas: set.spec.replicas, found: set });
      const sizes = { count: counts[index], maxCount: template.autoscaling?.maxCount, replicas };
      return [[set.metadata.name, { name, index, ...sizes }] as const];
    });
  return {
    namespace: namespaceOf(cluster),
    cluster: cluster.metadata.name,
    instances,
    templates: Object.fromEntries(templates),
    prioritized: replicaSets
      .filter(({ spec }) => (spec.failoverPriority ?? []).length > 0)
      .map(({ metadata }) => metadata.name),
    images: imagesOf(snapshot),
    addresses: addressesOf(snapshot),
    rollout,
    conditions: conditions.map(({ type, status, reason, message }) => ({
      type,
      status,
      reason,
      message,
    })),
  };
}

function addressesOf({ cluster, pods, instances }: ClusterSnapshot): Record<string, string> {
  // Only the instances know the addresses of an external etcd.
  const addresses = new Map(
    instances.flatMap((one) => Object.entries(statusOf(one)?.providerAddresses ?? {})),
  );
  for (const pod of pods) {
    const { name, labels } = pod.metadata;
    const [component, address] = [labels?.[LABELS.component], podIp(pod)];
    if (address === undefined) continue;
    if (component === 'instance') addresses.set(podHost(pod), address);
    if (component === 'etcd') addresses.set(memberHost(cluster, ordinalOf(name) ?? 0), address);
  }
  return Object.fromEntries([...addresses].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function imagesOf({ pods }: ClusterSnapshot): Record<string, string[]> {
  const images = new Map<string, string[]>();
  for (const { metadata, spec } of pods) {
    const image = spec.containers.find(({ name }) => name === 'instance')?.image;
    if (image !== undefined) images.set(image, [...(images.get(image) ?? []), metadata.name]);
  }
  return Object.fromEntries([...images].map(([image, names]) => [image, names.toSorted()]));
}
