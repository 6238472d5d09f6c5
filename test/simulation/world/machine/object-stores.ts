/** The backup destinations of a world. Every directory and S3 path is a map that all machines share. */
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { Codec, Stores } from '../../../../runtime/src/backup/object-store.ts';
import type { BackupLocation } from '../../../../runtime/src/contract/recovery/backup.ts';
import type { Host, Network } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';
import {
  type Objects,
  type Outage,
  plainCodec,
  SimulatedDestination,
  storeOf,
} from './simulated-destination.ts';

type Destination = BackupLocation['destination'];

/** The name by which `Network.cut` knows the destinations. */
const PLACE = 's3';

/** The real format, without the thread pool. */
const codec: Codec = {
  ...plainCodec,
  compress: async (bytes) => new Uint8Array(zstdCompressSync(bytes)),
  decompress: async (bytes) => new Uint8Array(zstdDecompressSync(bytes)),
};

export class ObjectStores {
  outage: Outage['kind'] | undefined;
  /** The stores for test code, which respond at once, even during an outage. */
  readonly direct: Stores = {
    codec,
    open: async ({ destination }) => storeOf(this.objects(destination)),
  };
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #destinations = new Map<string, SimulatedDestination>();

  constructor(time: VirtualTime, network: Network) {
    this.#time = time;
    this.#network = network;
  }

  objects(destination: Destination): Objects {
    return this.#find(destination).objects;
  }

  of({ name, clock }: VirtualProcess, host: Host = this.#network.outside): Stores {
    const random = this.#time.random(`object stores ${name}`);
    const outage = (): Outage['kind'] | undefined =>
      this.#network.reaches(host, PLACE) && this.#network.reaches(PLACE, host)
        ? this.outage
        : 'silent';
    return {
      codec,
      open: (location) =>
        this.#find(location.destination).storesFor(name, clock, random, outage).open(location),
    };
  }

  #find(destination: Destination): SimulatedDestination {
    const { root, count } = this.#time;
    const name = nameOf(destination);
    const found = this.#destinations.get(name) ?? new SimulatedDestination(root.clock, count);
    this.#destinations.set(name, found);
    return found;
  }
}

/** A world has one backup PVC, which is also the one that a restore reads. */
function nameOf(destination: Destination): string {
  if (destination.kind === 's3') return `s3://${destination.bucket}/${destination.path ?? ''}`;
  return destination.kind === 'directory' ? destination.path : 'PVC';
}
