/**
 * Calls to the instances of the cluster, over links: these cost a fraction of what a request over HTTP does. As long as
 * there is none, calls go over HTTP, so that nobody waits until one is open: instances that have not joined yet, or that
 * stop and have to be followed to their end, take no links. Only just after the other side has cut one, calls wait
 * for the next.
 */
import type { Topology } from '../../contract/cluster-config.ts';
import type { PeerCallOptions, Peers } from '../peers.ts';
import { BinaryPeers } from './binary-peers.ts';
import type { Links } from './links.ts';

export interface InstancePeersOptions {
  readonly links: Links;
  readonly http: Peers;
  readonly topology: () => Topology;
}

/** An instance that has just cut its link is dead, as a rule: one refused connection for each call is enough to learn it. */
const JUST_CUT_MS = 2000;

export class InstancePeers implements Peers {
  readonly #options: InstancePeersOptions;
  readonly #overLinks: Peers;
  #topology: Topology | undefined;
  #uris: ReadonlyMap<string, string> = new Map();

  constructor(options: InstancePeersOptions) {
    this.#options = options;
    this.#overLinks = new BinaryPeers(options.links);
  }

  /** `address` is the `http_uri` of an instance. */
  call(address: string, method: string, body: unknown, options: PeerCallOptions): Promise<unknown> {
    const { links, http } = this.#options;
    const uri = this.#uriOf(address);
    // Asking for it opens it.
    return uri !== undefined && (links.to(uri).isReady || links.sinceCutMs(uri) < JUST_CUT_MS)
      ? this.#overLinks.call(uri, method, body, options)
      : http.call(address, method, body, options);
  }

  #uriOf(address: string): string | undefined {
    const topology = this.#options.topology();
    if (topology !== this.#topology) {
      this.#topology = topology;
      this.#uris = new Map(
        Object.values(topology.servers).flatMap((server) =>
          server === 'expelled' ? [] : [[server.http_uri, server.uri] as const],
        ),
      );
    }
    return this.#uris.get(address);
  }
}
