/**
 * The storage's view of who leads this instance's replica set.
 *
 * The failover service implements this interface and the storage obeys it. A leader checks its lease twice for each
 * write: before it applies the write, and again before it acknowledges the write.
 */

import type { Appointment, Seat } from '../contract/provider-records.ts';

export interface LeaderInTerm {
  readonly term: number;
  readonly leader: string;
}

export type Leadership =
  /** No leader is known, or this process takes no part in its replica set. */
  | {
      readonly kind: 'none';
      readonly term: number;
      readonly reason: string;
      /** A leader from which the process may pull rows, without acknowledging them. */
      readonly observed?: LeaderInTerm;
    }
  /** Another instance leads, and this one pulls rows from it. */
  | { readonly kind: 'follower'; readonly term: number; readonly leader: string }
  /**
   * This instance leads until `deadlineMs` on the monotonic clock. The deadline is Infinity in failover mode
   * `disabled`, and in mode `eventual` without fencing.
   */
  | {
      readonly kind: 'leader';
      readonly term: number;
      readonly deadlineMs: number;
      /**
       * True if the state provider is unavailable, and this instance leads only because all other in-sync members have
       * agreed to support no other leader for now (peer leases).
       */
      readonly byPeerLeases?: boolean;
      /** The members that must append a write. During a change, this is the union of the old and new sets. */
      readonly inSync: readonly Seat[];
      /**
       * The in-sync set that the state provider is known to have stored, or undefined if there is none. Only its
       * members can be appointed as the next leader.
       */
      readonly storedInSync?: readonly Seat[] | undefined;
      /**
       * Who must have a write before it is acknowledged:
       * - By default, all of `inSync`.
       * - With `majority`, a majority of the enabled instances.
       * - With `local`, only the leader's WAL. This is ignored while any space is synchronous.
       */
      readonly ack?: 'local' | 'majority';
    };

export type InSyncOutcome = 'stored' | 'lost' | 'unknown';

export interface LeadershipPort {
  current(): Leadership;
  /**
   * Returns the term from which on this instance, as the leader of `term`, is sure to have every row that waited for the
   * replica set and was acknowledged. Returns undefined if there is no such term, as after a forced promotion.
   */
  intactSince?(term: number): number | undefined;
  /** Returns the last appointment of this instance that it has saved, if it still knows it. */
  lastLed?(): Appointment | undefined;
  /** Calls the listener after every change of `current()`, in the same tick. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /**
   * Proposes a new in-sync set for the current term. Until it resolves, `current().inSync` is the union of the old and
   * new sets. The outcome `lost` means that another appointment exists and this instance no longer leads.
   */
  proposeInSync(inSyncEntries: readonly Seat[], reason: string): Promise<InSyncOutcome>;
}
