/**
 * Keeps one client of the `etcd3` npm package, connected to one endpoint at a time. When that endpoint fails, the whole
 * client is replaced, and calls and watches that still wait on the old client end.
 *
 * The package's own fault handling is disabled, because it would resend a transaction whose response was lost, and then
 * report `conflict` although it was applied. Here a call is sent once, and its outcome is either known or unknown.
 *
 * When etcd's leader dies, calls to the healthy members time out too, until a new leader is elected. Simply moving to
 * the next endpoint could then lead to the dead member. After a timeout, the client therefore asks the other members
 * for their status, and moves to the first that responds. A status request works without a leader, except when the
 * member must first issue an auth token.
 *
 * A failure may also be one of DNS. So the client then tries each member's last known IP address, before it uses a name
 * again. TLS verifies the name either way.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3, type IOptions } from 'etcd3';
import { endingWith } from '../../../foundation/async/ending-with.ts';
import { timerMs } from '../../../foundation/timer-delay.ts';
import type { EtcdAnswer } from '../../core/etcd-members.ts';
import type { KnownAddresses } from '../../state-provider.ts';
import { readProviderTls } from '../provider-tls.ts';
import { bypassProxy } from './bypass-proxy.ts';
import { explainEtcdError, isPermissionDenied, isSilence } from './etcd-errors.ts';

export interface EtcdEndpoints {
  readonly endpoints: readonly string[];
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** The folder with the TLS files. `reconfigure` does not change it. */
  readonly tlsDir?: string | undefined;
  /** `reconfigure` does not change it. */
  readonly addresses?: KnownAddresses | undefined;
  /** Replaces the gRPC client of an endpoint, in simulations. `reconfigure` does not change it. */
  readonly openClient?: ((endpoint: string) => Etcd3) | undefined;
}

/**
 * With a single endpoint, the client reconnects after this many failures, since one may be a network glitch. With
 * several endpoints, it moves to the next after one failure.
 */
const FAILURES_OF_ONE_ENDPOINT = 2;

/**
 * When the client searches for a live endpoint, this is the delay between its requests to one endpoint and the next.
 * The delay makes it normally choose the first healthy endpoint in list order, and not merely the fastest.
 */
const HEAD_START_MS = 100;
/** If no other endpoint reports its status in this time, the endpoint that timed out is tried again. */
const SEARCH_MS = 1000;
/**
 * Calls wait while the client searches for a live endpoint. A call that has waited longer than this may have little
 * time left. If it then times out, that does not count as a failure of the endpoint that was found.
 */
const WAIT_MS_MAX = 2 * HEAD_START_MS;
/**
 * The timeout of a request for an etcd auth token. The etcd3 package opens a separate connection for that request, and
 * closes it only when the request ends. Without a timeout, a silent member would keep that connection open forever.
 */
const TOKEN_MS = 10_000;

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

const sendOnce = {
  execute: async (call: (context: { signal: AbortSignal }) => unknown) =>
    call({ signal: new AbortController().signal }),
} as unknown as Policy;

export interface Connection {
  readonly client: Etcd3;
  readonly endpoint: string;
  /**
   * Aborts when the client stops using this endpoint. Watches must end then, because a watch on a dead endpoint could
   * otherwise stay silent forever.
   */
  readonly givenUp: AbortSignal;
}

interface Opened extends Connection {
  readonly giveUp: () => void;
  readonly isByAddress: boolean;
  calls: number;
}

export class EtcdConnection {
  #options: EtcdEndpoints;
  readonly #closing = new AbortController();
  #next = 0;
  #failures = 0;
  /** How many more connections by address may fail before a name is tried again. */
  #addressTries = 0;
  #current: Opened | undefined;
  #search: Promise<void> | undefined;

  constructor(options: EtcdEndpoints) {
    this.#options = options;
  }

