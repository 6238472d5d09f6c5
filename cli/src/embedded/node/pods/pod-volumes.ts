/**
 * Creates the local folders that stand in for a pod's volumes. Each PVC has a folder that lasts as long as the PVC. The
 * pod's own folder holds its Secrets, ConfigMaps and scratch space, and is deleted with the pod. Only the OS user who
 * runs `tonearm up` can read these folders.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { equalJson } from '../../api/json.ts';
import { CONFIG_MAPS, type NodeApi, PVCS, SECRETS } from '../node-api.ts';
import type { KeyedData, Labels, Pod, Pvc, Volume } from '../objects.ts';

export type FoldersVerdict =
  | { readonly kind: 'complete'; readonly folders: Labels }
  | { readonly kind: 'incomplete'; readonly reason: string };

type VolumeVerdict = { readonly folder: string } | { readonly missing: string };

/** The path at which an instance keeps its files. If the pod mounts no volume there, it gets a scratch folder. */
const SCRATCH_MOUNT_PATH = '/var/lib/tonearm';

export class PodVolumes {
  readonly #api: NodeApi;
  readonly #directory: string;

  constructor(api: NodeApi, directory: string) {
    this.#api = api;
    this.#directory = directory;
  }

  /**
   * Creates the folders of the pod's volumes, or returns which PVC, Secret or ConfigMap is missing. Calling it again
   * updates the files of Secrets and ConfigMaps.
   */
  prepare(pod: Pod): FoldersVerdict {
    const container = pod.spec.containers[0];
    const folders: Record<string, string> = {
      [SCRATCH_MOUNT_PATH]: madeFolder(path.join(this.podFolder(pod), 'scratch')),
    };
    for (const mount of container?.volumeMounts ?? []) {
      const volume = pod.spec.volumes?.find(({ name }) => name === mount.name);
      if (volume === undefined) {
        return { kind: 'incomplete', reason: `the pod has no volume named ${mount.name}` };
      }
      const verdict = this.#prepareVolume(pod, volume);
      if ('missing' in verdict) return { kind: 'incomplete', reason: verdict.missing };
      folders[mount.mountPath] =
        mount.subPath === undefined
          ? verdict.folder
          : madeFolder(path.join(verdict.folder, mount.subPath));
    }
    return { kind: 'complete', folders };
  }

  /** Marks every PVC as bound at once, because a local volume is only a folder. */
  bindPvcs(): void {
    for (const pvc of this.#api.list(PVCS)) {
      const requested = pvc.spec.resources?.requests ?? {};
      const status = {
        phase: 'Bound',
        accessModes: pvc.spec.accessModes ?? ['ReadWriteOnce'],
        capacity: requested,
      };
      if (pvc.spec.volumeName === undefined) {
        const volumeName = `local-${pvc.metadata.uid}`;
        this.#api.patch(PVCS, pvc.metadata, { body: { spec: { volumeName } } });
      }
      if (equalJson(pvc.status, status)) continue;
      this.#api.patch(PVCS, pvc.metadata, { body: { status }, subresource: 'status' });
    }
  }

  podFolder(pod: Pod): string {
    return path.join(this.#directory, 'pods', pod.metadata.uid);
  }

  removePod(pod: Pod): void {
    rmSync(this.podFolder(pod), { recursive: true, force: true });
  }

  removeClaim(pvc: Pvc): void {
    const folder = this.#pvcFolder(pvc);
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  }

  #prepareVolume(pod: Pod, volume: Volume): VolumeVerdict {
    const { namespace } = pod.metadata;
    const own = path.join(this.podFolder(pod), 'volumes', volume.name);
    if (volume.persistentVolumeClaim !== undefined) {
      const name = volume.persistentVolumeClaim.claimName;
      const pvc = this.#api.get(PVCS, { namespace, name });
      const folder = pvc === undefined ? undefined : this.#pvcFolder(pvc);
      if (folder === undefined) {
        return { missing: `persistentvolumeclaim "${name}" not found, or not bound yet` };
      }
      return { folder: madeFolder(folder) };
    }
    if (volume.secret !== undefined) {
      const { secretName: name, optional } = volume.secret;
      const secret = this.#api.get(SECRETS, { namespace, name });
      if (secret === undefined && optional !== true) {
        return { missing: `secret "${name}" not found` };
      }
      return { folder: writeKeys(own, secret, 'base64') };
    }
    if (volume.configMap !== undefined) {
      const { name, optional } = volume.configMap;
      const configMap = this.#api.get(CONFIG_MAPS, { namespace, name });
      if (configMap === undefined && optional !== true) {
        return { missing: `configmap "${name}" not found` };
      }
      return { folder: writeKeys(own, configMap, 'utf8') };
    }
    if (volume.emptyDir !== undefined) return { folder: madeFolder(own) };
    return {
      missing: `volume ${volume.name}: the local node supports only PVCs, Secrets, ConfigMaps and emptyDir`,
    };
  }

  /** Returns the PVC's folder. `volumeName` contains the PVC's UID, so a deleted and recreated PVC starts empty. */
  #pvcFolder(pvc: Pvc): string | undefined {
    const { volumeName } = pvc.spec;
    return volumeName === undefined
      ? undefined
      : path.join(this.#directory, 'volumes', path.basename(volumeName));
  }
}

function madeFolder(folder: string): string {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return folder;
}

function writeKeys(
  folder: string,
  object: KeyedData | undefined,
  encoding: BufferEncoding,
): string {
  madeFolder(folder);
  for (const [key, value] of Object.entries(object?.data ?? {})) {
    const file = path.join(folder, path.basename(key));
    const content = Buffer.from(value, encoding);
    if (existsSync(file) && readFileSync(file).equals(content)) continue;
    // The file is renamed into place, so that a reader sees either the old content or the new.
    writeFileSync(`${file}.new`, content, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }
  // Files of removed keys are deleted. If the whole Secret or ConfigMap is gone, its files stay, as with a kubelet.
  const gone =
    object &&
    readdirSync(folder, { withFileTypes: true }).filter(
      (one) => one.isFile() && object.data?.[one.name] === undefined,
    );
  for (const { name } of gone ?? []) rmSync(path.join(folder, name));
  return folder;
}
