/**
 * Adds a Cluster's `spec.inheritedMetadata` to the objects that the operator creates. A key that an object sets itself,
 * such as one from a `podTemplate`, wins.
 *
 * Server-side apply removes a key that is no longer sent. Pods, PVCs and Secrets are patched instead, so an annotation on
 * each of them lists the keys that it has inherited.
 */

import { z } from 'zod';
import type { KubeObject, StatefulSet } from '../../api/kube-object.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { Intent } from '../verdict.ts';
import { MEMORY } from './names.ts';

const KINDS = ['labels', 'annotations'] as const;
type Kind = (typeof KINDS)[number];

export type Metadata = { readonly [K in Kind]?: Readonly<Record<string, string>> | undefined };
/** A null value removes the key. */
export type MetadataPatch = Readonly<Record<Kind, Readonly<Record<string, string | null>>>>;

const keysSchema = z.object({ labels: z.array(z.string()), annotations: z.array(z.string()) });

/** Kubernetes does not allow editing the PVC templates of `found`, the existing object, so those stay as they are. */
export function withInheritedMetadata(
  cluster: Cluster,
  intent: Intent,
  found?: KubeObject,
): Intent {
  const { inheritedMetadata } = cluster.spec;
  if (inheritedMetadata === undefined) return intent;
  const metadata = merge(inheritedMetadata, intent.metadata);
  if (intent.kind !== 'StatefulSet') return { ...intent, metadata };
  const spec = intent['spec'] as StatefulSet['spec'];
  const inherit = <T extends { readonly metadata: Metadata }>(template: T): T => ({
    ...template,
    metadata: withTrackedMetadata(cluster, template.metadata),
  });
  const pvcs = found === undefined ? spec.volumeClaimTemplates?.map(inherit) : undefined;
  return {
    ...intent,
    metadata,
    spec: {
      ...spec,
      template: inherit(spec.template),
      ...(pvcs && { volumeClaimTemplates: pvcs }),
    },
  };
}

/** Returns the metadata of a new object that is later kept up to date with `patchFor`. */
export function withTrackedMetadata<T extends Metadata>({ spec }: Cluster, own: T): T {
  const inherited = withoutKeysOf(spec.inheritedMetadata ?? {}, own);
  const keys = describeKeys(inherited);
  if (keys === undefined) return own;
  const annotations = { ...inherited.annotations, [MEMORY.inheritedKeys]: keys };
  return merge({ ...inherited, annotations }, own);
}

/** Returns the labels and annotations that an object or a template has inherited. */
export function inheritedPart(metadata: Metadata): Metadata {
  const keys = readKeys(metadata);
  return select(metadata, (kind, key) => keys[kind].includes(key));
}

/** Returns the labels and annotations that an object or a template has not inherited. */
export function ownPart(metadata: Metadata): Metadata {
  return withoutKeysOf(metadata, inheritedPart(metadata));
}

/**
 * Returns the changes after which the object has inherited exactly `inherited`. Keys that `own` has are left alone. The
 * patch is empty if the object is up to date.
 */
export function patchFor(
  present: Metadata,
  inherited: Metadata,
  own: Metadata = {},
): MetadataPatch {
  const wanted = withoutKeysOf(inherited, own);
  const before = readKeys(present);
  const changesOf = (kind: Kind): Record<string, string | null> => ({
    ...Object.fromEntries(before[kind].map((key) => [key, own[kind]?.[key] ?? null])),
    ...wanted[kind],
  });
  return withoutUnchanged(present, {
    labels: changesOf('labels'),
    annotations: {
      ...changesOf('annotations'),
      [MEMORY.inheritedKeys]: describeKeys(wanted) ?? null,
    },
  });
}

/** Whether a template has inherited exactly what the Cluster passes on now. */
export function hasInherited({ spec }: Cluster, template: Metadata): boolean {
  return isEmptyPatch(patchFor(template, spec.inheritedMetadata ?? {}, ownPart(template)));
}

export function withoutUnchanged(present: Metadata, patch: MetadataPatch): MetadataPatch {
  const changed = (kind: Kind): Record<string, string | null> =>
    Object.fromEntries(
      Object.entries(patch[kind]).filter(
        ([key, value]) => (present[kind]?.[key] ?? null) !== value,
      ),
    );
  return { labels: changed('labels'), annotations: changed('annotations') };
}

export function isEmptyPatch(patch: MetadataPatch): boolean {
  return KINDS.every((kind) => Object.keys(patch[kind]).length === 0);
}

function merge<T extends Metadata>(inherited: Metadata, own: T): T {
  const kinds = KINDS.filter((kind) => Object.keys(inherited[kind] ?? {}).length > 0);
  const merged = kinds.map((kind) => [kind, { ...inherited[kind], ...own[kind] }] as const);
  return { ...own, ...Object.fromEntries(merged) };
}

function withoutKeysOf(metadata: Metadata, other: Metadata): Metadata {
  return select(metadata, (kind, key) => !Object.hasOwn(other[kind] ?? {}, key));
}

function select(metadata: Metadata, isKept: (kind: Kind, key: string) => boolean): Metadata {
  const kept = (kind: Kind): Record<string, string> =>
    Object.fromEntries(Object.entries(metadata[kind] ?? {}).filter(([key]) => isKept(kind, key)));
  return { labels: kept('labels'), annotations: kept('annotations') };
}

function describeKeys(metadata: Metadata): string | undefined {
  const [labels = [], annotations = []] = KINDS.map((kind) =>
    Object.keys(metadata[kind] ?? {}).toSorted(),
  );
  return labels.length + annotations.length === 0
    ? undefined
    : JSON.stringify({ labels, annotations });
}

function readKeys({ annotations }: Metadata): Readonly<Record<Kind, readonly string[]>> {
  const none = { labels: [], annotations: [] };
  const text = annotations?.[MEMORY.inheritedKeys];
  if (text === undefined) return none;
  try {
    return keysSchema.parse(JSON.parse(text));
  } catch {
    // Somebody has edited the annotation, and the next patch replaces it.
    return none;
  }
}
