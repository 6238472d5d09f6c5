/** What all sessions of the server share. */

import type { CallLane } from '../../crud/fast-path/call-lane.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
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
}

export interface IprotoLimits extends SessionLimits {
  readonly connections: number;
  /** Of one reply. */
  readonly replyBytes: number;
  readonly watchedKeys: number;
  readonly transactionsPerConnection: number;
  readonly statementsPerTransaction: number;
  /** Where BEGIN gives none. */
  readonly transactionTimeoutMs: number;
  /** Of the link that another instance has opened. */
  readonly link: SessionLimits;
}

export const defaultLimits: IprotoLimits = {
  connections: 10_000,
  requestBytes: 16 * 1024 * 1024,
  replyBytes: 128 * 1024 * 1024,
  requestsInFlight: 768,
  outputBytes: 1024 * 1024,
  watchedKeys: 1000,
  transactionsPerConnection: 100,
  statementsPerTransaction: 1000,
  transactionTimeoutMs: 60_000,
  link: {
    requestBytes: 65 * 1024 * 1024,
    requestsInFlight: 65_536,
    outputBytes: 16 * 1024 * 1024,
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

export interface IprotoContext {
  readonly storage: IprotoStorage;
  readonly call: CallFunction;
  /** Is this function given each argument as an `EncodedValue`? */
  readonly takesEncoded: (name: string) => boolean;
  /** Undefined: no links are taken. */
  readonly callInternally: InternalCall | undefined;
  readonly lane: CallLane | undefined;
  readonly users: IprotoUsers;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly limits: IprotoLimits;
  readonly instance: InstanceIdentity;
  readonly data: DataRequests;
  readonly events: Events;
  /** Those that hold replies. */
  readonly waiting: Set<SessionHandle>;
  readonly counters: { requests: number; errors: number };
  /** Around the work on what was received: the storage may settle replies within it, which then waits. */
  enter(): void;
  leave(): void;
  /** It has said whether it is a link. */
  identified(session: Identified): void;
  forget(session: SessionHandle): void;
}