  /** Aborts when `close` is called. */
  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** Runs one call, and keeps its client open until the call ends. The signal aborts the wait for an endpoint. */
  async use<T>(signal: AbortSignal, call: (connection: Connection) => Promise<T>): Promise<T> {
    const beganMs = performance.now();
    while (this.#search !== undefined) await endingWith(signal, async () => this.#search);
    const hasWaited = performance.now() - beganMs > WAIT_MS_MAX;
    // A call whose deadline has already passed is rejected here, so that it does not count as a failure of an endpoint
    // that it never reached.
    signal.throwIfAborted();
    const connection = (this.#current ??= this.#open(this.#next++));
    connection.calls += 1;
    try {
      const result = await call(connection);
      this.#failures = 0;
      return result;
    } catch (error) {
      // The error does not count against this endpoint if every etcd member would reject the call, or if the call timed
      // out after it had waited long for a live endpoint.
      const isBlameless = explainEtcdError(error).isRefusal || (hasWaited && isSilence(error));
      if (!isBlameless) this.#failed(connection, error);
      throw error;
    } finally {
      connection.calls -= 1;
      closeWhenIdle(connection);
    }
  }

  /** Asks every endpoint for its status, within the timeout. */
  survey(timeoutMs: number): Promise<readonly EtcdAnswer[]> {
    return Promise.all(
      this.#options.endpoints.map(async (endpoint): Promise<EtcdAnswer> => {
        const client = this.#client(endpoint);
        try {
          const status = await statusOf(client, timeoutMs, this.closed);
          return { kind: 'status', status: memberStatus(endpoint, status) };
        } catch (error) {
          if (isPermissionDenied(error)) return { kind: 'restricted', endpoint };
          return { kind: 'silent', endpoint, reason: explainEtcdError(error).message };
        } finally {
          client.close();
        }
      }),
    );
  }

  /** Switches to new endpoints or credentials. Calls in flight finish on the connection that they started on. */
  reconfigure(options: EtcdEndpoints): void {
    const { username, password, tlsDir, addresses, openClient } = this.#options;
    const at = options.endpoints.indexOf(this.#current?.endpoint ?? '');
    const isKept = at >= 0 && username === options.username && password === options.password;
    this.#options = { ...options, tlsDir, addresses, openClient };
    if (!isKept) this.#retire();
    this.#next = isKept ? at + 1 : Math.max(at, 0);
  }

  close(): void {
    this.#closing.abort();
    this.#retire();
  }

  #failed(connection: Opened, error: unknown): void {
    if (connection !== this.#current) return;
    this.#failures += 1;
    const others = this.#options.endpoints.length - 1;
    if (others > 0 || this.#failures >= FAILURES_OF_ONE_ENDPOINT) {
      this.#retire();
      this.#addressTries = connection.isByAddress ? this.#addressTries - 1 : others + 1;
    }
    if (others < 2 || !isSilence(error)) return;
    this.#search = this.#findLiving(others).finally(() => {
      this.#search = undefined;
    });
  }

  /**
   * Makes the first other endpoint that reports its status the current one, and never rejects. The endpoint that timed
   * out is not asked. If it is cut off from the other members, it would report its status but still serve no calls.
   */
  async #findLiving(others: number): Promise<void> {
    const found = new AbortController();
    const over = AbortSignal.any([found.signal, this.closed]);
    const first = this.#next;
    this.#next += others;
    const ask = async (turn: number): Promise<void> => {
      await sleep(timerMs(turn * HEAD_START_MS), undefined, { signal: over });
      const connection = this.#open(first + turn);
      const lives = await statusOf(connection.client, SEARCH_MS, over).then(
        () => true,
        (error: unknown) => explainEtcdError(error).isRefusal,
      );
      if (!lives || over.aborted) {
        connection.client.close();
        return;
      }
      found.abort();
      this.#current = connection;
      this.#next = first + turn + 1;
    };
    await Promise.allSettled(Array.from({ length: others }, (_, turn) => ask(turn)));
  }

  #retire(): void {
    const connection = this.#current;
    if (connection === undefined) return;
    this.#current = undefined;
    this.#failures = 0;
    connection.giveUp();
    closeWhenIdle(connection);
  }

  #open(turn: number): Opened {
    const { endpoints } = this.#options;
    const endpoint = endpoints[turn % endpoints.length] ?? '';
    const given = new AbortController();
    return {
      client: this.#client(endpoint),
      endpoint,
      isByAddress: this.#targetOf(endpoint) !== endpoint,
      calls: 0,
      givenUp: given.signal,
      giveUp: () => given.abort(new Error(`the connection to ${endpoint} was abandoned`)),
    };
  }

  /** Returns the URL to connect to. */
  #targetOf(endpoint: string): string {
    const { addresses, username } = this.#options;
    const url = URL.parse(endpoint);
    const address = this.#addressTries > 0 ? addresses?.()[url?.hostname ?? ''] : undefined;
    if (url === null || address === undefined) return endpoint;
    // The package sends the password over a connection of its own, which cannot be told what name to verify.
    if (username !== undefined && url.protocol === 'https:') return endpoint;
    const host = address.includes(':') ? `[${address}]` : address;
    return endpoint.replace(/\/\/[^:/]+/, `//${host}`);
  }

  #client(endpoint: string): Etcd3 {
    const target = this.#targetOf(endpoint);
    const { username, password = '', openClient } = this.#options;
    if (openClient !== undefined) return openClient(target);
    const callOptions = () => ({ deadline: new Date(Date.now() + TOKEN_MS) });
    bypassProxy(target);
    return new Etcd3({
      hosts: [target],
      ...credentialsFor(endpoint, this.#options.tlsDir),
      ...(username === undefined ? {} : { auth: { username, password, callOptions } }),
      faultHandling: { host: () => sendOnce, global: sendOnce },
      // Keepalive is off, because etcd closes a connection that pings more than once in 5 s. Calls have deadlines
      // instead, and watches have their own probe.
      grpcOptions: {
        ...(target !== endpoint && nameOptions(new URL(endpoint))),
        'grpc.enable_retries': 0,
        'grpc.initial_reconnect_backoff_ms': 100,
        'grpc.max_reconnect_backoff_ms': 1000,
      },
    });
  }
}

