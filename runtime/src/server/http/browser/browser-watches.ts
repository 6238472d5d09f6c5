/** Opens and changes the streams of one API's browsers, within the API's limits. */
import { z } from 'zod';
import type {
  BrowserFailure,
  BrowserWatch,
  WatchChange,
  WatchRequest,
} from '../../../contract/browser-protocol.ts';
import { parseBody } from '../../../contract/parsing/parse-body.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Random } from '../../../foundation/random.ts';
import type { Watch, Watches } from '../../../live/watch.ts';
import { errorToSend } from '../../../net/core/internal-codec.ts';
import { errorReceived } from '../../../net/core/received-errors.ts';
import type { BrowserApi, BrowserLimits, EndUser } from '../../../roles/api/define-browser-api.ts';
import { type Admitted, admissionFor } from './admission.ts';
import { AdmittedWatch, isRefusal } from './admitted-watch.ts';
import type { BrowserRouters, Endpoint, Login } from './browser-routers.ts';
import { requireExactWatches } from './exact-inputs.ts';
import { changeSchema, streamIdSchema, watchSchema } from './peer-methods.ts';
import { type StreamedWatch, WatchStream } from './watch-stream.ts';

const requestSchema = z.object({
  watches: z.array(watchSchema).min(1),
  isChangeable: z.boolean().optional(),
  replaces: streamIdSchema.optional(),
  acceptsChanges: z.boolean().optional(),
}) satisfies z.ZodType<WatchRequest>;

export interface WatchServices {
  readonly api: BrowserApi;
  readonly watches: Watches;
  readonly clock: Clock;
  readonly random: Random;
  readonly routers: BrowserRouters;
}

interface Connection {
  readonly stream: WatchStream;
  /** The user of the latest request that was authenticated. Its ID never changes. */
  user?: EndUser;
  /** A watch with a lower `at` comes from a repeated or overtaken request. */
  nextAt: number;
  /** The size of the names and inputs of its watches, which `watch_memory` counts only while they are open. */
  inputSize: number;
}

export class BrowserWatches implements Endpoint {
  readonly name: string;
  readonly build: string | undefined;
  readonly #services: WatchServices;
  readonly #connections = new Map<string, Connection>();
  readonly #countsByUser = new Map<string, number>();
  #isClosed = false;

  constructor(services: WatchServices, prefix: string) {
    this.#services = services;
    this.name = `${prefix} ${services.api.name}`;
    this.build = services.api.build;
    services.routers.endpoints.add(this);
  }

