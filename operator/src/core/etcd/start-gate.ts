/**
 * Starts the members of a new etcd only once all their pods have IP addresses.
 *
 * etcd looks up its peers as soon as it starts, but Kubernetes publishes a pod's name only after the pod has an address.
 * DNS caches remember the failed lookup, commonly for 30 s, and so keep the members apart for that long.
 *
 * The etcd image has no shell that could wait, and a scheduling gate would also delay the address. So the container has
 * a mount whose `subPathExpr` comes from an annotation. The kubelet sets up the pod's network, but creates the container
 * only when the operator has added that annotation.
 */
import type { Pod, PodSpec } from '../../api/kube-object.ts';
import { MEMORY } from '../resources/names.ts';
import { act, type Verdict } from '../verdict.ts';

const VOLUME = 'start-gate';
/** The kubelet's message for a waiting pod is "missing value for", followed by this name. */
const VARIABLE = 'WAITING_FOR_ADDRESSES_OF_ETCD_PEERS';
/** The value of the annotation, which must name a file in the volume. */
export const GATE_OPEN = 'open';
/** A member whose peers still have no address after this time starts anyway, because a majority is enough. */
const WAIT_MS_MAX = 45_000;

/** Adds the gate to the first container of a pod. */
export function withStartGate(spec: PodSpec): PodSpec {
  const [etcd, ...others] = spec.containers;
  if (etcd === undefined) return spec;
  const fieldPath = `metadata.annotations['${MEMORY.etcdStartGate}']`;
  const mount = {
    name: VOLUME,
    mountPath: `/var/lib/${VOLUME}`,
    subPathExpr: `$(${VARIABLE})`,
    readOnly: true,
  };
  const items = [{ path: GATE_OPEN, fieldRef: { fieldPath: 'metadata.name' } }];
  const volume = { name: VOLUME, downwardAPI: { items } };
  const gated = {
    ...etcd,
    env: [...(etcd.env ?? []), { name: VARIABLE, valueFrom: { fieldRef: { fieldPath } } }],
    volumeMounts: [...(etcd.volumeMounts ?? []), mount],
  };
  return { ...spec, containers: [gated, ...others], volumes: [...(spec.volumes ?? []), volume] };
}

export function openStartGates(
  nowMs: number,
  members: readonly (Pod | undefined)[],
): readonly Verdict[] {
  const haveAddresses = members.every((pod) => pod?.status?.podIP !== undefined);
  const actions = members
    .filter((pod) => pod !== undefined)
    .filter((pod) => isAtGate(pod) && (haveAddresses || ageMs(nowMs, pod) > WAIT_MS_MAX))
    .map(({ metadata: { name } }) => ({ kind: 'open-start-gate', name }) as const);
  return actions.length === 0 ? [] : [act(actions, 'StartingEtcd', 'Starting the etcd members.')];
}

/** Whether the pod has a gate, and is so new that it may still be waiting there or just starting. */
export function isStarting(nowMs: number, pod: Pod | undefined): boolean {
  return pod !== undefined && hasGate(pod) && ageMs(nowMs, pod) <= WAIT_MS_MAX;
}

function ageMs(nowMs: number, { metadata }: Pod): number {
  return nowMs - Date.parse(metadata.creationTimestamp ?? '');
}

function hasGate({ spec }: Pod): boolean {
  return (spec.volumes ?? []).some(({ name }) => name === VOLUME);
}

function isAtGate(pod: Pod): boolean {
  const { metadata, status } = pod;
  return (
    metadata.annotations?.[MEMORY.etcdStartGate] !== GATE_OPEN &&
    hasGate(pod) &&
    (status?.containerStatuses ?? []).some(({ state }) => state?.['waiting'] !== undefined)
  );
}
