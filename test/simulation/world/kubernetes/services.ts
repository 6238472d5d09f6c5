/** Does the work of CoreDNS and kube-proxy: it resolves Services and their pods, and leads connections to ready pods. */
import {
  type NodeApi,
  type ObjectName,
  PODS,
  SERVICES,
} from '../../../../cli/src/embedded/node/node-api.ts';
import {
  hasLabels,
  isReady,
  isTerminating,
  type Pod,
  type Service,
  type ServicePort,
} from '../../../../cli/src/embedded/node/objects.ts';
import type { SeededRandom } from '../../../../runtime/src/testing/seeded-random.ts';
import type { Network } from '../network/network.ts';
import type { World } from '../world.ts';

const NAME = /^(?:([^.]+)\.)?([^.]+)\.([^.]+)\.svc(?:\.cluster\.local)?\.?$/;

export class Services {
  readonly #api: NodeApi;
  readonly #network: Network;
  readonly #random: SeededRandom;
  readonly #clusterIps = new Map<string, string>();

  constructor({ network, time }: World, api: NodeApi) {
    this.#api = api;
    this.#network = network;
    this.#random = time.random('services');
  }

  resolve(host: string): readonly string[] | undefined {
    const [, hostname, name = '', namespace = ''] = NAME.exec(host) ?? [];
    const service = this.#api.get(SERVICES, { namespace, name });
    if (service === undefined) return undefined;
    // The API server allocates no cluster IPs, so this field tells the operator's headless Services from its others.
    if (hostname === undefined && service.spec.publishNotReadyAddresses !== true)
      return [this.#clusterIpOf(service)];
    const ips = this.#endpointsOf(service.metadata)
      .filter(
        ({ spec }) =>
          hostname === undefined || (spec.hostname === hostname && spec.subdomain === name),
      )
      .flatMap(({ status }) => status?.podIP ?? []);
    return ips.length === 0 ? undefined : ips;
  }

  #clusterIpOf({ metadata, spec }: Service): string {
    const key = `${metadata.namespace}/${metadata.name}`;
    const known = this.#clusterIps.get(key);
    if (known !== undefined) return known;
    const ip = `172.20.0.${this.#clusterIps.size + 1}`;
    this.#clusterIps.set(key, ip);
    for (const port of spec.ports ?? [])
      this.#network.forward(`${ip}:${port.port}`, () => this.#choose(metadata, port));
    return ip;
  }

  #choose(service: ObjectName, { port, targetPort = port }: ServicePort): string | undefined {
    const pods = this.#endpointsOf(service);
    // kube-proxy uses terminating pods that are still ready only if there are no others.
    const candidates = pods.every(isTerminating) ? pods : pods.filter((pod) => !isTerminating(pod));
    if (candidates.length === 0) return undefined;
    const { spec, status } = this.#random.pick(candidates);
    const named = spec.containers[0]?.ports?.find(({ name }) => name === targetPort);
    return `${status?.podIP}:${named?.containerPort ?? targetPort}`;
  }

  #endpointsOf(service: ObjectName): readonly Pod[] {
    const { selector, publishNotReadyAddresses } = this.#api.get(SERVICES, service)?.spec ?? {};
    if (selector === undefined) return [];
    return this.#api
      .list(PODS)
      .filter((pod) => pod.metadata.namespace === service.namespace && hasLabels(pod, selector))
      .filter((pod) => publishNotReadyAddresses === true || isReady(pod));
  }
}
