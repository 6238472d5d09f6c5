/**
 * Deliberate bugs, one for each rule that keeps a bucket complete and with a single owner. The services run unchanged.
 * Each bug is in a dependency or a rule that is passed to them.
 */
import type { z } from 'zod';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { crc32 } from '../../../runtime/src/foundation/node/native-bytes.ts';
import type { InternalHandlers } from '../../../runtime/src/net/peers.ts';
import { BucketReferences } from '../../../runtime/src/sharding/buckets/bucket-references.ts';
import type { BucketServiceOptions } from '../../../runtime/src/sharding/buckets/bucket-service.ts';
import type { BucketStorage } from '../../../runtime/src/sharding/buckets/bucket-storage.ts';
import { WritableCopy } from '../../../runtime/src/sharding/buckets/writable-copy.ts';
import { recoverBucket } from '../../../runtime/src/sharding/core/recover-bucket.ts';
import {
  beginSchema,
  chunkSchema,
  endSchema,
} from '../../../runtime/src/sharding/core/transfer-messages.ts';
import type { BucketTable } from '../../../runtime/src/storage/core/memory/buckets/bucket-table.ts';

/** The faulty replacements for parts of one process. */
export interface BucketPlanting {
  readonly changed?: (options: BucketServiceOptions) => BucketServiceOptions;
  readonly handlers?: (handlers: InternalHandlers) => InternalHandlers;
}

export interface BucketBug {
  readonly name: string;
  /** The rule that the bug breaks. */
  readonly rule: string;
  /** The search for the bug tries seeds upwards from this one. It is set just below a seed that reveals the bug. */
  readonly from: number;
  readonly finding: RegExp;
  /** Whether the bug needs the variant `buckets-copy`. */
  readonly copiesWritable?: boolean;
  readonly plant: (process: {
    readonly clock: Clock;
    readonly storage: BucketStorage;
  }) => BucketPlanting;
}

type Chunk = z.infer<typeof chunkSchema>;

const TWO_OWNERS = /has two owners/;

export const bucketBugs: readonly BucketBug[] = [
  {
    name: 'receiving-becomes-active',
    rule: 'what was received in part never becomes active',
    from: 4,
    finding: TWO_OWNERS,
    plant: () => ({
      changed: (options) => ({
        ...options,
        recover: (own, other) => {
          if (own.status === 'receiving') return { next: 'received', reason: 'planted' };
          return own.status === 'received'
            ? { next: 'active', reason: 'planted' }
            : recoverBucket(own, other);
        },
      }),
    }),
  },
  {
    name: 'recovery-by-itself',
    rule: 'a destination becomes active only when its source says that it has given the bucket away',
    from: 23,
    finding: TWO_OWNERS,
    plant: () => ({
      changed: (options) => ({
        ...options,
        recover: (own, other) =>
          own.status === 'received'
            ? { next: 'active', reason: 'planted' }
            : recoverBucket(own, other),
      }),
    }),
  },
  {
    name: 'config-of-before',
    rule: 'a bucket is taken back only by who knows all replica sets',
    from: 1,
    finding: TWO_OWNERS,
    plant: () => ({ changed: (options) => ({ ...options, isConfigNewest: async () => true }) }),
  },
  {
    name: 'active-before-sent',
    rule: 'the destination is told only when the mark of the source is acknowledged',
    from: 20,
    finding: TWO_OWNERS,
    plant: ({ storage }) => ({
      changed: (options) => ({ ...options, storage: unacknowledgedWhenSent(storage) }),
    }),
  },
  {
    name: 'chunk-of-any-transfer',
    rule: 'a chunk counts only for the transfer, and so the generation, that it was sent for',
    from: 21,
    finding: /an audit finds|in the end|not \d+ to \d+/,
    plant: ({ storage }) => ({
      handlers: (handlers) => new AnyChunk(storage, handlers).handlers(),
    }),
  },
  {
    name: 'garbage-while-read',
    rule: 'rows are not collected while a reading function needs them',
    from: 21,
    finding: /an audit finds that bucket \d+ has [0-3] accounts/,
    plant: ({ clock }) => ({
      changed: (options) => ({ ...options, references: new Forgotten(clock) }),
    }),
  },
  {
    name: 'write-while-sending',
    rule: 'nothing is written to a bucket that is being sent',
    from: 34,
    finding: /an audit finds|in the end|not \d+ to \d+/,
    plant: ({ clock, storage }) => ({
      changed: (options) => ({
        ...options,
        storage: writableWhileSending(storage),
        references: new NeverClosed(clock),
      }),
    }),
  },
  {
    name: 'tail-not-sent',
    rule: 'the rows that were written during a copy are sent before the bucket changes its owner',
    from: 1,
    finding: /shelf \d+ has|an audit finds|in the end|not \d+ to \d+|not \d+ with/,
    copiesWritable: true,
    plant: ({ storage }) => ({
      changed: (options) => ({ ...options, storage: withoutTail(storage) }),
    }),
  },
];

class Forgotten extends BucketReferences {
  override isRead(): boolean {
    return false;
  }
}

