/**
 * The messages between the browser client and the routes of `context.http.expose`. Pages outlive rollouts, so fields
 * may only be added. This file has only types, so that the client's bundle stays free of the runtime's code.
 */
import type { Effect } from '../foundation/effect.ts';

/** The body of `POST <prefix>/call/<function>`. A success is answered with `{ result }`. */
export interface BrowserCall {
  readonly input?: unknown;
  readonly options?: object | undefined;
  /** Set by a client that retries. */
  readonly attempt?: BrowserAttempt | undefined;
}

export interface BrowserAttempt {
  /** A random ID that all attempts of one call share. */
  readonly id: string;
  /** Whether an earlier attempt may have run. */
  readonly isRepeat: boolean;
  /** When the attempt was sent, on the cluster's wall clock as the client estimates it. */
  readonly sentAt: number;
  /** Whether the client takes the function for a query. The router then refuses to run a mutation, and lists the queries. */
  readonly isQuery?: boolean | undefined;
  /** Makes the router read as for a watch: only a query, and on the leader. */
  readonly isPreload?: boolean | undefined;
  /** Asks the router to list the queries. */
  readonly needsQueries?: boolean | undefined;
  readonly turn?: Turn | undefined;
  /** The function of the call that must run first, if that call has the same token. */
  readonly follows?: string | undefined;
}

/**
 * The place of a mutation among the calls of its client. Mutations keep their order within a *lane*, which depends on
 * their sharding key. A call of `$lanes` takes a list of `{ name, input }`, and returns the lane of each, or null.
 */
export interface Turn {
  /** 32 random hexadecimal digits, which are never sent to another client. */
  readonly client: string;
  readonly number: number;
  /** The number of the call that must run first, or 0. */
  readonly after: number;
}

/**
 * The lane of a watch, and the number of the client's last mutation in that lane that a result includes, or 0. Both are 0 for
 * a `queryAll`, which has no lane.
 */
export type Stamp = readonly [lane: number, turn: number];

/** The response to a call. It has the lane of a mutation that had a turn. */
export type CallAnswer =
  { readonly result: unknown; readonly lane?: number | undefined } | FailedAttempt;

/** A part of the response to a call. */
export interface ListedQueries {
  /** The names of the API's functions that only read. */
  readonly queries?: readonly string[] | undefined;
}

/**
 * What a failed attempt means for its call:
 *
 *   final     The error is the outcome of the call, whatever became of earlier attempts.
 *   refused   This attempt did not run, and another would not either. Earlier attempts may have run.
 *   again     This attempt did not run, but another may.
 *   unknown   This attempt may have run. Another one will return its outcome.
 */
export type Verdict = 'final' | 'refused' | 'again' | 'unknown';

export interface BrowserFailure {
  readonly code: string;
  readonly message: string;
  readonly status: number;
  /** A router of 0.6.0 leaves it out, and so does a proxy. */
  readonly effect?: Effect | undefined;
  readonly field?: string | undefined;
  readonly details?: Readonly<Record<string, unknown>> | undefined;
}

export interface FailedAttempt extends BrowserFailure, ListedQueries {
  readonly verdict: Verdict;
  /** The router's wall clock, if it has rejected the attempt because of its `sentAt`. */
  readonly clock?: number;
  /** Set if the storage has an outcome for a mutation with a turn. */
  readonly lane?: number | undefined;
}

export interface BrowserWatch {
  readonly name: string;
  readonly input?: unknown;
  /** The ID of the client, whose mutations the `stamp` of each result reports. */
  readonly client?: string | undefined;
}

/** The body of `POST <prefix>/watch`. The `at` of each watch is its position. */
export interface WatchRequest {
  readonly watches: readonly BrowserWatch[];
  /** Asks for the stream's ID. */
  readonly isChangeable?: boolean | undefined;
  /** The ID of a stream to end before the first results are read. */
  readonly replaces?: string | undefined;
  /** Lets the router send a large result as its `change`. */
  readonly acceptsChanges?: boolean | undefined;
}

/** The body of `POST <prefix>/watch/change`, which any router accepts. It is answered with `{ isChanged }`. */
export interface WatchChange {
  readonly stream: string;
  /** Each `at` is higher than all that the stream has had, so a repeated request starts nothing. */
  readonly start: readonly (BrowserWatch & { readonly at: number })[];
  readonly stop: readonly number[];
}

/** The first event of a stream, which is then repeated. */
export interface StreamHeartbeat {
  readonly heartbeatMs: number;
  readonly stream?: string | undefined;
  /** Whether the stream in `replaces` has ended. */
  readonly hasReplaced?: boolean | undefined;
  /** This router's build. `POST <prefix>/build` returns the `{ build }` of all routers, which is null while they differ. */
  readonly build?: string | undefined;
}

/** Describes a value in terms of the previous one. */
export type ResultChange<Value = unknown> =
  | { readonly value: Value }
  | { readonly items: readonly ItemChange<Value>[] }
  /** The other fields are as before. `keys` lists all keys if they or their order have changed. */
  | {
      readonly fields: Readonly<Record<string, ResultChange<Value>>>;
      readonly keys?: readonly string[];
    };

/** A slice of the previous array, or one item. Unless that is a new value, it is a change of the previous item `from`. */
export type ItemChange<Value = unknown> =
  readonly [start: number, end: number] | (ResultChange<Value> & { readonly from?: number });

/** The data of a server-sent event in the response. */
export type WatchEvent =
  | StreamHeartbeat
  | { readonly at: number; readonly result: unknown; readonly stamp?: Stamp }
  /** A result, in terms of the last one that this stream has had for the watch. */
  | { readonly at: number; readonly change: ResultChange; readonly stamp?: Stamp }
  /** The last result is current, with this stamp. Only a watch that names its client gets this. */
  | { readonly at: number; readonly stamp: Stamp }
  | { readonly at: number; readonly stale: BrowserFailure }
  | { readonly at: number; readonly failed: BrowserFailure };
