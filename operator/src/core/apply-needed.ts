/**
 * Returns the action that applies a Kubernetes object, unless the object is already as desired or belongs to someone
 * else. This is the only function that creates `apply` actions, so every one of them has passed these checks.
 */

import type { KubeObject } from '../api/kube-object.ts';
import { identifyRewritten, needsApply } from './diff/needs-apply.ts';
import { findNamed } from './lookup.ts';
import { withInheritedMetadata } from './resources/inherited-metadata.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { controllerOf, ownershipOf } from './spec/wanted-sets.ts';
import type { Action, AppliedKind, Intent } from './verdict.ts';

export function applyNeeded(
  snapshot: ClusterSnapshot,
  resource: AppliedKind,
  own: Intent,
): readonly Action[] {
  const objects: readonly KubeObject[] = snapshot[resource];
  const found = findNamed(objects, own.metadata.name);
  const intent = withInheritedMetadata(snapshot.cluster, own, found);
  const owner = controllerOf(intent)?.uid;
  const ownership = ownershipOf(found, snapshot.cluster.metadata.name, owner);
  if (ownership === 'foreign' || ownership === 'leaving' || !needsApply(intent, found)) return [];
  if (found !== undefined && snapshot.rewritten.has(identifyRewritten(intent, found))) return [];
  return [{ kind: 'apply', resource, intent }];
}
