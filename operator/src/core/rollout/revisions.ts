/**
 * Reads and records the revisions of one replica set. A revision is one version of its pod settings, such as the image
 * and the resources. A rolling update compares three revisions, of which the last two are stored on the StatefulSet:
 *
 *     declared   the settings in the current specs of the Cluster and the ReplicaSet
 *     applied    the settings that the pod template was built from, and that a new pod therefore gets
 *     stable     the settings with which all pods were healthy when the last update ended; a rollback returns to them
 */
import type { StatefulSet } from '../../api/kube-object.ts';
import { MEMORY } from '../resources/names.ts';
import type { Intent } from '../verdict.ts';
import {
  declaredSettings,
  type Owners,
  type PodSettings,
  parseSettings,
  revisionOf,
} from './pod-settings.ts';

/**
 * The size limit of the pod settings recorded in an annotation, since all annotations of an object may hold only 256
 * KiB. Larger settings are not recorded, so a rollback cannot return to them.
 */
const RECORD_LENGTH_MAX = 64 * 1024;

export interface Revision {
  readonly id: string;
  readonly settings: PodSettings;
}

export interface Revisions {
  readonly declared: Revision;
  readonly applied: string | undefined;
  readonly stable: Revision | undefined;
}

export function readRevisions(owners: Owners, found: StatefulSet | undefined): Revisions {
  const settings = parseSettings(stableSettingsOf(owners.replicaSet, found));
  const stable = settings && toRevision(settings);
  const annotations = found ? found.spec.template.metadata.annotations : settings?.restarts;
  return {
    declared: toRevision(declaredSettings(owners, annotations)),
    applied: found ? annotations?.[MEMORY.revision] : stable?.id,
    stable,
  };
}

/** While a StatefulSet is recreated around its pods, the ReplicaSet's status stands in for its annotation. */
export function stableSettingsOf(
  { status }: Owners['replicaSet'],
  found: StatefulSet | undefined,
): string | undefined {
  return found ? found.metadata.annotations?.[MEMORY.stableSettings] : status?.stableSettings;
}

/** Whether the StatefulSet controller has seen the current pod template. Until then, new pods may get the old one. */
export function isObserved({ metadata, status }: StatefulSet): boolean {
  return (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
}

export interface RevisionRecord extends Pick<Revisions, 'stable'> {
  /** The revision that the StatefulSet's pod template is built from. */
  readonly template: Revision;
}

export function recordRevisions(intent: Intent, record: RevisionRecord): Intent {
  const { template, stable } = record;
  const spec = intent['spec'] as StatefulSet['spec'];
  const { metadata } = spec.template;
  const settings = stable === undefined ? '' : JSON.stringify(stable.settings);
  const isRecorded = settings !== '' && settings.length <= RECORD_LENGTH_MAX;
  const annotations = {
    ...(intent.metadata['annotations'] as Record<string, string> | undefined),
    ...(isRecorded ? { [MEMORY.stableSettings]: settings } : {}),
  };
  const podAnnotations = {
    ...metadata.annotations,
    ...template.settings.restarts,
    [MEMORY.revision]: template.id,
  };
  return {
    ...intent,
    metadata: { ...intent.metadata, annotations },
    spec: {
      ...spec,
      template: { ...spec.template, metadata: { ...metadata, annotations: podAnnotations } },
    },
  };
}

function toRevision(settings: PodSettings): Revision {
  return { id: revisionOf(settings), settings };
}
