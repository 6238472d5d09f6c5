/** What the operator needs to know about a PersistentVolume before it replaces one. */
import type {
  NodeSelectorTerm,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../api/kube-object.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import type { MountFailure } from './mount-failures.ts';

export interface VolumeFacts {
  /** `absent` means that there is no PersistentVolume, as under `tonearm up`. */
  readonly reclaim: 'retained' | 'deleted' | 'absent' | 'forbidden';
  /** Undefined unless the volume is node-local and the operator may read nodes. */
  readonly node?: VolumeNode | undefined;
  readonly mountFailure?: MountFailure;
}

interface VolumeNode {
  readonly name: string;
  readonly isGone: boolean;
  /** Whether the Node object was created after the volume, as when a machine is reinstalled under its name. */
  readonly isNewer?: boolean;
}

/** Whether the volume is replaced if this lasts. A newer Node alone proves nothing, because it may have kept its disk. */
export function isLost({ node, mountFailure }: VolumeFacts): boolean {
  return node?.isGone === true || (node?.isNewer === true && mountFailure?.blamesDisk === true);
}

/** A Node's name, or the value of a label that only one Node has. */
export interface Host {
  readonly name: string;
  readonly label?: string;
}

/** Any other label, such as a zone, can select further nodes that would reach the same volume. */
const HOST_LABELS = [
  'kubernetes.io/hostname',
  'openebs.io/nodeid',
  'openebs.io/nodename',
  'topology.hostpath.csi/node',
  'topology.localdisk.csi.acstor.io/node',
  'topology.topolvm.io/node',
];

/** By default this driver gives its volumes no node affinity, and records their node itself. */
const AZURE_LOCAL = 'localdisk.csi.acstor.io';

const CLOUD_DISK_DRIVERS = [
  'disk.csi.azure.com',
  'ebs.csi.aws.com',
  'ebs.csi.eks.amazonaws.com',
  'pd.csi.storage.gke.io',
];

/** Whether the PVC itself shows that its volume outlives a node. */
export function isCloudDisk({ metadata: { annotations } }: PersistentVolumeClaim): boolean {
  return CLOUD_DISK_DRIVERS.includes(
    annotations?.['volume.kubernetes.io/storage-provisioner'] ?? '',
  );
}

/** Returns the only host that can mount the volume, if there is one. The terms of an affinity are alternatives. */
export function pinnedHost(
  { metadata, spec }: Pick<PersistentVolume, 'metadata' | 'spec'>,
  furtherLabels: readonly string[] = [],
): Host | undefined {
  if (spec.nodeAffinity === undefined) return hostOfAzureDisk({ metadata, spec });
  const labels = [...HOST_LABELS, ...furtherLabels];
  const terms = spec.nodeAffinity.required?.nodeSelectorTerms ?? [];
  const [first, ...others] = terms.map((term) => hostOf(term, labels));
  const isSame = others.every((one) => one?.name === first?.name && one?.label === first?.label);
  return isSame ? first : undefined;
}

function hostOfAzureDisk({
  metadata,
  spec: { csi },
}: Pick<PersistentVolume, 'metadata' | 'spec'>): Host | undefined {
  if (csi?.driver !== AZURE_LOCAL) return undefined;
  const name =
    metadata.annotations?.[`${AZURE_LOCAL}/selected-node`] ||
    csi.volumeAttributes?.[`${AZURE_LOCAL}/selected-initial-node`];
  return name ? { name } : undefined;
}

function hostOf(
  { matchExpressions = [], matchFields = [] }: NodeSelectorTerm,
  labels: readonly string[],
): Host | undefined {
  for (const { key, operator, values = [] } of [...matchFields, ...matchExpressions]) {
    const [name] = values;
    if (operator !== 'In' || name === undefined || values.length > 1) continue;
    if (key === 'metadata.name') return { name };
    if (labels.includes(key)) return { name, label: key };
  }
  return undefined;
}

/** The annotation holds the PVC's UID, so that it means nothing on a PVC that a backup tool has recreated. */
export function isReplacementRequested({ metadata }: PersistentVolumeClaim): boolean {
  return metadata.uid !== undefined && metadata.annotations?.[ANNOTATIONS.replace] === metadata.uid;
}
