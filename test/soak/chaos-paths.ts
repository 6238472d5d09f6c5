/**
 * Implements the two ways in which clients of the chaos test reach the data: over HTTP through a router, and directly
 * over an instance's binary port. Each classifies its responses as answered, rejected or unknown.
 */

import { errorNumber } from '../../runtime/src/foundation/error-numbers.ts';
import { key as field, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../runtime/src/net/core/values/values.ts';
import type { Fields } from '../../runtime/src/test-doubles/protocol/iproto-frames.ts';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { IprotoClient, type IprotoReply } from '../support/clients/iproto-client.ts';
import { COOKIE, type LocalInstance } from '../support/clusters/local-instance.ts';

export interface Asked {
  readonly kind: 'read' | 'write' | 'append';
  readonly space: SpaceName;
  readonly key: string;
  readonly value: number;
}

export type SpaceName = 'first' | 'second';

export interface Row {
  readonly value: number;
  /** A list of numbers, each followed by a comma. */
  readonly items: string;
}

/**
 * The outcome of a request. `refused` means that it had no effect, and `unknown` that it may or may not have had one.
 */
export type Told =
  | { readonly kind: 'answered'; readonly row: Row | null }
  | { readonly kind: 'refused' }
  | { readonly kind: 'unknown' };

export interface ChaosPath {
  readonly surprises: string[];
  /** Sends a request. It still resolves with a response that arrives after the client has stopped waiting. */
  ask(asked: Asked): Promise<Told>;
  /** Called when the client has stopped waiting for a response. */
  impatient(): void;
  close(): void;
}

const HTTP_LIMIT_MS = 6000;
const CONNECT_MS = 500;
const REFUSED: Told = { kind: 'refused' };
const UNKNOWN: Told = { kind: 'unknown' };

/** Sends requests over HTTP to a router role, which calls the bucket's leader. */
export class RouterPath implements ChaosPath {
  readonly surprises: string[] = [];
  readonly #router: LocalInstance;

  constructor(router: LocalInstance) {
    this.#router = router;
  }

  async ask(asked: Asked): Promise<Told> {
    const answer = await this.#router
      .request('POST', '/ask', asked, HTTP_LIMIT_MS)
      .catch((error: unknown) => (wasNotSent(error) ? { status: 503, body: null } : undefined));
    if (answer === undefined || answer.status === 504) return UNKNOWN;
    if (answer.status === 503) return REFUSED;
    if (answer.status === 200)
      return { kind: 'answered', row: (answer.body as { readonly row: Row | null }).row };
    this.surprises.push(`${answer.status}: ${JSON.stringify(answer.body)}`);
    return UNKNOWN;
  }

  impatient(): void {
    // There is no other router to switch to.
  }

  close(): void {
    // This path keeps no connections.
  }
}

/**
 * Sends requests to the binary port of the instance that accepted the last write. The client may keep using that
 * instance long after it has stopped being the leader.
 */
export class DirectPath implements ChaosPath {
  readonly surprises: string[] = [];
  readonly #instances: readonly LocalInstance[];
  readonly #spaces: Readonly<Record<SpaceName, number>>;
  readonly #random: SeededRandom;
  readonly #clients: IprotoClient[] = [];
  #client: Promise<IprotoClient> | undefined;

  constructor(
    instances: readonly LocalInstance[],
    spaces: Readonly<Record<SpaceName, number>>,
    random: SeededRandom,
  ) {
    this.#instances = instances;
    this.#spaces = spaces;
    this.#random = random;
  }

  async ask(asked: Asked): Promise<Told> {
    this.#client ??= this.#connect();
    const client = await this.#client.catch(() => undefined);
    if (client?.isOpen !== true) {
      this.#client = undefined;
      return REFUSED;
    }
    const { type, body } = requestOf(asked, this.#spaces[asked.space]);
    const reply = await Promise.race([
      new Promise<IprotoReply>((resolve) => client.send(type, body, resolve)),
      client.ended.then(() => undefined),
    ]);
    return reply === undefined ? UNKNOWN : this.#judge(reply);
  }

  /** Sometimes switches to a new connection. The old one stays open, so that late responses are still recorded. */
  impatient(): void {
    if (this.#random.chance(0.5)) this.#client = undefined;
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #connect(): Promise<IprotoClient> {
    const { port } = this.#random.pick(this.#instances);
    const login = { user: 'admin', password: COOKIE };
    const client = await IprotoClient.connect(port, login, CONNECT_MS);
    this.#clients.push(client);
    return client;
  }

  #judge(reply: IprotoReply): Told {
    const { error, message } = reply;
    if (error === 0) return { kind: 'answered', row: rowOf(reply.data()) };
    if (error === errorNumber.TIMEOUT) return UNKNOWN;
    this.#client = undefined;
    if (
      ![errorNumber.READONLY, errorNumber.NONMASTER, errorNumber.LOADING].some(
        (one) => one === error,
      )
    )
      this.surprises.push(`error ${error}: ${message}`);
    return REFUSED;
  }
}

function wasNotSent(error: unknown): boolean {
  const { cause } = error as { readonly cause?: { readonly code?: string } };
  return cause?.code === 'ECONNREFUSED';
}

/**
 * Builds a binary protocol request. A follower would serve a plain read, possibly with stale data, and the history
 * would then not be linearizable. So a read is sent as an update of an unrelated field, which also returns the row but
 * is served only by the leader.
 */
function requestOf(
  { kind, key, value }: Asked,
  space: number,
): { readonly type: number; readonly body: Fields } {
  const spaceId = [field.SPACE_ID, space] as const;
  if (kind === 'write')
    return { type: requestType.REPLACE, body: [spaceId, [field.TUPLE, [key, value, '', 0]]] };
  const item = `${value},`;
  if (kind === 'append') {
    const tuple = [field.TUPLE, [key, 0, item, 0]] as const;
    return {
      type: requestType.UPSERT,
      body: [spaceId, tuple, [field.OPS, [[':', 2, -1, 0, item]]]],
    };
  }
  const body: Fields = [
    ...[spaceId, [field.INDEX_ID, 0] as const, [field.KEY, [key]] as const],
    [field.TUPLE, [['+', 3, 1]]],
  ];
  return { type: requestType.UPDATE, body };
}

function rowOf([tuple]: readonly Value[]): Row | null {
  if (tuple === undefined) return null;
  const [, value, items] = tuple as unknown as readonly [string, number, string, number];
  return { value, items };
}
