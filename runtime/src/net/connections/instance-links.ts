/** The links of an instance by their purpose, so that leadership, rows, buckets and calls of roles do not wait for each other. */
import type { Topology } from '../../contract/cluster-config.ts';
import type { Peers } from '../peers.ts';
import { InstancePeers } from './instance-peers.ts';
import { Links, type LinksOptions } from './links.ts';

export interface InstanceLinksOptions extends Omit<LinksOptions, 'limits'> {
  readonly http: Peers;
  readonly topology: () => Topology;
}

/** Every storage asks every other at the bootstrap, and most of them never again. */
const BUCKETS_IDLE_MS = 30_000;

export class InstanceLinks {
  /** For calls of roles. */
  readonly calls: Links;
  /** For leadership. */
  readonly control: Peers;
  /** By which a follower asks for rows. */
  readonly pulls: Peers;
  /** By which storages ask each other about buckets, and send them. */
  readonly buckets: Peers;
  readonly #all: Links[];

  constructor(options: InstanceLinksOptions) {
    this.calls = new Links(options);
    this.#all = [this.calls];
    this.control = this.#peers(options, new Links(options));
    this.pulls = this.#peers(options, new Links(options));
    const limits = { idleMs: BUCKETS_IDLE_MS };
    this.buckets = this.#peers(options, new Links({ ...options, limits }));
  }

  renew(): void {
    for (const links of this.#all) links.renew();
  }

  close(): void {
    for (const links of this.#all) links.close();
  }

  #peers({ http, topology }: InstanceLinksOptions, links: Links): Peers {
    this.#all.push(links);
    return new InstancePeers({ links, http, topology });
  }
}
