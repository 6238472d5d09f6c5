/**
 * A storage class of node-local volumes. A PVC is bound once its pod has a node, and its PersistentVolume is pinned to
 * that node. A PVC that is deleted stays until no scheduled pod uses it.
 */
import {
  type NodeApi,
  type NodeResource,
  PVCS,
} from '../../../../cli/src/embedded/node/node-api.ts';
import {
  isTerminating,
  type NodeObject,
  type Pod,
  type Pvc,
} from '../../../../cli/src/embedded/node/objects.ts';
import { parseBytes } from '../../../../operator/src/api/quantity.ts';
import { Volume } from '../machine/volume.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { claimNamesOf, HOSTNAME_LABEL } from './objects.ts';

interface PersistentVolume extends NodeObject {
  readonly spec: { readonly persistentVolumeReclaimPolicy: string };
  readonly status?: { readonly phase: string };
}

interface LocalVolume {
  readonly node: string;
  readonly volume: Volume;
}

const PVS: NodeResource<PersistentVolume> = {
  group: '',
  version: 'v1',
  plural: 'persistentvolumes',
  kind: 'PersistentVolume',
};
const PROTECTION = 'kubernetes.io/pvc-protection';

export class LocalVolumes {
  readonly #time: VirtualTime;
  readonly #api: NodeApi;
  readonly #volumes = new Map<string, LocalVolume>();

  constructor(time: VirtualTime, api: NodeApi) {
    this.#time = time;
    this.#api = api;
  }

  ofClaim(namespace: string, name: string): LocalVolume | undefined {
    return this.#volumes.get(this.#api.get(PVCS, { namespace, name })?.spec.volumeName ?? '');
  }

  reconcile(pods: readonly Pod[]): void {
    for (const pvc of this.#api.list(PVCS)) {
      const { namespace, name, finalizers = [] } = pvc.metadata;
      const node = pods.find(
        (pod) => pod.metadata.namespace === namespace && claimNamesOf(pod).includes(name),
      )?.spec.nodeName;
      if (isTerminating(pvc) && node === undefined) {
        const metadata = { finalizers: finalizers.filter((one) => one !== PROTECTION) };
        this.#api.patch(PVCS, pvc.metadata, { body: { metadata } });
      } else if (pvc.spec.volumeName !== undefined) this.#resize(pvc, pvc.spec.volumeName);
      else if (node !== undefined) this.#provision(pvc, node);
    }
    this.#reclaim();
  }

  #provision(pvc: Pvc, node: string): void {
    const { namespace, name, uid, finalizers = [] } = pvc.metadata;
    // A shared PVC holds backups, which the world's object stores keep. It must not pin its pods to one node.
    if (pvc.spec.accessModes?.includes('ReadWriteMany') === true) return;
    const volumeName = `pvc-${uid}`;
    this.#volumes.set(volumeName, { node, volume: new Volume(this.#time, name) });
    const matchExpressions = [{ key: HOSTNAME_LABEL, operator: 'In', values: [node] }];
    this.#api.create(PVS, {
      metadata: { namespace: '', name: volumeName },
      spec: {
        claimRef: { namespace, name, uid },
        local: { path: `/volumes/${volumeName}` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
        persistentVolumeReclaimPolicy: 'Delete',
      },
    });
    const metadata = { finalizers: [...finalizers, PROTECTION] };
    this.#api.patch(PVCS, pvc.metadata, { body: { metadata, spec: { volumeName } } });
    this.#resize(pvc, volumeName);
  }

  #resize({ metadata, spec, status }: Pvc, name: string): void {
    const capacity = spec.resources?.requests;
    const found = this.#volumes.get(name);
    if (found === undefined || capacity?.['storage'] === status?.capacity?.['storage']) return;
    found.volume.capacityBytes = parseBytes(String(capacity?.['storage']));
    this.#api.patch(PVS, { namespace: '', name }, { body: { spec: { capacity } } });
    const body = { status: { phase: 'Bound', accessModes: spec.accessModes, capacity } };
    this.#api.patch(PVCS, metadata, { body, subresource: 'status' });
  }

  #reclaim(): void {
    const bound = new Set(this.#api.list(PVCS).map(({ spec }) => spec.volumeName));
    for (const pv of this.#api.list(PVS)) {
      const { name } = pv.metadata;
      const phase = bound.has(name) ? 'Bound' : 'Released';
      if (phase === 'Released' && pv.spec.persistentVolumeReclaimPolicy === 'Delete') {
        this.#api.delete(PVS, pv);
        this.#volumes.get(name)?.volume.lose();
        this.#volumes.delete(name);
      } else if (pv.status?.phase !== phase) {
        this.#api.patch(
          PVS,
          { namespace: '', name },
          { body: { status: { phase } }, subresource: 'status' },
        );
      }
    }
  }
}
