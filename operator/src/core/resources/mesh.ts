/** What Services and NetworkPolicies need so that a cluster works in a service mesh such as Istio. */
import type { Pod } from '../../api/kube-object.ts';

/**
 * Tells a mesh proxy to forward a Service port's bytes without reading them. Otherwise Istio takes a port named `http`
 * for plaintext HTTP, and rejects TLS on it. On other ports it waits for the client's first bytes to detect the
 * protocol, but in the binary protocol the server speaks first.
 */
export const OPAQUE = { appProtocol: 'tcp' } as const;

/**
 * The port through which Istio's ambient mode tunnels all traffic to a pod. A NetworkPolicy sees this port instead of
 * the one that the client dialed. Outside such a mesh, nothing listens on it.
 */
export const AMBIENT_TUNNEL_PORT = 15008;

/** Whether Istio has injected its proxy into the pod. The injector leaves this annotation on every such pod. */
export function hasIstioSidecar({ metadata }: Pod): boolean {
  return metadata.annotations?.['sidecar.istio.io/status'] !== undefined;
}
