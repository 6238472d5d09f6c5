/**
 * The part of the `etcd3` package that the product uses, as one connection to a simulated member. It looks the member up
 * in DNS once. Like TCP, it repeats a message that a partition has dropped, until the call's deadline.
 */
import { EventEmitter } from 'node:events';
import type { ITxnRequest, IWatchCreateRequest, IWatchRequest } from 'etcd3/lib/rpc.js';
import type { SimulatedStore } from '../../../../runtime/src/test-doubles/simulated/simulated-store.ts';
import type { Host, Network } from '../network/network.ts';
import type { VirtualProcess } from '../process.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { eventsFrom, execute, headerOf, keysOf, statusOf } from './etcd-messages.ts';

export type Loss = 'request' | 'reply';

export interface EtcdRequest {
  /** The name of the process or thread that sent it. */
  readonly client: string;
  readonly kind: 'read' | 'transact';
  /** The keys that it reads or writes, without the cluster's prefix. */
  readonly keys: readonly string[];
}

export interface EtcdServer {
  readonly name: string;
  readonly process: VirtualProcess;
  readonly store: SimulatedStore;
  readonly outage: 'refused' | 'silent' | undefined;
  watches: number;
  lossOf(request: EtcdRequest): Loss | undefined;
}

export interface EtcdMember {
  readonly server: EtcdServer;
  readonly host: Host;
}

export interface EtcdWorld {
  readonly time: VirtualTime;
  readonly network: Network;
  /** The members of all etcd clusters, by IP address. */
  readonly members: Map<string, EtcdMember>;
}

interface Caller {
  readonly process: VirtualProcess;
  readonly host: Host;
  readonly endpoint: string;
  readonly prefix: string;
}

interface CallOptions {
  readonly deadline: Date;
}

/** A call or a watch. Its messages travel while it is open. */
interface Exchange extends EtcdMember {
  isOpen(): boolean;
  fail(error: Error): void;
}

const RETRANSMIT_MS = 200;
const REFUSED = '14 UNAVAILABLE: No connection established';

export class EtcdClient {
  readonly kv = {
    txn: (request: ITxnRequest, options: CallOptions): Promise<object> =>
      this.#call(options, (server) => {
        const { process, prefix } = this.#caller;
        const loss = server.lossOf({ client: process.name, ...keysOf(request, prefix) });
        const response = loss === 'request' ? undefined : execute(server, request);
        return loss === undefined ? response : undefined;
      }),
  };
  readonly maintenance = {
    status: (options: CallOptions): Promise<object> => this.#call(options, statusOf),
  };
  readonly watchClient = {
    watch: async (): Promise<EventEmitter> => this.#openStream(await this.#connect()),
  };
  readonly #world: EtcdWorld;
  readonly #caller: Caller;
  #member: Promise<EtcdMember> | undefined;
  #isClosed = false;

  constructor(world: EtcdWorld, caller: Caller) {
    this.#world = world;
    this.#caller = caller;
  }

  close(): void {
    this.#isClosed = true;
  }

  #connect(): Promise<EtcdMember> {
    this.#member ??= this.#lookUp().catch((error: unknown) => {
      this.#member = undefined;
      throw error;
    });
    return this.#member;
  }

  async #lookUp(): Promise<EtcdMember> {
    const { endpoint, process, host } = this.#caller;
    const { network, members } = this.#world;
    const { hostname } = new URL(endpoint.includes('://') ? endpoint : `http://${endpoint}`);
    await process.clock.sleep(network.latencyMs());
    const member = members.get(await network.dns.lookup(host, hostname));
    if (member === undefined) throw new Error(REFUSED);
    return member;
  }

  /** A call without a response never settles. The adapter has its own timer for the deadline. */
  async #call(
    { deadline }: CallOptions,
    serve: (server: EtcdServer) => object | undefined,
  ): Promise<object> {
    const { time } = this.#world;
    const endMs = time.nowMs + deadline.getTime() - Date.now();
    const member = await this.#connect();
    return new Promise((resolve, fail) => {
      const call = { ...member, fail, isOpen: () => time.nowMs < endMs && !this.#isClosed };
      this.#carry(call, 'request', () => {
        const response = serve(member.server);
        if (response !== undefined)
          this.#carry(call, 'reply', () => this.#caller.process.after(0, () => resolve(response)));
      });
    });
  }

  #openStream(member: EtcdMember): EventEmitter {
    const stream = new EventEmitter();
    const cleanUp = new DisposableStack();
    const cancel = (): void => cleanUp.dispose();
    cleanUp.defer(this.#caller.process.onKill(cancel));
    const watch = {
      ...member,
      isOpen: () => !cleanUp.disposed,
      fail: (error: Error) => void stream.emit('error', error),
    };
    let respond: (() => void) | undefined;
    const write = ({ create_request: range }: IWatchRequest): void =>
      this.#carry(watch, 'request', () => {
        if (range !== undefined) respond = this.#follow(watch, range, stream, cleanUp);
        respond?.();
      });
    return Object.assign(stream, { write, cancel });
  }

  /** Sends the changes of a range to the stream. Returns a function that sends a response even if nothing has changed. */
  #follow(
    watch: Exchange,
    range: IWatchCreateRequest,
    stream: EventEmitter,
    cleanUp: DisposableStack,
  ): () => void {
    const { server } = watch;
    const { store } = server;
    const { epoch } = store;
    const { process } = this.#caller;
    const prefix = String(range.key);
    let next = Number(range.start_revision);
    let created = true;
    let isSending = false;
    const deliver = (): void => {
      const response = { header: headerOf(server), created, ...eventsFrom(store, next, prefix) };
      const event = epoch === store.epoch ? 'data' : 'end';
      [next, created, isSending] = [store.revision + 1, false, false];
      process.after(0, () => stream.emit(event, response));
    };
    const respond = (): void => {
      if (!isSending) this.#carry(watch, 'reply', deliver);
      isSending = true;
    };
    const changed = (): void => {
      if (isSending || epoch !== store.epoch || store.changesFrom(next, prefix).length > 0)
        respond();
      else next = store.revision + 1;
    };
    server.watches++;
    cleanUp.defer(() => server.watches--);
    cleanUp.defer(store.subscribe(changed));
    return respond;
  }

  /** A request that is on its way arrives even if its sender dies, but only a living sender repeats one. */
  #carry(exchange: Exchange, direction: 'request' | 'reply', arrive: () => void): void {
    const { network, members } = this.#world;
    const { process, host: own } = this.#caller;
    const { server, host } = exchange;
    const attempt = (): void => {
      if (!exchange.isOpen()) return;
      const passes =
        direction === 'request' ? network.reaches(own, host) : network.reaches(host, own);
      if (!passes || server.outage === 'silent') {
        if (process.isAlive) server.process.after(RETRANSMIT_MS, attempt);
      } else if (server.outage === 'refused' || !members.has(host.ip)) {
        this.#member = undefined;
        process.after(network.latencyMs(), () => exchange.fail(new Error(REFUSED)));
      } else arrive();
    };
    if (process.isAlive) server.process.after(network.latencyMs(), attempt);
  }
}
