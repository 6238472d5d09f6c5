/** What the surfaces of live queries (roles, the binary protocol and HTTP) see of a watch. */
import type { Stamp } from '../contract/browser-protocol.ts';
import type { ClusterError } from '../foundation/errors.ts';
import type { CallRule } from '../functions/core/messages.ts';

export interface WatchCall {
  readonly role: string;
  readonly name: string;
  readonly input: unknown;
  readonly user: string;
  /** Watches under different rules do not share their runs, because each run includes the guard. */
  readonly rule?: CallRule | undefined;
  readonly group?: string | undefined;
  readonly client?: string | undefined;
  /** Such watches may use half of `watch_memory`, so that they cannot keep out users who have logged in. */
  readonly isAnonymous?: boolean | undefined;
}

export interface ResultUpdate {
  readonly kind: 'result';
  /** The query's result in MessagePack. */
  readonly result: Uint8Array;
  readonly stamp?: Stamp | undefined;
  /** The last result that was taken from this watch, if it has been kept. */
  readonly previous?: Uint8Array | undefined;
}

export type WatchUpdate =
  | ResultUpdate
  /** The last result may be out of date. The watch goes on, and a result follows once the query can run again. */
  | { readonly kind: 'stale'; readonly error: ClusterError }
  /** The query has failed, and the watch has ended. */
  | { readonly kind: 'failed'; readonly error: ClusterError };

/** A watch keeps only its latest update, so one that is never read costs no more than one that is. */
export interface Watch {
  /** Returns the latest update, or undefined if it has been taken already. */
  take(): WatchUpdate | undefined;
  close(): void;
}

export interface Watches {
  /**
   * Starts to watch a query. The first result is read after this call, so a watcher that comes from another
   * router does not go back in time. `onUpdate` is called whenever `take` has something new, but never before `open`
   * has returned. This throws if the function is a mutation, the input is invalid, or a limit is reached.
   */
  open(call: WatchCall, onUpdate: () => void): Watch;
}
