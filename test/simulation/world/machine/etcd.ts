/**
 * An etcd cluster: one linearizable store behind any number of members. Instances reach it through the product's own
 * etcd adapter, with its timeouts, watch probes and epoch guard. Raft, authentication and quotas are not simulated.
 */
import type { Etcd3 } from 'etcd3';
import type { StateProviderConfig } from '../../../../runtime/src/contract/cluster-config.ts';
import {
  type Lease,
  leaseSchema,
  providerKeys,
} from '../../../../runtime/src/contract/provider-records.ts';
import { EtcdStateProvider } from '../../../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import type {
  KnownAddresses,
  ProviderEntry,
  StateProvider,
} from '../../../../runtime/src/state-provider/state-provider.ts';
import { SimulatedStore } from '../../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { Host } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import {
  EtcdClient,
  type EtcdRequest,
  type EtcdServer,
  type EtcdWorld,
  type Loss,
} from './etcd-client.ts';

export type { EtcdRequest };

/** The history is compacted to this many revisions, so that it does not grow with the length of a run. */
const KEPT_REVISIONS = 200;

/** Whether a request writes the coordinator's lock, which renews it unless the lock is changing hands. */
export function isLockRenewal({ kind, keys }: EtcdRequest): boolean {
  return kind === 'transact' && keys.includes(providerKeys.lock);
}

export class Etcd implements EtcdServer {
  readonly name: string;
  readonly endpoint: string;
  readonly host: Host;
  readonly process: VirtualProcess;
  readonly store = new SimulatedStore();
  /** The number of open watches. */
  watches = 0;
  /** A stopped etcd refuses connections. A frozen one is silent, and then serves the requests that have not timed out. */
  outage: 'refused' | 'silent' | undefined;
  readonly #world: EtcdWorld;
  readonly #losses = new Set<(request: EtcdRequest) => Loss | undefined>();

  constructor(world: EtcdWorld, name: string) {
    const { store } = this;
    this.#world = world;
    this.name = name;
    this.process = world.time.spawn({ name });
    this.host = world.network.addHost({ name });
    this.endpoint = `http://${name}.test:2379`;
    world.network.dns.set(`${name}.test`, [this.host.ip]);
    this.serveOn(this.host);
    store.subscribe(() => {
      if (store.revision - store.compacted > 2 * KEPT_REVISIONS)
        store.compact(store.revision - KEPT_REVISIONS);
    });
  }

  /** Adds a member. Returns a function that stops it. */
  serveOn(host: Host): () => void {
    this.#world.members.set(host.ip, { server: this, host });
    return () => void this.#world.members.delete(host.ip);
  }

  /** Loses the next request that matches, or its reply. The client then waits for its timeout. */
  loseNext(
    matches: (request: EtcdRequest) => boolean,
    what: Loss = 'request',
  ): { readonly isLost: boolean; cancel(): void } {
    const order = { isLost: false, cancel: () => void this.#losses.delete(lose) };
    const lose = (request: EtcdRequest): Loss | undefined => {
      if (!matches(request)) return undefined;
      order.isLost = true;
      order.cancel();
      return what;
    };
    this.#losses.add(lose);
    return order;
  }

  lossOf(request: EtcdRequest): Loss | undefined {
    for (const lose of this.#losses) {
      const loss = lose(request);
      if (loss !== undefined) return loss;
    }
    return undefined;
  }

  entries(prefix = ''): readonly ProviderEntry[] {
    return this.store.list(prefix).entries;
  }

  leases(): readonly (Lease & { readonly key: string })[] {
    return this.entries()
      .filter(({ key }) => key.includes(providerKeys.leases))
      .map(({ key, value }) => ({ ...leaseSchema.parse(JSON.parse(value)), key }));
  }

  /** Opens a client of whichever etcd of this world the config names. One that names a stateboard is served the same way. */
  connect(
    process: VirtualProcess,
    host: Host,
    config: StateProviderConfig,
    addresses?: KnownAddresses,
  ): StateProvider {
    const { prefix } = config;
    return new EtcdStateProvider({
      prefix,
      addresses,
      endpoints: config.kind === 'etcd' ? config.endpoints : [config.uri],
      openClient: (endpoint) =>
        new EtcdClient(this.#world, { process, host, endpoint, prefix }) as unknown as Etcd3,
    });
  }
}
