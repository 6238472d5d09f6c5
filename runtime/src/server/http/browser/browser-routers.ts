/**
 * Connects the routers that serve a browser API, so that a load balancer needs no sticky sessions. A stream's ID has a
 * hash of its router's UUID, by which any router forwards a request, and a random part that only its browser knows.
 */
import { createHash } from 'node:crypto';
import { enabledServers } from '../../../config/core/read-sections.ts';
import type { WatchChange } from '../../../contract/browser-protocol.ts';
import type { Topology } from '../../../contract/cluster-config.ts';
import type { Random } from '../../../foundation/random.ts';
import type { errorToSend } from '../../../net/core/internal-codec.ts';
import { callPeer, serve } from '../../../net/peer-method.ts';
import type { InternalHandlers, Peers } from '../../../net/peers.ts';
import type { EndUser } from '../../../roles/api/define-browser-api.ts';
import { packLogin, unpackLogin } from './packed-login.ts';
import { browserMethods, changeSchema } from './peer-methods.ts';

/** The outcome of `authenticate`. It is empty if the request has only public watches. */
export interface Login {
  readonly user?: EndUser;
  readonly refusal?: ReturnType<typeof errorToSend>;
}

/** An API under one prefix on this router. */
export interface Endpoint {
  /** The name is the same on all routers. */
  readonly name: string;
  readonly build: string | undefined;
  apply(change: WatchChange, login: Login): boolean;
  finish(stream: string): void;
}

export interface BrowserRoutersOptions {
  readonly uuid: string;
  readonly random: Random;
  readonly peers: Peers;
  readonly topology: () => Topology;
  readonly runsRole: (replicaSetUuid: string, role: string) => boolean;
  readonly isDown: (uuid: string) => boolean;
}

const CALL = { timeoutMs: 2000 };

export class BrowserRouters {
  /** A reload briefly leaves two endpoints with one name. */
  readonly endpoints = new Set<Endpoint>();
  readonly #options: BrowserRoutersOptions;
  readonly #tags = new Map<string, string>();

  constructor(options: BrowserRoutersOptions) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(browserMethods.change, async ({ endpoint, change, login }) =>
        this.#changeHere(endpoint, changeSchema.parse(JSON.parse(change)), unpackLogin(login)),
      ),
      serve(browserMethods.finish, async ({ endpoint, stream }) =>
        this.#finishHere(endpoint, stream),
      ),
      serve(browserMethods.build, async ({ endpoint }) => this.#buildHere(endpoint)),
    ]);
  }

  newStreamId(): string {
    return this.#tagOf(this.#options.uuid) + this.#options.random.uuid();
  }

  /** Returns whether the stream's router is known to have made the change. */
  async change(endpoint: string, change: WatchChange, given: Login): Promise<boolean> {
    const address = this.#otherOwnerOf(change.stream);
    if (address === undefined) return this.#changeHere(endpoint, change, given);
    const login = packLogin(given);
    if (login === undefined) return false;
    const { peers } = this.#options;
    const body = { endpoint, change: JSON.stringify(change), login };
    return callPeer(peers, address, browserMethods.change, body, CALL).catch(() => false);
  }

  /** Returns whether the stream is known to have ended. */
  async finish(endpoint: string, stream: string): Promise<boolean> {
    const address = this.#otherOwnerOf(stream);
    if (address === undefined) return this.#finishHere(endpoint, stream);
    const { peers } = this.#options;
    const body = { endpoint, stream };
    return callPeer(peers, address, browserMethods.finish, body, CALL).catch(() => false);
  }

  /** Returns the build that all instances with the role have, or null. One that is down serves no pages, and does not count. */
  async commonBuild(endpoint: string, role: string): Promise<string | null> {
    const { uuid: ownUuid, peers, topology, runsRole, isDown } = this.#options;
    const own = this.#buildHere(endpoint);
    if (own === null) return null;
    const asked = enabledServers(topology())
      .filter(([uuid, server]) => uuid !== ownUuid && runsRole(server.replicaset_uuid, role))
      .map(([uuid, { uri }]) =>
        callPeer(peers, uri, browserMethods.build, { endpoint }, CALL).then(
          (build) => build === own,
          () => isDown(uuid),
        ),
      );
    return (await Promise.all(asked)).every(Boolean) ? own : null;
  }

  #changeHere(endpoint: string, change: WatchChange, login: Login): boolean {
    return this.#named(endpoint).some((one) => one.apply(change, login));
  }

  #finishHere(endpoint: string, stream: string): boolean {
    for (const one of this.#named(endpoint)) one.finish(stream);
    return stream.startsWith(this.#tagOf(this.#options.uuid));
  }

  #buildHere(endpoint: string): string | null {
    return this.#named(endpoint)[0]?.build ?? null;
  }

  #named(endpoint: string): readonly Endpoint[] {
    return [...this.endpoints].filter(({ name }) => name === endpoint);
  }

  #otherOwnerOf(stream: string): string | undefined {
    return enabledServers(this.#options.topology()).find(
      ([uuid]) => uuid !== this.#options.uuid && stream.startsWith(this.#tagOf(uuid)),
    )?.[1].uri;
  }

  #tagOf(uuid: string): string {
    const tag = this.#tags.get(uuid) ?? createHash('sha256').update(uuid).digest('hex').slice(-12);
    this.#tags.set(uuid, tag);
    return tag;
  }
}