  async open(
    authenticate: () => Promise<EndUser>,
    body: unknown,
    describe: (thrown: unknown) => BrowserFailure,
  ): Promise<WatchStream> {
    const { api, clock, random, routers } = this.#services;
    const { heartbeatMs, connectionMs } = api.limits;
    const { watches, isChangeable, replaces, acceptsChanges } = parseBody(requestSchema, body);
    requireExactWatches(api, body);
    const login = await this.#logIn(watches, authenticate);
    const hasReplaced =
      replaces === undefined ? undefined : await routers.finish(this.name, replaces);
    if (this.#isClosed)
      throw new ClusterError('NOT_READY', { message: 'This router is stopping or reloading.' });
    const id = routers.newStreamId();
    const heartbeat = {
      heartbeatMs,
      build: api.build,
      hasReplaced,
      stream: isChangeable === true ? id : undefined,
    };
    const stream = new WatchStream({ clock, describe, heartbeat, acceptsChanges });
    // The lifetimes vary, so that browsers that have connected together do not all come back together.
    stream.endBy(clock.wallMs() + connectionMs * (1 - random.fraction() / 4));
    this.#connections.set(id, { stream, nextAt: 0, inputSize: 0 });
    const start = watches.map((watch, at) => ({ ...watch, at }));
    this.apply({ stream: id, start, stop: [] }, login);
    return stream.once('close', () => this.#connections.delete(id));
  }

  /** Changes a stream of any router. After false, the browser replaces its stream. */
  async change(authenticate: () => Promise<EndUser>, body: unknown): Promise<boolean> {
    const change = parseBody(changeSchema, body);
    requireExactWatches(this.#services.api, body);
    const login = await this.#logIn(change.start, authenticate);
    return this.#services.routers.change(this.name, change, login);
  }

  apply({ stream: id, start, stop }: WatchChange, login: Login): boolean {
    const connection = this.#connections.get(id);
    if (connection === undefined || !this.#accepts(connection, start, login)) return false;
    const { stream } = connection;
    if (login.user !== undefined) {
      connection.user = login.user;
      stream.endBy(1000 * (login.user.exp ?? Infinity));
    }
    for (const at of stop) {
      connection.nextAt = Math.max(connection.nextAt, at + 1);
      stream.stop(at);
    }
    for (const asked of start) {
      if (asked.at < connection.nextAt) continue;
      connection.nextAt = asked.at + 1;
      stream.start(asked.at, (onUpdate) => this.#watchOf(connection, asked, login, onUpdate));
    }
    return true;
  }

  finish(id: string): void {
    this.#connections.get(id)?.stream.finish();
  }

  close(): void {
    this.#isClosed = true;
    this.#services.routers.endpoints.delete(this);
    for (const { stream } of this.#connections.values()) stream.finish();
  }

  async #logIn(
    asked: readonly BrowserWatch[],
    authenticate: () => Promise<EndUser>,
  ): Promise<Login> {
    try {
      return this.#needsUser(asked) ? { user: await authenticate() } : {};
    } catch (thrown) {
      // The browser sends the request again if the check itself has failed, for example at an identity provider.
      if (!isRefusal(thrown)) throw thrown;
      return { refusal: errorToSend(thrown) };
    }
  }

  #needsUser(asked: readonly BrowserWatch[]): boolean {
    const { functions } = this.#services.api;
    return asked.some(({ name }) => typeof functions.get(name)?.rule === 'object');
  }

  #accepts({ stream, user }: Connection, start: readonly BrowserWatch[], login: Login): boolean {
    // A stream beyond its limit holds refusals that its browser has not read, and those must not pile up.
    if (stream.isFinished || stream.size > this.#services.api.limits.watchesPerConnection)
      return false;
    // During a rollout, the router that got the request may have other rules.
    if (login.user === undefined && login.refusal === undefined) return !this.#needsUser(start);
    return user === undefined || user.sub === login.user?.sub;
  }

  #watchOf(
    connection: Connection,
    { name, input, client }: BrowserWatch,
    { refusal }: Login,
    onUpdate: () => void,
  ): StreamedWatch {
    const { api, clock } = this.#services;
    const size = name.length + JSON.stringify(input ?? null).length;
    const error = limitError(api.limits, connection, size);
    if (error !== undefined) return refused(error);
    connection.inputSize += size;
    const rule = api.functions.get(name)?.rule;
    const admit = admissionFor(api, async () => {
      if (connection.user !== undefined) return connection.user;
      throw refusal === undefined ? new ClusterError('UNAUTHORIZED') : errorReceived(refusal);
    });
    return new AdmittedWatch({
      clock,
      onUpdate,
      hasAllow: typeof rule === 'object' && rule.allow !== undefined,
      retryMs: api.limits.heartbeatMs,
      onClose: () => (connection.inputSize -= size),
      admit: async () => {
        const admitted = await admit(name, input);
        return (notify) => this.#openCounted(admitted, client, notify);
      },
    });
  }

  #openCounted(
    { role, name, input, user, rule, endUser }: Admitted,
    client: string | undefined,
    onUpdate: () => void,
  ): Watch {
    const { group, limits } = this.#services.api;
    // Public watches all have the same user. Their limit leaves room on the router for those who have logged in.
    const limit = endUser === undefined ? 'publicWatches' : 'watchesPerUser';
    if ((this.#countsByUser.get(user) ?? 0) >= limits[limit])
      throw new ClusterError('TOO_MANY_ATTEMPTS', {
        message: `The limit of ${limits[limit]} watches on this router has been reached. Stop some, or raise limits.${limit}.`,
      });
    const isAnonymous = endUser === undefined;
    const watch = this.#services.watches.open(
      { role, name, input, user, rule, group, client, isAnonymous },
      onUpdate,
    );
    this.#count(user, 1);
    return {
      take: () => watch.take(),
      close: () => {
        watch.close();
        this.#count(user, -1);
      },
    };
  }

  #count(user: string, change: number): void {
    const count = (this.#countsByUser.get(user) ?? 0) + change;
    if (count === 0) this.#countsByUser.delete(user);
    else this.#countsByUser.set(user, count);
  }
}

function limitError(
  { watchesPerConnection, bodyBytes }: BrowserLimits,
  { stream, inputSize }: Connection,
  addedSize: number,
): ClusterError | undefined {
  if (stream.size >= watchesPerConnection) {
    const message = `A connection may have ${watchesPerConnection} watches. Stop some, or raise limits.watchesPerConnection.`;
    return new ClusterError('REQUEST_INVALID', { field: 'watches', message });
  }
  if (inputSize + addedSize <= bodyBytes) return undefined;
  const message = `The inputs of a connection's watches may have ${bodyBytes} bytes in all. Stop some, or raise limits.bodyBytes.`;
  return new ClusterError('REQUEST_INVALID', { field: 'input', message });
}

function refused(error: ClusterError): StreamedWatch {
  return { take: () => ({ kind: 'failed', error }), close: () => undefined };
}
