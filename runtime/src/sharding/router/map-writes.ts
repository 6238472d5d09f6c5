/**
 * Implements map writes, which run a write function on several replica sets. Each replica set first reserves its
 * buckets, which keeps them from moving, and the function starts only after all have done so. If a reservation fails,
 * all reservations are released and the call is retried. Once the function has started, nothing is retried.
 */

import type { Naming } from '../../config/core/topology/names.ts';
import { within } from '../../foundation/async/within.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import { effectOfAttempts } from '../../foundation/effect.ts';
import { ClusterError, mayPassOnRetry } from '../../foundation/errors.ts';
import { receivedFrom, withEffect } from '../../net/core/effects.ts';
import { outcomeUnknown } from '../../net/core/execution-proof.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import { PeerError } from '../../net/peers.ts';
import { isServerError } from '../../roles/core/describe-failure.ts';
import { coversAll } from '../../storage/core/buckets/bucket-cover.ts';
import { DEFAULT_GROUP, requireBuckets } from '../buckets/bucket-call.ts';
import { bucketMethods, RESERVATION_TIMEOUT_MS_MAX } from '../peer-methods.ts';
import type { CalledReplicaSets, MapCall } from './map-calls.ts';
import { throwIfBucketsLost } from './router-attempt.ts';

export interface MapWrite extends MapCall {
  /** The function runs only on the replica sets that own these buckets. Default: all replica sets. */
  readonly bucketIds?: readonly number[] | undefined;
  /** A value for each bucket, which is sent only to that bucket's owner. */
  readonly byBucket?: ReadonlyMap<number, unknown>;
}

/** The part of the router that map writes depend on. */
export interface ReservedReplicaSets extends Omit<CalledReplicaSets, 'callWhole'>, Naming {
  ownerOf(bucketId: number, group: string): string | undefined;
  /** Sends one request to the replica set's leader, without retries. */
  ask<M extends PeerMethod>(
    replicaSetUuid: string,
    method: M,
    body: PeerInput<M>,
    timeoutMs?: number,
  ): Promise<PeerReply<M>>;
}

const RETRY = { firstMs: 10, maxMs: 200 };
/** How long a replica set may take to reserve its buckets. */
const RESERVE_MS_MAX = 2000;
/**
 * The function starts only if this fraction of the call's timeout remains after reserving the buckets. With less time,
 * it might run on only some of the replica sets.
 */
const LEAST_SHARE_LEFT = 0.1;

/** For each replica set, the id of its reservation and the buckets requested from it (null for all of its buckets). */
interface Reservations {
  readonly holds: ReadonlyMap<string, string>;
  readonly wanted: ReadonlyMap<string, readonly number[] | null>;
}

type Held = Reservations | { readonly holds: undefined; readonly reason: ClusterError };

export class MapWrites {
  readonly #router: ReservedReplicaSets;
  readonly #clock: Clock;

  constructor(router: ReservedReplicaSets, clock: Clock) {
    this.#router = router;
    this.#clock = clock;
  }

