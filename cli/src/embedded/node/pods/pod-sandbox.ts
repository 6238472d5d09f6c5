/** What a pod worker needs from a container runtime. `tonearm up` runs local processes, and the simulator virtual ones. */
import type { Container, LocalPorts, Pod } from '../objects.ts';
import type { HostedProcess } from '../processes/process-host.ts';
import type { ProbeAnswer, ProbeTarget } from './http-probe.ts';

export type RunningContainer = Omit<HostedProcess, 'pid'>;

export type Launch =
  /** `origin` says what runs in place of the image. */
  | { readonly kind: 'ready'; readonly origin: string; start(): RunningContainer }
  /** `reason` is that of the container's waiting state. */
  | { readonly kind: 'blocked'; readonly reason: string; readonly message: string };

/** The address and the volumes of one pod, which outlast the restarts of its container. */
export interface PodSandbox {
  readonly ip: string;
  /** The real ports by the name of the container port. It may be empty until the sandbox is open. */
  readonly ports: LocalPorts;
  open(pod: Pod): Promise<void>;
  prepare(pod: Pod, container: Container): Launch;
  /** Rewrites the files of Secrets and ConfigMaps. */
  renewVolumes(pod: Pod): void;
  probe(target: ProbeTarget, signal: AbortSignal): Promise<ProbeAnswer>;
  remove(pod: Pod): void;
}

export function blocked(reason: string, message: string): Launch {
  return { kind: 'blocked', reason, message };
}
