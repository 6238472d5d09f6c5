/**
 * Moves single buckets at an administrator's request, and pins them at their destination. A move that fails leaves its
 * bucket as it was, and its error is reported to the next request for it.
 */
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { type BucketRequest, type BucketResult, bucketMethods } from '../peer-methods.ts';
import type { BucketSender, SingleMove } from './bucket-sender.ts';
import type { BucketStorage, CallLeader } from './bucket-storage.ts';

interface Options {
  readonly storage: BucketStorage;
  readonly clock: Clock;
  readonly sender: Pick<BucketSender, 'sendOne'>;
  readonly callLeader: CallLeader;
  readonly pin: (request: BucketRequest<'pin'>) => Promise<unknown>;
}

interface Placing extends SingleMove {
  readonly to: string;
  /** When the move failed, or undefined if it has not. */
  failedMs?: number;
}

/** How long a request waits for its move. It is well below the timeout of the call. */
const WAIT_MS = 1000;
/** A failure that nobody has asked about for this long belongs to a command that has ended. */
const FAILURE_MS = 10_000;

export class PlacedBuckets {
  readonly #options: Options;
  readonly #moves = new Map<number, Placing>();

  constructor(options: Options) {
    this.#options = options;
  }

  async move({ id, to }: BucketRequest<'move'>): Promise<BucketResult<'move'>> {
    const { clock, storage } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#moves.get(id)?.failedMs ?? nowMs) > FAILURE_MS) this.#moves.delete(id);
    const move = this.#moves.get(id) ?? this.#start(id, to);
    // The bucket is on its way elsewhere. The caller repeats its request to the next owner.
    if (move?.to !== to) return { bytes: 0 };
    try {
      await within(clock, WAIT_MS, move.done);
      return { bytes: move.sentBytes() };
    } catch (error) {
      this.#moves.delete(id);
      if (!storage.isWritable) throw new ClusterError('NOT_LEADER');
      const why = error instanceof Error ? error.message.replace(/\.$/, '') : String(error);
      throw new ClusterError('STATE_FORBIDS', { message: `Bucket ${id} has not moved: ${why}.` });
    }
  }

  #start(id: number, to: string): Placing | undefined {
    const { storage, clock, sender, callLeader, pin } = this.#options;
    const status = storage.buckets.statusOf(id);
    if (status !== 'active' && status !== 'pinned') return undefined;
    const ids = [id];
    const sending = sender.sendOne(id, to, () => pin({ ids, isPinned: false }));
    if (sending === undefined) return undefined;
    const finish = async (): Promise<void> => {
      try {
        await sending.done;
      } catch (error) {
        placing.failedMs = clock.monotonicMs();
        if (status === 'pinned') await pin({ ids, isPinned: true });
        throw error;
      }
      this.#moves.delete(id);
      // If the destination cannot pin the bucket now, the caller's next request asks it again.
      await callLeader(to, bucketMethods.pin, { ids, isPinned: true }).catch(() => undefined);
    };
    const placing: Placing = { to, sentBytes: sending.sentBytes, done: finish() };
    placing.done.catch(() => undefined);
    this.#moves.set(id, placing);
    return placing;
  }
}
