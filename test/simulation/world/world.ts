/** What the machines of a simulation share: the time, the network, etcd and the backup destinations. */
import { Etcd } from './machine/etcd.ts';
import type { EtcdMember } from './machine/etcd-client.ts';
import type { InstanceProcess, LogListener, PlatformWrapper } from './machine/instance-process.ts';
import { ObjectStores } from './machine/object-stores.ts';
import { Network } from './network/network.ts';
import { inVirtualTime, type VirtualTime } from './virtual-time.ts';

export class World {
  readonly time: VirtualTime;
  readonly network: Network;
  /** The etcd that clusters use. A fault may put another in its place. */
  etcd: Etcd;
  readonly objectStores: ObjectStores;
  /** The instances that have not exited. */
  readonly instances = new Set<InstanceProcess>();
  readonly logListeners = new Set<LogListener>();
  /** Plants a bug in every instance that starts from now on. */
  wrapPlatform: PlatformWrapper = (platform) => platform;
  readonly #etcdMembers = new Map<string, EtcdMember>();

  constructor(time: VirtualTime) {
    this.time = time;
    this.network = Network.start(time);
    this.etcd = this.addEtcd('etcd');
    this.objectStores = new ObjectStores(time, this.network);
  }

  /** Starts another etcd cluster, with its own data and its own host of this name. */
  addEtcd(name: string): Etcd {
    return new Etcd({ time: this.time, network: this.network, members: this.#etcdMembers }, name);
  }

  onLog(listener: LogListener): () => void {
    this.logListeners.add(listener);
    return () => void this.logListeners.delete(listener);
  }

  /** Kills the instances, and gives Node its real sockets back. Call it before the time stops. */
  stop(): void {
    for (const instance of this.instances) instance.kill();
    this.network.stop();
  }
}

export async function inWorld<T>(seed: number, story: (world: World) => Promise<T>): Promise<T> {
  return inVirtualTime(seed, async (time) => {
    const world = new World(time);
    try {
      const failure = time.failed.then((text) => Promise.reject(new Error(text)));
      return await Promise.race([story(world), failure]);
    } finally {
      world.stop();
    }
  });
}
