/** Decides which packets get from one host to another, and how long they take. */
import { crc32 } from 'node:zlib';
import {
  CALM_DATAGRAMS,
  type DatagramFaults,
} from '../../../../runtime/src/test-doubles/simulated/simulated-datagrams.ts';
import type { SeededRandom } from '../../../../runtime/src/testing/seeded-random.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';

/** Comparing two such traces finds the first packet in which two runs differ. */
const TRACES_PACKETS = process.env['SIM_PACKETS'] !== undefined;

/** A pod, or a machine without Kubernetes. */
export interface Host {
  readonly name: string;
  readonly node: string;
  readonly ip: string;
  readonly isRemoved: boolean;
  /** Makes this the host of the sockets that a process opens. */
  attach(process: VirtualProcess): void;
  /** From now on, no packet reaches or leaves the host. */
  remove(): void;
}

/** A string is the name of a host, of a node, or of a service that has no host. `*` matches everything. */
export type Place = Host | string;

/** The process that has opened a socket, and its host. */
export interface Owner {
  readonly links: Links;
  readonly host: Host;
  readonly process: VirtualProcess;
  /** The process's open sockets. `abandon` closes one as the kernel does when the process has died. */
  readonly sockets: Set<{ abandon(): void }>;
}

export function isWithin(one: Place, place: Place): boolean {
  if (one === place || place === '*') return true;
  return typeof one !== 'string' && (one.name === place || one.node === place);
}

type Cut = readonly [from: Place, to: Place];

/** The hosts of a node that is cut off from `*` still reach each other. */
function crosses(from: Place, to: Place, [a, b]: Cut): boolean {
  if (!isWithin(from, a) || !isWithin(to, b)) return false;
  return a === b || !isWithin(from, b) || !isWithin(to, a);
}

export function systemError(syscall: string, code: string, subject = ''): Error {
  return Object.assign(new Error(`${syscall} ${code} ${subject}`.trim()), { code, syscall });
}

export class Links {
  /** The latency applies to all packets, and the probabilities only to datagrams. */
  faults: DatagramFaults = CALM_DATAGRAMS;
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  /** Runs what the hosts' kernels do, which goes on while a process is paused. */
  readonly kernel: VirtualProcess;
  /** The open ends of all TCP connections. */
  readonly connections = new Set<{ readonly host: Host; linksChanged(): void; reset(): void }>();
  readonly #cuts = new Set<Cut>();
  readonly #nodesOff = new Set<string>();
  #packets = 0;
  #checksum = 0;

  constructor(time: VirtualTime) {
    this.time = time;
    this.random = time.random('network');
    this.kernel = time.spawn({ name: 'the network' });
  }

  /** Summarizes the times and contents of all packets so far. Two runs of a seed have the same digest. */
  get digest(): string {
    return `${this.#packets} packets, checksum ${this.#checksum.toString(16)}`;
  }

  record(from: Host, to: Host, bytes: Uint8Array): void {
    this.#packets++;
    this.#checksum = crc32(bytes, (this.#checksum ^ (this.time.nowMs * 1000)) >>> 0);
    if (TRACES_PACKETS)
      this.time.trace(
        `${from.name} > ${to.name} ${JSON.stringify(Buffer.from(bytes).toString('latin1'))}`,
      );
  }

  /** Draws the delay of a packet. */
  latencyMs(): number {
    const { latencyMinMs, latencyMaxMs } = this.faults;
    return latencyMinMs + this.random.fraction() * (latencyMaxMs - latencyMinMs);
  }

  reaches(from: Place, to: Place): boolean {
    if (!this.#isUp(from) || !this.#isUp(to)) return false;
    if (from === to || this.#cuts.size === 0) return true;
    for (const cut of this.#cuts) if (crosses(from, to, cut)) return false;
    return true;
  }

  reachesBothWays(a: Place, b: Place): boolean {
    return this.reaches(a, b) && this.reaches(b, a);
  }

  /** Drops the packets in both directions. Returns a function that ends the partition. */
  cut(a: Place, b: Place): () => void {
    const heals = [this.cutOneWay(a, b), this.cutOneWay(b, a)];
    return () => {
      for (const heal of heals) heal();
    };
  }

  cutOneWay(from: Place, to: Place): () => void {
    const cut = [from, to] as const;
    this.#cuts.add(cut);
    this.changed();
    return () => void this.#cuts.delete(cut);
  }

  healCuts(): void {
    this.#cuts.clear();
  }

  /** Switch a node off before killing its processes, or their peers learn of it at once. */
  setPower(node: string, isOn: boolean): void {
    if (isOn) this.#nodesOff.delete(node);
    else this.#nodesOff.add(node);
    this.changed();
  }

  /** Returns the number of open TCP connections. */
  socketsOf(place: Place): number {
    return [...this.connections].filter(({ host }) => isWithin(host, place)).length;
  }

  resetConnections(place: Place): void {
    for (const end of this.connections) if (isWithin(end.host, place)) end.reset();
  }

  protected changed(): void {
    for (const end of this.connections) end.linksChanged();
  }

  #isUp(place: Place): boolean {
    if (typeof place === 'string') return !this.#nodesOff.has(place);
    return !place.isRemoved && !this.#nodesOff.has(place.node);
  }
}
