/** What jobs and streams need from the instance that they run on. */

import { scrubSecrets } from '../config/core/secret-sections.ts';
import type { Sections } from '../contract/cluster-config.ts';
import type { Position } from '../contract/instance-status.ts';
import { isReadOnly } from '../contract/recovery/read-only.ts';
import type { Capabilities } from '../contract/shared-capabilities.ts';
import type { Clock } from '../foundation/clock.ts';
import type { ClockTrust } from '../foundation/clock-trust.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { RunLimits } from '../foundation/guards/running-code.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import type { RoleHost } from '../roles/role-host.ts';
import type { BucketStorage } from '../sharding/buckets/bucket-storage.ts';
import type { BucketLocks } from '../sharding/locks/bucket-locks.ts';
import type { TermRun } from '../storage/wal/core/term-history.ts';
import { type Failure, failureOf, isUnavailability, wasLockedOut } from './core/failure.ts';
import type { Isolation } from './isolation.ts';

export interface WorkHost {
  readonly clock: Clock;
  readonly clockTrust?: ClockTrust;
  /** Returns the time for which this thread was ready to run, but had no CPU core. Default: 0. */
  readonly coreWaitMs?: () => number;
  readonly random: Random;
  readonly logger: Logger;
  readonly isolation: Isolation;
  readonly capabilities: Pick<Capabilities, 'has'>;
  /** The limits on the part of a handler before its first `await`. Undefined means the defaults. */
  readonly handlerLimits: (timeoutMs: number | undefined) => RunLimits | undefined;
  readonly roles: () => Pick<
    RoleHost,
    'definitions' | 'isEnabled' | 'contextOf' | 'appliedAsLeader'
  >;
  readonly sections: () => Sections;
  /** The storage of the replica set that the instance has joined. */
  readonly storage: () => BucketStorage;
  readonly locks: () => BucketLocks;
  /** The vshard group of that replica set. */
  readonly group: () => string;
  readonly replicaSetUuid: () => string;
  /** The position of the last WAL row that the replica set has acknowledged. */
  readonly acknowledged: () => Position;
  /** The rows of each leader term in the replica set's history, oldest first. */
  readonly terms: () => readonly TermRun[];
  /** The last term that may have begun without some acknowledged rows, or 0 if none is known. */
  readonly lossyTerm: () => number;
  /** Aborts when the instance stops storing buckets or shuts down. */
  readonly signal: () => AbortSignal;
}

export interface Declared<T> {
  readonly role: RoleDefinition;
  readonly definition: T;
}

/** Finds the jobs or the streams of the running code by name. A reload replaces them. */
export class Declarations<T extends { readonly name: string }> {
  readonly #roles: WorkHost['roles'];
  readonly #listOf: (role: RoleDefinition) => readonly T[] | undefined;
  readonly #known = new WeakMap<object, ReadonlyMap<string, Declared<T>>>();

  constructor(
    roles: WorkHost['roles'],
    listOf: (role: RoleDefinition) => readonly T[] | undefined,
  ) {
    this.#roles = roles;
    this.#listOf = listOf;
  }

  get all(): ReadonlyMap<string, Declared<T>> {
    const { definitions } = this.#roles();
    let all = this.#known.get(definitions);
    if (all === undefined) {
      const declared = [...definitions.values()].flatMap((role) =>
        (this.#listOf(role) ?? []).map((definition) => ({ role, definition })),
      );
      all = new Map(declared.map((one) => [one.definition.name, one]));
      this.#known.set(definitions, all);
    }
    return all;
  }
}

/** Describes what application code has thrown, without the secrets of the config. */
export function scrubbedFailure({ sections }: WorkHost, thrown: unknown): Failure {
  return failureOf(thrown, (text) => scrubSecrets(text, sections()));
}

/** Returns a failure as the `error` of a log line. The thrown value itself may be huge, or hold secrets. */
export function loggedError({ error, stack }: Failure): Error {
  return Object.assign(new Error(error), { stack: stack ?? '' });
}

/**
 * Returns whether work has failed because this instance has stopped leading, the cluster has become read-only, the
 * bucket is moving, or any bucket was locked. The error alone is not enough: a storage elsewhere may stay unavailable, and attempts must then run out.
 */
export function wasInterrupted(host: WorkHost, thrown: unknown, bucketId?: number): boolean {
  if (wasLockedOut(thrown)) return true;
  if (!isUnavailability(thrown)) return false;
  const storage = host.storage();
  if (!storage.isWritable || isReadOnly(host.sections())) return true;
  return bucketId !== undefined && !storage.buckets.isWritable(bucketId);
}

/** Throws unless this instance leads and has applied its roles. */
export function requireLeading({ storage, roles }: WorkHost): void {
  if (!roles().appliedAsLeader || !storage().isWritable) throw new ClusterError('NO_LEADER');
}
