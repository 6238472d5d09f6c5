/**
 * Reserves buckets, which keeps them from moving, for a write function that is about to run on several replica sets.
 * The function starts only after every one of those replica sets has made its reservation. A reservation is released
 * when the function ends, or expires if the call never arrives.
 */
import { Alarm } from '../../foundation/async/alarm.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Random } from '../../foundation/random.ts';
import { thrownBefore } from '../../net/core/execution-proof.ts';
import { serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import { bucketMark } from '../../storage/core/buckets/bucket-cover.ts';
import { bucketRefusal } from '../../storage/core/buckets/bucket-refusal.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';
import type { BucketRequest, BucketResult } from '../peer-methods.ts';
import { bucketMethods } from '../peer-methods.ts';
import type { BucketReferences } from './bucket-references.ts';

export interface BucketReservationsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly references: BucketReferences;
  readonly buckets: () => BucketTable;
  /** Throws unless this instance leads the given replica set and accepts calls. */
  readonly requireLeader: (replicaSetUuid: string) => void;
}

interface Reservation {
  readonly release: () => void;
  readonly alarm: Alarm;
}

export class BucketReservations {
  readonly #options: BucketReservationsOptions;
  readonly #reservations = new Map<string, Reservation>();

  constructor(options: BucketReservationsOptions) {
    this.#options = options;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(bucketMethods.hold, async (request) => this.#reserve(request)),
      serve(bucketMethods.release, async (request) => this.#giveBack(request)),
    ]);
  }

  /** Keeps a reservation from expiring. The caller must release it later. Throws if it has already expired. */
  require(reservationId: string): void {
    const found = this.#reservations.get(reservationId);
    if (found !== undefined) return found.alarm.clear();
    throw new ClusterError('BUCKET_MOVING', {
      message: 'The bucket reservation expired before the function could start.',
    });
  }

  release(reservationId: string): void {
    const found = this.#reservations.get(reservationId);
    if (found === undefined) return;
    this.#reservations.delete(reservationId);
    found.alarm.clear();
    found.release();
  }

  #giveBack({ hold, wasInVain }: BucketRequest<'release'>): void {
    if (wasInVain) this.#options.references.wroteInVain();
    this.release(hold);
  }

  #reserve({ replicaSetUuid, bucketIds, timeoutMs }: BucketRequest<'hold'>): BucketResult<'hold'> {
    const { clock, random, references } = this.#options;
    const ids = this.#choose(replicaSetUuid, bucketIds);
    const releases = ids.map((id) => references.write(id));
    const hold = random.uuid();
    const alarm = new Alarm(clock, () => this.release(hold));
    const release = (): void => {
      for (const one of releases) one();
    };
    this.#reservations.set(hold, { release, alarm });
    alarm.set(clock.monotonicMs() + timeoutMs);
    const sum = ids.reduce((marks, id) => (marks + bucketMark(id)) >>> 0, 0);
    return { hold, cover: { count: ids.length, sum } };
  }

  #choose(replicaSetUuid: string, wanted: readonly number[] | null): readonly number[] {
    const { references, requireLeader } = this.#options;
    const buckets = this.#options.buckets();
    const isFree = (id: number): boolean => buckets.isWritable(id) && !references.isClosed(id);
    try {
      requireLeader(replicaSetUuid);
      const lacking = wanted?.find((id) => !isFree(id));
      if (lacking !== undefined) {
        references.wroteInVain();
        throw bucketRefusal(lacking, buckets.row(lacking));
      }
    } catch (error) {
      throw thrownBefore(error);
    }
    return wanted ?? buckets.idsOf('active', 'pinned').filter(isFree);
  }
}
