/** Gives a pod ports on 127.0.0.1 and folders on this machine, and starts its container as a local process. */
import type { EventRecorder } from '../event-recorder.ts';
import { type NodeApi, PODS } from '../node-api.ts';
import { NODE_NAME } from '../node-object.ts';
import {
  type Container,
  isTerminating,
  type LocalPorts as LocalPortsByName,
  type Pod,
  portKey,
} from '../objects.ts';
import type { LocalPorts } from '../processes/local-ports.ts';
import type { ProcessHost } from '../processes/process-host.ts';
import { buildEnvironment, sourcesOf } from './container-environment.ts';
import { probeHttp } from './http-probe.ts';
import type { Images } from './images.ts';
import {
  HTTP_ADDRESS_ANNOTATION,
  LOCAL_PORTS_ANNOTATION,
  localOverrides,
} from './local-address.ts';
import { blocked, type Launch, type PodSandbox } from './pod-sandbox.ts';
import type { PodVolumes } from './pod-volumes.ts';

export interface LocalSandboxParts {
  readonly api: NodeApi;
  readonly events: EventRecorder;
  readonly host: ProcessHost;
  readonly images: Images;
  readonly volumes: PodVolumes;
  readonly ports: LocalPorts;
  logFile(pod: Pod): string;
}

export class LocalSandbox implements PodSandbox {
  readonly ip = '127.0.0.1';
  readonly probe = probeHttp;
  ports: LocalPortsByName = {};
  readonly #parts: LocalSandboxParts;

  constructor(parts: LocalSandboxParts) {
    this.#parts = parts;
  }

  /** Allocates the pod's ports, and assigns the pod to this node. */
  async open(pod: Pod): Promise<void> {
    const { api, events, ports } = this.#parts;
    const { namespace, name, uid } = pod.metadata;
    const local: Record<string, number> = {};
    for (const port of pod.spec.containers[0]?.ports ?? []) {
      const key = portKey(port);
      local[key] = await ports.claim(`${namespace}/${name}/${key}`);
    }
    this.ports = local;
    const pairs = Object.entries(local).map(([key, port]) => `${key}=${port}`);
    const annotations = {
      ...(local['http'] === undefined
        ? {}
        : { [HTTP_ADDRESS_ANNOTATION]: `${this.ip}:${local['http']}` }),
      [LOCAL_PORTS_ANNOTATION]: pairs.join(','),
    };
    const stored = api.get(PODS, pod.metadata);
    if (stored?.metadata.uid !== uid || isTerminating(stored)) return;
    api.patch(PODS, pod.metadata, {
      body: { metadata: { annotations }, spec: { nodeName: NODE_NAME } },
    });
    if (pod.spec.nodeName !== undefined) return;
    const message = `Successfully assigned ${namespace}/${name} to ${NODE_NAME}`;
    events.record(pod, { type: 'Normal', reason: 'Scheduled', message });
  }

  prepare(pod: Pod, container: Container): Launch {
    const { api, host, images, volumes } = this.#parts;
    const found = images.resolve(container.image);
    if (found.kind === 'unknown') return blocked('ErrImagePull', found.reason);
    const prepared = volumes.prepare(pod);
    if (prepared.kind === 'incomplete') return blocked('ContainerCreating', prepared.reason);
    const environment = buildEnvironment(container, {
      ...sourcesOf(api, pod),
      folders: prepared.folders,
      overrides: localOverrides(this.ports),
    });
    if (environment.kind === 'incomplete')
      return blocked('CreateContainerConfigError', environment.reason);
    const { image } = found;
    const [command = image.command, ...commandArgs] = container.command ?? [];
    const imageArgs = container.command === undefined ? image.args : commandArgs;
    const args = [...imageArgs, ...(container.args ?? [])];
    const logFile = this.#parts.logFile(pod);
    const { directory } = image;
    const spec = { command, args, environment: environment.variables, directory, logFile };
    return { kind: 'ready', origin: `the folder ${directory}`, start: () => host.start(spec) };
  }

  renewVolumes(pod: Pod): void {
    this.#parts.volumes.prepare(pod);
  }

  remove(pod: Pod): void {
    this.#parts.volumes.removePod(pod);
  }
}
