/** What all sessions of the server share. */

import type { CallLane } from '../../crud/fast-path/call-lane.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Link } from '../../net/connections/link.ts';
import type { ProtocolError } from '../../net/core/iproto/describe-error.ts';
import type { IprotoStorage } from '../../storage/iproto-storage.ts';
import type { DataRequests } from './data-requests.ts';
import type { Events } from './events.ts';
import type { IprotoUsers } from './iproto-users.ts';

export type { IprotoUsers } from './iproto-users.ts';

export interface Caller {
  readonly user: string;
}

/**
 * Calls a function by the name that clients use. Several values are returned as `ReturnedValues`; an unknown function
 * is `ROLE_FUNCTION_UNKNOWN`.
 */
export type CallFunction = (
  name: string,
  args: readonly unknown[],
  caller: Caller,
) => Promise<unknown>;

/** Answers a call of another instance, in so many bytes; its body is lent until this returns. Never rejects. */
export type InternalCall = (
  method: string,
  body: Uint8Array,
  mostBytes: number,
) => Promise<Uint8Array>;

/** Of one connection. */
export interface SessionLimits {
  /** Of one request. A larger one ends the connection. */
  readonly requestBytes: number;
  /** Over it, no more of its requests are read until some are answered. */
  readonly requestsInFlight: number;
  /** Written and not sent: over it, no more of its requests are read. */
  readonly outputBytes: number;
  /** Of calls under way and requests that wait for one: over it, no more of its requests are read. */
  readonly pendingBytes: number;
  /** Requests already under way can add replies beyond `outputBytes`. Over this, the connection is closed. */
  readonly unsentBytes: number;
  readonly watchedKeys: number;
  readonly transactionsPerConnection: number;
  /** Statements and answers of all its open transactions. */
  readonly transactionBytes: number;
}

export interface IprotoLimits extends SessionLimits {
  readonly connections: number;
  /** Of one reply. */
  readonly replyBytes: number;
  readonly watchKeyBytes: number;
  readonly statementsPerTransaction: number;
  /** Where BEGIN gives none. */
  readonly transactionTimeoutMs: number;
  /** Of the link that another instance has opened. */
  readonly link: SessionLimits;
  /** Of a guest without access, which is every connection before it logs in, unless `guest_access` is set. */
  readonly anonymous: SessionLimits;
}

const KIB = 1024;
const MIB = 1024 * KIB;

const clientLimits: SessionLimits = {
  requestBytes: 16 * MIB,
  requestsInFlight: 768,
  outputBytes: MIB,
  pendingBytes: 32 * MIB,
  unsentBytes: 256 * MIB,
  watchedKeys: 1000,
  transactionsPerConnection: 100,
  transactionBytes: 64 * MIB,
};

export const defaultLimits: IprotoLimits = {
  ...clientLimits,
  connections: 10_000,
  replyBytes: 128 * MIB,
  watchKeyBytes: KIB,
  statementsPerTransaction: 1000,
  transactionTimeoutMs: 60_000,
  link: {
    ...clientLimits,
    requestBytes: 65 * MIB,
    requestsInFlight: 65_536,
    outputBytes: 16 * MIB,
    // Closing a link would fail the requests of all who share it.
    unsentBytes: Number.POSITIVE_INFINITY,
  },
  anonymous: {
    requestBytes: 64 * KIB,
    requestsInFlight: 16,
    outputBytes: 64 * KIB,
    pendingBytes: 64 * KIB,
    unsentBytes: 16 * MIB,
    watchedKeys: 32,
    transactionsPerConnection: 4,
    transactionBytes: 64 * KIB,
  },
};

export interface InstanceIdentity {
  readonly uuid: string;
  readonly replicaSetUuid: string;
  /** Number within the replica set, from 1. */
  readonly id: number;
}

/** A session, as the server and its events know it. */
export interface SessionHandle {
  readonly isLink: boolean;
  readonly requestsInFlight: number;
  settle(acknowledged: number, logged: number): void;
  fail(upTo: number, error: { readonly write: ProtocolError; readonly read: ProtocolError }): void;
}

export type Identified = Pick<SessionHandle, 'isLink'>;

/** Totals since the server started. */
export interface IprotoCounters {
  requests: number;
  errors: number;
  connections: number;
  receivedBytes: number;
  sentBytes: number;
  call: number;
  auth: number;
  begin: number;
  commit: number;
  rollback: number;
}

export interface IprotoContext {
  readonly storage: IprotoStorage;
  readonly call: CallFunction;
  /** Is this function given each argument as an `EncodedValue`? */
  readonly takesEncoded: (name: string) => boolean;
  /** Undefined: no links are taken. */
  readonly callInternally: InternalCall | undefined;
  readonly lane: CallLane | undefined;
  /** The connection to the leader, while writes are forwarded to it. */
  readonly leaderLink: () => Link | undefined;
  readonly users: IprotoUsers;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly limits: IprotoLimits;
  readonly instance: InstanceIdentity;
  readonly data: DataRequests;
  readonly events: Events;
  /** Those that hold replies. */
  readonly waiting: Set<SessionHandle>;
  readonly counters: IprotoCounters;
  /** Around the work on what was received: the storage may settle replies within it, which then waits. */
  enter(): void;
  leave(): void;
  /** It has said whether it is a link. */
  identified(session: Identified): void;
  forget(session: SessionHandle): void;
}
