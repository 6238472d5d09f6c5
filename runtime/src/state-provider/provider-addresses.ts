/**
 * Remembers the IP addresses of etcd, for when DNS fails.
 *
 * The operator knows those of a managed etcd. It cannot look up an external one, whose name may mean something else in its
 * namespace. So instances put the addresses that they find into their status, and the operator passes them on.
 */
import type { StateProviderConfig } from '../contract/cluster-config.ts';
import type { Clock } from '../foundation/clock.ts';
import type { PodAddresses } from '../net/pod-addresses.ts';

export interface ProviderAddressesOptions {
  readonly clock: Clock;
  readonly pods: PodAddresses;
  readonly provider: () => StateProviderConfig | undefined;
  readonly lookUp: (host: string) => Promise<readonly string[]>;
}

const REFRESH_MS = 60_000;
const NEEDS_NO_DNS = /^(localhost|[\d.]*|\[.*\])$/;

export class ProviderAddresses {
  readonly #options: ProviderAddressesOptions;
  readonly #found = new Map<string, string>();
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(options: ProviderAddressesOptions) {
    this.#options = options;
  }

  /** Returns the addresses to connect to, by host name. The operator sees a new one before DNS does. */
  readonly known = (): Record<string, string> =>
    this.#byHost((host) => this.#options.pods.last(host)?.address ?? this.#found.get(host));

  /** Returns the addresses for the status, and refreshes them in the background. */
  view(): Record<string, string> {
    const { clock, pods } = this.#options;
    if (clock.monotonicMs() >= this.#dueMs && this.#hosts().length > 0) void this.#refresh();
    return this.#byHost((host) => this.#found.get(host) ?? pods.last(host)?.address);
  }

  /** The lookups take turns, because each occupies a thread that disk I/O needs too. */
  async #refresh(): Promise<void> {
    const { clock, lookUp, pods } = this.#options;
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (const host of this.#hosts()) {
      const all = (await lookUp(host).catch((): string[] => [])).toSorted();
      const address = all.find((one) => !one.includes(':')) ?? all[0];
      if (address === undefined) continue;
      this.#found.set(host, address);
      pods.resolved(host, address);
    }
    this.#dueMs = clock.monotonicMs() + REFRESH_MS;
  }

  #byHost(find: (host: string) => string | undefined): Record<string, string> {
    const entries = this.#hosts().flatMap((host) => {
      const address = find(host);
      return address === undefined ? [] : [[host, address] as const];
    });
    return Object.fromEntries(entries);
  }

  #hosts(): readonly string[] {
    const provider = this.#options.provider();
    return (provider?.kind === 'etcd' ? provider.endpoints : [])
      .map((endpoint) => URL.parse(endpoint)?.hostname ?? '')
      .filter((host) => !NEEDS_NO_DNS.test(host));
  }
}
