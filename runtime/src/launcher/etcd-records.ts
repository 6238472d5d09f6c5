/**
 * Accesses lease records through etcd's JSON gateway. Releasing a lease needs only two requests, and the gRPC client
 * that instances use would take half a second of CPU time to load and increase the launcher's memory by half. etcd
 * enables the gateway by default. If it is disabled, a dead leader is replaced only after its lease expires.
 */

import type { StateProviderConfig } from '../contract/cluster-config.ts';
import type { Held } from './held.ts';
import { type PostOptions, postJson } from './post-json.ts';
import type { Records, RecordsCall } from './records.ts';

interface Answer {
  /** Every etcd response has a header, so a response without one comes from some other server. */
  readonly header: unknown;
  readonly kvs?: readonly { readonly value?: string }[];
  /** etcd omits this field when it is false. */
  readonly succeeded?: boolean;
  readonly token?: string;
}

export class EtcdRecords implements Records {
  readonly #config: Extract<StateProviderConfig, { readonly kind: 'etcd' }>;
  readonly #tlsDir: string | undefined;
  readonly #addresses: Held['addresses'];
  /** The index of the endpoint in use, which advances after a failure. */
  #at = 0;
  #token: Promise<string> | undefined;

  constructor(
    config: Extract<StateProviderConfig, { readonly kind: 'etcd' }>,
    tlsDir?: string,
    addresses?: Held['addresses'],
  ) {
    this.#addresses = addresses;
    this.#tlsDir = tlsDir;
    this.#config = config;
  }

  async read(key: string, call: RecordsCall): Promise<string | undefined> {
    const { kvs = [] } = await this.#ask('kv/range', { key: this.#key(key) }, call);
    const [found] = kvs;
    return found && Buffer.from(found.value ?? '', 'base64').toString();
  }

  async replace(key: string, was: string, is: string, call: RecordsCall): Promise<boolean> {
    const at = { key: this.#key(key) };
    const unchanged = { ...at, target: 'VALUE', result: 'EQUAL', value: encoded(was) };
    const body = {
      compare: [unchanged],
      success: [{ request_put: { ...at, value: encoded(is) } }],
    };
    return (await this.#ask('kv/txn', body, call)).succeeded === true;
  }

  /** Sends one request. After a failure, the next request goes to the next endpoint. */
  async #ask(path: string, body: unknown, given: RecordsCall): Promise<Answer> {
    const at = this.#at;
    const { username, endpoints } = this.#config;
    const endpoint = endpoints[at % endpoints.length] ?? '';
    // Every other round goes to the known addresses. Those come first, because a hanging lookup would delay the exit.
    const avoidsDns = Math.floor(at / endpoints.length) % 2 === 0;
    const ip = avoidsDns ? this.#addresses?.[URL.parse(endpoint)?.hostname ?? ''] : undefined;
    const call = { ...given, tlsDir: this.#tlsDir, ip };
    try {
      if (username === undefined) return await post(endpoint, path, body, call);
      this.#token ??= this.#authenticate(endpoint, username, call);
      return await post(endpoint, path, body, {
        ...call,
        headers: { authorization: await this.#token },
      });
    } catch (error) {
      if (at === this.#at) this.#at += 1;
      this.#token = undefined;
      throw error;
    }
  }

  async #authenticate(endpoint: string, name: string, call: PostOptions): Promise<string> {
    const { password = '' } = this.#config;
    const { token } = await post(endpoint, 'auth/authenticate', { name, password }, call);
    if (token === undefined) throw new Error(`${endpoint} returned no auth token`);
    return token;
  }

  #key(key: string): string {
    return encoded(this.#config.prefix + key);
  }
}

async function post(
  endpoint: string,
  path: string,
  body: unknown,
  options: PostOptions,
): Promise<Answer> {
  const answer = await postJson(new URL(`/v3/${path}`, endpoint), body, options);
  const isAnswer = typeof answer === 'object' && answer !== null && 'header' in answer;
  if (!isAnswer) throw new Error(`${endpoint} did not return a valid etcd response`);
  return answer;
}

function encoded(text: string): string {
  return Buffer.from(text).toString('base64');
}