function nameOptions({ host, hostname }: URL): Record<string, string> {
  return { 'grpc.ssl_target_name_override': hostname, 'grpc.default_authority': host };
}

function credentialsFor(
  endpoint: string,
  tlsDir: string | undefined,
): Pick<IOptions, 'credentials'> {
  const { ca, cert, key } = readProviderTls(tlsDir, endpoint);
  const own =
    cert !== undefined && key !== undefined ? { certChain: cert, privateKey: key } : undefined;
  if (ca === undefined && own === undefined) return {};
  // Without a root certificate gRPC trusts the system's CAs, although the package's type makes it mandatory.
  return { credentials: { rootCertificate: ca as Buffer, ...own } };
}

type Status = Awaited<ReturnType<Etcd3['maintenance']['status']>>;

function statusOf(client: Etcd3, timeoutMs: number, signal: AbortSignal): Promise<Status> {
  const deadline = new Date(Date.now() + timeoutMs);
  const end = AbortSignal.any([AbortSignal.timeout(timerMs(timeoutMs)), signal]);
  return endingWith(end, () => client.maintenance.status({ deadline }));
}

function memberStatus(
  endpoint: string,
  status: Status,
): Extract<EtcdAnswer, { kind: 'status' }>['status'] {
  const { header, leader, raftTerm, raftIndex, version, dbSize, errors } = status;
  return {
    endpoint,
    clusterId: header.cluster_id,
    memberId: header.member_id,
    leaderId: leader,
    raftTerm: Number(raftTerm),
    raftIndex: Number(raftIndex),
    version,
    dbSizeBytes: Number(dbSize),
    errors,
  };
}

function closeWhenIdle(connection: Opened): void {
  if (connection.givenUp.aborted && connection.calls === 0) connection.client.close();
}
