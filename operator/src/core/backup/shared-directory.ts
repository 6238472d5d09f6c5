/** Finds out whether `spec.backup.destination.directory` is private to a pod, in which case it is lost with that pod. */

import type { Pod } from '../../api/kube-object.ts';
import { ANNOTATIONS, LABELS } from '../../api/names.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { DATA_VOLUME } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Reason, Verdict } from '../verdict.ts';

/** Kubernetes creates a volume of one of these kinds for each pod. */
const PRIVATE_VOLUMES = [
  'emptyDir',
  'ephemeral',
  'configMap',
  'secret',
  'projected',
  'downwardAPI',
];

export function explainPrivateDirectory({
  cluster,
  pods,
}: {
  readonly cluster: Cluster;
  readonly pods: readonly Pod[];
}): Reason | undefined {
  const directory = cluster.spec.backup?.destination.directory;
  if (directory === undefined) return undefined;
  const [pod] = pods
    .filter(({ metadata }) => metadata.labels?.[LABELS.replicaSet] !== undefined)
    .filter((one) => isInContainer(one) && isPrivate(one, directory))
    .map(({ metadata }) => metadata.name)
    .toSorted();
  if (pod === undefined) return undefined;
  return {
    reason: 'DirectoryNotShared',
    message:
      `spec.backup.destination.directory ${directory} is not on a shared volume in pod ${pod}, so its files ` +
      'are lost with that pod: use s3 or claimName instead, or mount a shared volume there with spec.podTemplate.',
  };
}

export function reportPrivateDirectory(snapshot: ClusterSnapshot): readonly Verdict[] {
  const problem = explainPrivateDirectory(snapshot);
  return problem === undefined ? [] : [{ kind: 'complain', ...problem }];
}

/** The pods of `tonearm up` are processes that share the files of one machine. They are marked so before they run. */
function isInContainer({ metadata: { annotations = {} }, status }: Pod): boolean {
  const isLocal = ANNOTATIONS.httpAddress in annotations || ANNOTATIONS.localPorts in annotations;
  return status?.phase === 'Running' && !isLocal;
}

function isPrivate({ spec }: Pod, directory: string): boolean {
  const [container] = spec.containers;
  if (container === undefined) return false;
  const mount = (container.volumeMounts ?? [])
    .filter(({ mountPath }) => asFolder(directory).startsWith(asFolder(mountPath)))
    .toSorted((a, b) => b.mountPath.length - a.mountPath.length)[0];
  const volume = spec.volumes?.find(({ name }) => name === mount?.name);
  if (volume === undefined || volume.name === DATA_VOLUME) return true;
  const hasOwnFolder = (container.env ?? []).some(
    ({ name, valueFrom }) =>
      mount?.subPathExpr?.includes(`$(${name})`) === true &&
      /^metadata\.(name|uid)$/.test(valueFrom?.fieldRef?.fieldPath ?? ''),
  );
  return hasOwnFolder || PRIVATE_VOLUMES.some((kind) => kind in volume);
}

function asFolder(path: string): string {
  return new URL(`file://${`/${path}/`.replaceAll(/\/+/g, '/')}`).pathname;
}
