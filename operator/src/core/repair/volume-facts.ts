/** What the operator needs to know about a PersistentVolume before it replaces one. */
import type {
  NodeSelectorTerm,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../api/kube-object.ts';
import { ANNOTATIONS } from '../../api/names.ts';

export interface VolumeFacts {
  /** `absent` means that there is no PersistentVolume, as under `tonearm up`. */
  readonly reclaim: 'retained' | 'deleted' | 'absent' | 'forbidden';
  /** Undefined unless the volume is node-local and the operator may read nodes. */
  readonly node?: { readonly name: string; readonly isGone: boolean } | undefined;
}

/** A Node's name, or the value of a label that only one Node has. */
export interface Host {
  readonly name: string;
  readonly label?: string;
}

/** Any other label, such as a zone, can select further nodes that would reach the same volume. */
const HOST_LABELS = [
  'kubernetes.io/hostname',
  'openebs.io/nodename',
  'topology.hostpath.csi/node',
  'topology.topolvm.io/node',
];

/** Returns the only host that can mount the volume, if there is one. The terms of an affinity are alternatives. */
export function pinnedHost({ spec }: PersistentVolume): Host | undefined {
  const [first, ...others] = (spec.nodeAffinity?.required?.nodeSelectorTerms ?? []).map(hostOf);
  const isSame = others.every((one) => one?.name === first?.name && one?.label === first?.label);
  return isSame ? first : undefined;
}

function hostOf({ matchExpressions = [], matchFields = [] }: NodeSelectorTerm): Host | undefined {
  for (const { key, operator, values = [] } of [...matchFields, ...matchExpressions]) {
    const [name] = values;
    if (operator !== 'In' || name === undefined || values.length > 1) continue;
    if (key === 'metadata.name') return { name };
    if (HOST_LABELS.includes(key)) return { name, label: key };
  }
  return undefined;
}

/** The annotation holds the PVC's UID, so that it means nothing on a PVC that a backup tool has recreated. */
export function isReplacementRequested({ metadata }: PersistentVolumeClaim): boolean {
  return metadata.uid !== undefined && metadata.annotations?.[ANNOTATIONS.replace] === metadata.uid;
}
