/** The client that `connect` returns, for programs outside the cluster. */

import { checkOptions } from '../foundation/check-options.ts';
import { systemClock } from '../foundation/clock.ts';
import { systemRandom } from '../foundation/random.ts';
import type { Crud } from '../roles/api/crud.ts';
import type { ChangeEvent, StoredChangeEvent, UpgradeRow } from '../roles/api/define-stream.ts';
import type {
  FunctionClient,
  FunctionsOf,
  RoleWithFunctions,
} from '../roles/api/function-client.ts';
import type { DeclaredTotal, DefinedSpace } from '../roles/api/spaces/define-space.ts';
import {
  type TypedSpace,
  type TypedSpaceOptions,
  type TypedTotal,
  typedSpace,
} from '../roles/api/spaces/typed-space.ts';
import type { DeclaredRows } from '../streams/declared-events.ts';
import type { CallOptions, Calls } from './calls.ts';
import { type ClientJob, ClientJobs, type NamedJob } from './client-jobs.ts';
import { ClientWatches } from './client-watches.ts';
import type { DirectRoutes } from './direct-routes.ts';
import type { EndpointPool } from './endpoint-pool.ts';
import { callFrame } from './question.ts';
import { remoteCrud } from './remote-crud.ts';
import { type ClientStream, RemoteStream } from './remote-stream.ts';
import { RoleFunctions, type RoleFunctionsOptions } from './role-functions.ts';

export interface FunctionOptions extends CallOptions {
  /**
   * With `read`, the call is retried if no response arrives, and a role's function cannot write. Default: `write`.
   */
  readonly mode?: 'read' | 'write';
}

export type ClientSpace<S extends DefinedSpace> = TypedSpace<S, Pick<CallOptions, 'signal'>>;

export type ClientRole<R> = FunctionClient<FunctionsOf<R>, Pick<CallOptions, 'signal'>>;

/**
 * A connection to a cluster. A client of either package must fit the type of the other. So this is no class, and `space`
 * and `job` have overloads: TypeScript compares those without their type parameters, which it could not relate.
 */
export interface Client extends AsyncDisposable {
  /** Returns the reads of a total, such as `events.totals.monthly`. */
  space<S extends DeclaredTotal>(
    total: S,
    options?: TypedSpaceOptions,
  ): TypedTotal<S, Pick<CallOptions, 'signal'>>;
  /** Returns the operations on a space, typed by its declaration. */
  space<S extends DefinedSpace>(space: S): ClientSpace<S>;
  // eslint-disable-next-line @typescript-eslint/unified-signatures -- The comment on this interface has the reason.
  space<S extends DefinedSpace>(space: S, options?: TypedSpaceOptions): ClientSpace<S>;
  /**
   * Returns the mutations and queries of a role: `client.role<typeof shop>('app.roles.shop')`. It needs only the role's
   * type.
   */
  role<R extends RoleWithFunctions = never>(name: string): ClientRole<R>;
  /** Returns the operations on a job: `client.job<typeof render>('render')`. It needs only the job's type. */
  job<J extends NamedJob = never>(name: string): ClientJob<J>;
  job(name: string): ClientJob<never>;
  /**
   * Returns a consumer of a change stream, whose events have their rows exactly as `spaces` declares them:
   * `client.stream('mirror', { spaces: [customers, orders] })`.
   */
  stream<S extends DefinedSpace>(
    name: string,
    options: { readonly spaces: readonly S[]; readonly upgrade?: UpgradeRow },
  ): ClientStream<ChangeEvent<S>>;
  /** Returns a consumer of the rows as they are stored. The type argument gives them types, but nothing checks those. */
  stream<S extends DefinedSpace = DefinedSpace>(name: string): ClientStream<StoredChangeEvent<S>>;
  /**
   * Calls `<role>.<function>` on one of the connected instances. Resolves to the function's result, or rejects with the
   * error that it threw.
   */
  call(fn: string, args?: readonly unknown[], options?: FunctionOptions): Promise<unknown>;
  /** Ends the watches, stops the job workers, waits for their handlers and for running calls, and then closes all connections. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export class ConnectedClient implements Client {
  readonly #endpoints: EndpointPool;
  readonly #calls: Calls;
  readonly #routes: DirectRoutes | undefined;
  readonly #crud: Crud;
  readonly #functions: RoleFunctions;
  readonly #jobs: ClientJobs;
  readonly #watches: ClientWatches;

  /**
   * `timeoutMs` is the timeout that the user passed to `connect`, or undefined if there was none. In that case, a
   * role's mutations and queries use their own default timeout, and not that of `calls`.
   */
  constructor(
    endpoints: EndpointPool,
    calls: Calls,
    routes?: DirectRoutes,
    { timeoutMs, queries }: Partial<Pick<RoleFunctionsOptions, 'timeoutMs' | 'queries'>> = {},
  ) {
    this.#watches = new ClientWatches(endpoints, systemClock);
    this.#functions = new RoleFunctions({
      calls,
      watches: this.#watches,
      clock: systemClock,
      random: systemRandom,
      timeoutMs,
      queries,
      routes,
    });
    this.#jobs = new ClientJobs(calls, this.#functions, systemClock);
    this.#routes = routes;
    this.#endpoints = endpoints;
    this.#calls = calls;
    this.#crud = remoteCrud(calls, routes);
  }

  space<S extends DefinedSpace>(space: S, options?: TypedSpaceOptions): ClientSpace<S> {
    return typedSpace(this.#crud, space, options);
  }

  role<R extends RoleWithFunctions = never>(name: string): ClientRole<R> {
    return this.#functions.of(name) as ClientRole<R>;
  }

  job<J extends NamedJob = never>(name: string): ClientJob<J> {
    return this.#jobs.of(name);
  }

  stream<Event>(name: string, declared?: DeclaredRows): ClientStream<Event> {
    checkOptions('stream', declared, ['spaces', 'upgrade']);
    return new RemoteStream(name, this.#calls, systemClock, declared);
  }

  async call(
    fn: string,
    args: readonly unknown[] = [],
    given: FunctionOptions = {},
  ): Promise<unknown> {
    checkOptions('call', given, ['mode', 'timeoutMs', 'signal']);
    const { mode = 'write', ...options } = given;
    const named = Object.fromEntries(args.map((value, at) => [`args[${at}]`, value]));
    const kind = { isRead: mode === 'read', isWhole: false, isCrud: false };
    const call = { ...kind, frame: { ...callFrame(fn, named), isReadCall: kind.isRead } };
    return (await this.#calls.run(call, options))[0];
  }

  async close(): Promise<void> {
    this.#watches.close();
    // Without workers, the client must reject new calls from this moment on, and not only after an `await`.
    const stopping = this.#jobs.stop();
    if (stopping !== undefined) await stopping;
    this.#routes?.stop();
    await this.#calls.close();
    this.#routes?.close();
    this.#endpoints.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
