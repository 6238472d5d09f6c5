/**
 * Holds the IP addresses of the cluster's pods, as the operator has reported them. A new pod has a new address, but DNS
 * caches return the old one, or none, for up to half a minute. The operator sees the new address at once.
 *
 * A reported address replaces DNS only while it is new. Otherwise a pod that moved while the operator was down would
 * stay unreachable until the operator came back. An older one is used when DNS fails.
 */
import type { LookupAddress } from 'node:dns';

/** How long a reported address is used. This is twice the 30 s for which Kubernetes name servers commonly cache. */
const NEW_MS = 60_000;

interface Reported {
  readonly address: string;
  readonly sinceMs: number;
  /** What DNS has returned since. */
  resolved?: string;
}

export class PodAddresses {
  readonly #nowMs: () => number;
  #reported = new Map<string, Reported>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Replaces the previous report. `addresses` maps host names to IP addresses. */
  report(addresses: Readonly<Record<string, string>>): void {
    const entries = Object.entries(addresses).map(([name, address]): [string, Reported] => {
      const known = this.#reported.get(name);
      return [name, known?.address === address ? known : { address, sinceMs: this.#nowMs() }];
    });
    this.#reported = new Map(entries);
  }

  /** Returns the address of a host, or undefined if the caller should look it up in DNS. */
  find(name: string): LookupAddress | undefined {
    const known = this.#reported.get(name);
    if (known === undefined || this.#nowMs() - known.sinceMs >= NEW_MS) return undefined;
    return this.last(name);
  }

  /** Returns the last known address of a reported host, however old it is. */
  last(name: string): LookupAddress | undefined {
    const known = this.#reported.get(name);
    const address = known?.resolved ?? known?.address;
    return address === undefined ? undefined : { address, family: address.includes(':') ? 6 : 4 };
  }

  /** Records the result of a lookup, which outdates a report unless that is new. */
  resolved(name: string, address: string): void {
    const known = this.#reported.get(name);
    if (known !== undefined && this.find(name) === undefined) known.resolved = address;
  }
}