  /** Reserves the buckets, runs the function on their owners, and returns the results by replica set UUID. */
  async write(call: MapWrite): Promise<ReadonlyMap<string, unknown>> {
    const deadlineMs = this.#clock.monotonicMs() + call.timeoutMs;
    const leftMs = (): number => Math.max(1, deadlineMs - this.#clock.monotonicMs());
    for (let retries = 0; ; retries++) {
      const held = await this.#reserve(call, leftMs);
      if (held.holds !== undefined) return this.#run(call, held, leftMs());
      const delayMs = backoffMs(RETRY, retries);
      if (leftMs() <= delayMs) {
        throwIfBucketsLost(this.#router.routes, call, call.bucketIds);
        throw new ClusterError(held.reason.code, {
          message: `Nothing was written within ${call.timeoutMs} ms: ${held.reason.message} It is safe to try again.`,
        });
      }
      await this.#clock.sleep(delayMs);
      const asked = this.#router.routes.discover(call.group ?? DEFAULT_GROUP);
      await within(this.#clock, leftMs(), asked);
    }
  }

  async #reserve(call: MapWrite, leftMs: () => number): Promise<Held> {
    const { group = DEFAULT_GROUP, bucketIds } = call;
    const bucketCount = requireBuckets(this.#router, group);
    const wanted = this.#wanted(group, bucketIds);
    const answers = await Promise.allSettled(
      [...wanted].map(async ([replicaSetUuid, ids]) => {
        const timeoutMs = leftMs();
        const reserveMs = Math.min(timeoutMs, RESERVATION_TIMEOUT_MS_MAX);
        const body = { replicaSetUuid, bucketIds: ids, timeoutMs: reserveMs };
        const limitMs = Math.min(timeoutMs, RESERVE_MS_MAX);
        const answer = await this.#router.ask(replicaSetUuid, bucketMethods.hold, body, limitMs);
        return { replicaSetUuid, ...answer };
      }),
    );
    const held = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
    const holds = new Map(held.map(({ replicaSetUuid, hold }) => [replicaSetUuid, hold]));
    const covers = held.map(({ cover }) => cover);
    const isWhole = bucketIds !== undefined || coversAll(covers, bucketCount);
    const isHeld = holds.size === wanted.size && isWhole;
    const isLate = leftMs() < LEAST_SHARE_LEFT * call.timeoutMs;
    if (isHeld && !isLate) return { holds, wanted };
    const failures = answers.flatMap((answer): readonly unknown[] =>
      answer.status === 'rejected' ? [answer.reason] : [],
    );
    // The reservations are released in the background, so that a slow replica set does not delay the retry.
    void this.#release(holds, !isHeld && failures.every(isOfBuckets));
    return { holds: undefined, reason: isHeld ? tooLate() : reasonOf(failures[0]) };
  }

  #wanted(group: string, bucketIds: readonly number[] | undefined): Reservations['wanted'] {
    if (bucketIds === undefined)
      return new Map(this.#router.owners(group).map((owner) => [owner, null]));
    const wanted = new Map<string, number[]>();
    for (const bucketId of new Set(bucketIds)) {
      // If a bucket's owner is unknown, an empty UUID stands in for it. The reservation for that UUID fails, which
      // triggers route discovery and a retry.
      const owner = this.#router.ownerOf(bucketId, group) ?? '';
      const ids = wanted.get(owner);
      if (ids === undefined) wanted.set(owner, [bucketId]);
      else ids.push(bucketId);
    }
    return wanted;
  }

  async #run(
    { role, fn, args: common, byBucket }: MapWrite,
    { holds, wanted }: Reservations,
    timeoutMs: number,
  ): Promise<ReadonlyMap<string, unknown>> {
    const results = new Map<string, unknown>();
    const failures = new Map<string, ClusterError>();
    const running = [...holds].map(async ([replicaSetUuid, hold]) => {
      const own = byBucket && wanted.get(replicaSetUuid)?.map((id) => [id, byBucket.get(id)]);
      const args = own === undefined ? common : [...common, own];
      const call = { replicaSetUuid, bucketId: 0, mode: 'write', role, fn, args, hold } as const;
      try {
        const answer = await this.#router.ask(replicaSetUuid, bucketMethods.call, call, timeoutMs);
        results.set(replicaSetUuid, (answer as { readonly value: unknown }).value);
      } catch (error) {
        failures.set(replicaSetUuid, failureOf(error));
      }
    });
    await Promise.all(running);
    if (failures.size > 0) throw partlyDone([...results.keys()], failures, this.#router);
    return new Map([...holds.keys()].map((uuid) => [uuid, results.get(uuid)]));
  }

  /**
   * Releases the bucket reservations. `wasInVain` means that the write could not start because buckets were moving. The
   * storages then also pause new transfers, so that the buckets in transit arrive before the write is retried.
   */
  async #release(holds: ReadonlyMap<string, string>, wasInVain: boolean): Promise<void> {
    // A reservation that cannot be released expires by itself.
    await Promise.allSettled(
      [...holds].map(([uuid, hold]) =>
        this.#router.ask(uuid, bucketMethods.release, { hold, wasInVain }),
      ),
    );
  }
}

/** Returns whether the failure was caused by a bucket that is in transit or has just moved. */
function isOfBuckets(failure: unknown): boolean {
  return (
    failure instanceof ClusterError &&
    (failure.code === 'BUCKET_MOVING' || failure.code === 'WRONG_BUCKET')
  );
}

function tooLate(): ClusterError {
  return new ClusterError('NO_LEADER', {
    message: 'A replica set did not reserve its buckets in time.',
  });
}

function reasonOf(failure: unknown): ClusterError {
  if (failure === undefined) {
    return new ClusterError('BUCKET_MOVING', {
      message: 'Some buckets were moving to other replica sets.',
    });
  }
  if (mayPassOnRetry(failure)) return failure;
  const message = failure instanceof Error ? failure.message : 'a replica set did not answer';
  return new ClusterError('NO_LEADER', { message: `${message}.` });
}

function failureOf(error: unknown): ClusterError {
  if (error instanceof ClusterError) return receivedFrom('rpc', error);
  if (error instanceof PeerError && error.kind === 'not-sent')
    return new ClusterError('NO_LEADER', { message: error.message, details: { executed: false } });
  return outcomeUnknown(error instanceof Error ? error : new Error(String(error)));
}

function partlyDone(
  done: readonly string[],
  failures: ReadonlyMap<string, ClusterError>,
  { nameOf = String }: Naming,
): ClusterError {
  const errors = [...failures.values()];
  const effect =
    done.length > 0
      ? 'partial'
      : errors.map((error) => error.effect).reduce(effectOfAttempts, 'none');
  // PARTLY_DONE warns that the function may have written on some replica sets. If none succeeded, the first error is more
  // precise if it is the only one, if no replica set has written, or if all have refused for a reason that they share.
  const [first] = errors;
  if (first !== undefined && done.length === 0) {
    const isOne =
      errors.length === 1 ||
      errors.every(({ code }) => code === 'READ_ONLY') ||
      errors.every((error) => error.effect === 'none' || error.code === 'ROLE_FUNCTION_UNKNOWN');
    if (isOne) return withEffect(first, effect);
  }
  const reasons = [...failures].map(([uuid, { message }]) => `${nameOf(uuid)}: ${message}`);
  return new ClusterError('PARTLY_DONE', {
    message:
      `The function succeeded on ${done.length} replica sets and failed on ${failures.size}, ` +
      `where it may have written: ${reasons.join('; ')}`,
    effect,
    details: { done, failed: [...failures.keys()] },
    cause: errors.find(isServerError),
  });
}
