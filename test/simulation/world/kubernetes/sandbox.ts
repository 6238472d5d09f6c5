/** The container runtime of one simulated pod. It has its own IP address, and runs a real instance. */
import path from 'node:path';
import type { ClusterOptions } from '@tonearm/runtime';
import { valueAt } from '../../../../cli/src/embedded/api/json.ts';
import type { Container, Labels, Pod } from '../../../../cli/src/embedded/node/objects.ts';
import {
  buildEnvironment,
  sourcesOf,
} from '../../../../cli/src/embedded/node/pods/container-environment.ts';
import type {
  ProbeAnswer,
  ProbeTarget,
} from '../../../../cli/src/embedded/node/pods/http-probe.ts';
import {
  blocked,
  type Launch,
  type PodSandbox,
  type RunningContainer,
} from '../../../../cli/src/embedded/node/pods/pod-sandbox.ts';
import { parseBytes } from '../../../../operator/src/api/quantity.ts';
import { RESTART_CODE } from '../../../../runtime/src/launcher/held.ts';
import { type InstanceProcess, startInstance } from '../machine/instance-process.ts';
import type { Machine } from '../machine/machine.ts';
import { Volume } from '../machine/volume.ts';
import { httpRequest } from '../network/http-client.ts';
import type { Host } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import type { World } from '../world.ts';
import type { ControlPlane } from './control-plane.ts';

export interface ContainerOptions {
  readonly world: World;
  /** Returns the application for each start of a container, or undefined if the image cannot be pulled. */
  readonly images: (image: string, environment: Labels) => ClusterOptions | undefined;
  /** Variables that every image sets. */
  readonly environment?: Labels;
}

export interface NodeParts extends ContainerOptions {
  readonly plane: ControlPlane;
  readonly machine: Machine;
  /** The pods whose containers may not start. */
  readonly held: ReadonlySet<{ readonly pod: string }>;
  /** The data of pods without a PVC, by their UID. It outlasts a reboot. */
  readonly emptyDirs: Map<string, Volume>;
}

export class Sandbox implements PodSandbox {
  readonly host: Host;
  readonly ip: string;
  readonly ports: Record<string, number> = {};
  instance: InstanceProcess | undefined;
  readonly #parts: NodeParts;
  readonly #kubelet: VirtualProcess;
  /** The files of Secrets and ConfigMaps, by mount path and key. */
  readonly #mounts = new Map<string, Labels>();
  #wasReady = false;

  constructor(parts: NodeParts, kubelet: VirtualProcess, { metadata, spec }: Pod) {
    this.#parts = parts;
    this.#kubelet = kubelet;
    this.host = parts.world.network.addHost({ name: metadata.name, node: parts.machine.name });
    this.ip = this.host.ip;
    for (const { name = '', containerPort } of spec.containers[0]?.ports ?? [])
      this.ports[name] = containerPort;
  }

  open(): Promise<void> {
    return this.#kubelet.clock.sleep(200 + this.#kubelet.random.integer(800));
  }