/** Keeps admitting calls to a bucket that is being sent, and does not wait for running calls to finish. */
class NeverClosed extends BucketReferences {
  override isClosed(): boolean {
    return false;
  }

  override isWritten(): boolean {
    return false;
  }

  override async written(): Promise<void> {
    // The bug is that this returns while writers are still running.
  }
}

/** Returns `storage` with some of its members replaced. */
function changedStorage(storage: BucketStorage, other: Partial<BucketStorage>): BucketStorage {
  return {
    get isWritable() {
      return storage.isWritable;
    },
    get buckets() {
      return other.buckets ?? storage.buckets;
    },
    makeReady: (space, plan) => storage.makeReady(space, plan),
    write: other.write ?? ((work, options) => storage.write(work, options)),
    read: other.read ?? ((work, options) => storage.read(work, options)),
  };
}

/** Makes each writable copy end after its catch-up rounds, and report no row counts. */
function withoutTail(storage: BucketStorage): BucketStorage {
  const read: BucketStorage['read'] = async (work, options) => {
    const result = await storage.read(work, options);
    if (result instanceof WritableCopy) result.finish = async () => [];
    return result;
  };
  return changedStorage(storage, { read });
}

function unacknowledgedWhenSent(storage: BucketStorage): BucketStorage {
  const write: BucketStorage['write'] = async (work, options) => {
    const before = storage.buckets.countOf('sent');
    let result: { readonly is: ReturnType<typeof work> } | undefined;
    const written = storage.write((changes) => {
      const is = work(changes);
      result = { is };
      return is;
    }, options);
    if (result === undefined || storage.buckets.countOf('sent') <= before) return written;
    // The planted bug is that the result is returned without waiting for the write to be acknowledged.
    written.catch(() => undefined);
    return result.is;
  };
  return changedStorage(storage, { write });
}

function writableWhileSending(storage: BucketStorage): BucketStorage {
  const changed = new WeakSet<BucketTable>();
  return changedStorage(storage, {
    get buckets() {
      const { buckets } = storage;
      if (changed.has(buckets)) return buckets;
      changed.add(buckets);
      buckets.isWritable = (id) => ['active', 'sending'].includes(buckets.statusOf(id) ?? '');
      return buckets;
    },
  });
}

/**
 * A faulty bucket receiver. It accepts any chunk as part of the current transfer, and never checks that the transfer is
 * complete. To trigger the bug, it also feeds itself a chunk of an earlier transfer, as if that chunk had arrived late.
 */
class AnyChunk {
  readonly #storage: BucketStorage;
  readonly #handlers: InternalHandlers;
  /** The first chunk that was ever received for each group of buckets. */
  readonly #earlier = new Map<string, Chunk>();
  /** The buckets of each transfer, and the chunks accepted for it. */
  readonly #transfers = new Map<
    string,
    { readonly ids: readonly number[]; readonly taken: Chunk[] }
  >();

  constructor(storage: BucketStorage, handlers: InternalHandlers) {
    this.#storage = storage;
    this.#handlers = handlers;
  }

  handlers(): InternalHandlers {
    return new Map([
      ...this.#handlers,
      ['bucket.begin', (body) => this.#begin(beginSchema.parse(body))],
      ['bucket.chunk', (body) => this.#take(chunkSchema.parse(body))],
      ['bucket.end', (body) => this.#end(endSchema.parse(body))],
    ]);
  }

  async #begin(message: z.infer<typeof beginSchema>): Promise<unknown> {
    const answer = await this.#pass('bucket.begin', message);
    const { buckets, ...transfer } = message;
    const ids = buckets.map(({ id }) => id);
    this.#transfers.set(transfer.transfer, { ids, taken: [] });
    const earlier = this.#earlier.get(String(ids));
    if (earlier !== undefined) await this.#take({ ...earlier, ...transfer });
    return answer;
  }

  async #take(chunk: Chunk): Promise<unknown> {
    const transfer = this.#transfers.get(chunk.transfer);
    const isNew = transfer?.taken.every(({ number }) => number !== chunk.number) === true;
    const answer = await this.#pass('bucket.chunk', chunk);
    if (transfer === undefined || !isNew) return answer;
    transfer.taken.push(chunk);
    const key = String(transfer.ids);
    if (!this.#earlier.has(key)) this.#earlier.set(key, chunk);
    return answer;
  }

  async #end(message: z.infer<typeof endSchema>): Promise<unknown> {
    const { ids = [], taken = [] } = this.#transfers.get(message.transfer) ?? {};
    const rows = await this.#storage.read(
      ({ moving }) => ids.reduce((sum, id) => sum + moving.count(id), 0),
      { consistency: 'local' },
    );
    const checksum = taken
      .flatMap(({ parts }) => parts)
      .reduce((sum, part) => (sum + crc32(part.rows)) >>> 0, 0);
    return this.#pass('bucket.end', { ...message, chunks: taken.length, rows, checksum });
  }

  #pass(method: string, body: unknown): Promise<unknown> {
    const handler = this.#handlers.get(method);
    if (handler === undefined) throw new Error(`there is no ${method}`);
    return handler(body);
  }
}