  prepare(pod: Pod, container: Container): Launch {
    const { world, plane, machine, held, images } = this.#parts;
    const { name } = pod.metadata;
    if ([...held].some((hold) => hold.pod === name))
      return blocked('ContainerCreating', 'the volume is not attached yet');
    const missing = this.#mount(pod);
    if (missing !== undefined) return blocked('ContainerCreating', `${missing} not found`);
    const volume = this.#dataVolume(pod);
    if (volume === undefined) return blocked('ContainerCreating', 'the PVC is not bound');
    const built = buildEnvironment(container, {
      ...sourcesOf(plane.api, pod),
      folders: {},
      overrides: {},
    });
    if (built.kind === 'incomplete') return blocked('CreateContainerConfigError', built.reason);
    const environment = { ...this.#parts.environment, ...built.variables };
    const application = images(container.image, environment);
    if (application === undefined)
      return blocked('ErrImagePull', `image "${container.image}" not found`);
    const limit = valueAt(container, 'resources', 'limits', 'memory') as
      | string
      | number
      | undefined;
    const options = {
      ...{ name, machine, host: this.host, volume, environment, application },
      files: (file: string) => this.#mounts.get(path.dirname(file))?.[path.basename(file)],
      ...(limit !== undefined && { memoryLimitBytes: parseBytes(String(limit)) }),
    };
    return {
      kind: 'ready',
      origin: 'present',
      start: () => this.#run(() => startInstance(world, options)),
    };
  }

  renewVolumes(pod: Pod): void {
    this.#mount(pod);
  }

  async probe(
    { port, path: route, timeoutMs }: ProbeTarget,
    signal: AbortSignal,
  ): Promise<ProbeAnswer> {
    if (this.#isStillReady()) return { isOk: true, message: '' };
    this.#wasReady = false;
    try {
      const { status } = await httpRequest(`http://${this.ip}:${port}${route}`, {
        timeoutMs,
        signal,
      });
      this.#wasReady = route === '/health/ready' && status === 200;
      return { isOk: status < 400, message: `HTTP probe failed with statuscode: ${status}` };
    } catch (error) {
      return { isOk: false, message: String(error) };
    }
  }

  remove({ metadata }: Pod): void {
    this.#parts.emptyDirs.delete(metadata.uid);
    this.host.remove();
  }

  /** Probes would take a tenth of an idle cluster's CPU time, so an instance that was ready over HTTP is then asked directly. */
  #isStillReady(): boolean {
    const { process, instance } = this.instance ?? {};
    return (
      this.#wasReady &&
      process?.isPaused === false &&
      process.run(() => instance?.readiness().isReady === true)
    );
  }

  #run(start: () => InstanceProcess): RunningContainer {
    let isStopped = false;
    let instance = start();
    const launch = async (): Promise<number> => {
      this.instance = instance;
      this.#wasReady = false;
      const exitCode = await instance.exited;
      if (exitCode !== RESTART_CODE || isStopped || !this.#parts.machine.isUp) return exitCode;
      // The launcher starts the instance again for a rebuild, so the container does not end.
      instance = start();
      return launch();
    };
    const exited = launch().then(async (exitCode) => {
      // A kubelet lists its containers once a second.
      await this.#kubelet.clock.sleep(this.#kubelet.random.integer(1000));
      return { exitCode, signal: undefined, error: undefined };
    });
    const stop = (how: 'terminate' | 'kill') => (): void => {
      isStopped = true;
      instance[how]();
    };
    return { exited, terminate: stop('terminate'), kill: stop('kill') };
  }

  #dataVolume({ metadata: { namespace, name, uid }, spec }: Pod): Volume | undefined {
    const { world, plane, emptyDirs } = this.#parts;
    const claim = spec.volumes?.find((volume) => volume.name === 'data')?.persistentVolumeClaim;
    if (claim !== undefined) return plane.volumes.ofClaim(namespace, claim.claimName)?.volume;
    if (!emptyDirs.has(uid)) emptyDirs.set(uid, new Volume(world.time, name));
    return emptyDirs.get(uid);
  }

  /** Reads the pod's Secrets and ConfigMaps, and returns a required one that is missing. Its earlier files stay. */
  #mount(pod: Pod): string | undefined {
    const sources = sourcesOf(this.#parts.plane.api, pod);
    let missing: string | undefined;
    for (const mount of pod.spec.containers[0]?.volumeMounts ?? []) {
      const source = sourceOf(pod, mount.name);
      if (source === undefined) continue;
      const { kind, name, optional } = source;
      const data = sources[kind](name);
      if (data !== undefined) this.#mounts.set(mount.mountPath, data);
      else if (optional !== true) missing = `${kind} "${name}"`;
    }
    return missing;
  }
}

function sourceOf(
  { spec }: Pod,
  volume: string,
): { kind: 'secret' | 'configMap'; name: string; optional?: boolean | undefined } | undefined {
  const { secret, configMap } = spec.volumes?.find(({ name }) => name === volume) ?? {};
  if (secret !== undefined) return { ...secret, kind: 'secret', name: secret.secretName };
  return configMap && { ...configMap, kind: 'configMap' };
}
