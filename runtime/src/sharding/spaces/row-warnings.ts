/**
 * Logs warnings when a role uses `context.space` or `context.atomic` in a way that succeeds but is probably wrong.
 *
 * A select that the default limit truncates is logged once per call site. A function that is called for one bucket but
 * uses a row of another is logged once per function and space. In a correct call, the checks cost one comparison per
 * row, and one hash per key that is not found.
 */
import { applicationCallSite } from '../../foundation/guards/call-site.ts';
import type { Logger } from '../../foundation/logger.ts';
import { bucketFieldIn } from '../../storage/core/buckets/sharding-metadata.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { ShardKeyPart } from '../core/bucket-id.ts';
import { shardingFunction } from '../core/sharding-functions.ts';
import { readSharding } from '../core/space-sharding.ts';
import type { RowWatch } from './atomic-rows.ts';

export interface WatchedCall {
  readonly role: string;
  readonly fn: string;
  /** The bucket that the function is called for. 0 means all buckets, and the function may then use any row. */
  readonly bucketId: number;
}

type BucketOfKey = (primaryKey: readonly unknown[]) => number | undefined;

/** The number of rows that are sampled to confirm that a space's `bucket_id` values come from its sharding key. */
const SAMPLE_ROWS = 8;

/**
 * Returns a watcher whose only warning is that the default limit has truncated a select. It is for code that does not
 * run on behalf of one bucket, where rows of any bucket are legitimate.
 */
export function watchLimits(logger: Logger): RowWatch {
  const logged = new Set<string>();
  return {
    truncated(space, limit) {
      const warning =
        `A select on space "${space}"${at(applicationCallSite())} returned only its first ${limit} rows, which is the ` +
        'default limit. Set "limit", and read the other rows in pages with "after".';
      if (!logged.has(warning)) logger.warn({ warning }, 'the default limit cut a select');
      logged.add(warning);
    },
  };
}

export class RowWarnings {
  readonly limits: RowWatch;
  readonly #logger: Logger;
  readonly #bucketCount: () => number;
  readonly #logged = new Set<string>();
  /**
   * These caches are keyed by the space's definition object. A schema change replaces that object, so no entry is
   * stale.
   */
  readonly #bucketFields = new WeakMap<SpaceDefinition, number>();
  readonly #keyHashes = new WeakMap<SpaceDefinition, BucketOfKey | null>();

  constructor(logger: Logger, bucketCount: () => number) {
    this.#logger = logger;
    this.#bucketCount = bucketCount;
    this.limits = watchLimits(logger);
  }

  forCall(call: WatchedCall): RowWatch {
    if (call.bucketId === 0) return this.limits;
    return {
      truncated: this.limits.truncated,
      touched: (space, tuple) => {
        const bucketId = tuple[this.#bucketField(space)];
        if (typeof bucketId === 'number' && bucketId !== call.bucketId)
          this.#foreign(call, space, bucketId);
      },
      missed: (reader, space, key) => {
        const bucketId = this.#keyHash(reader, space)?.(key);
        if (bucketId !== undefined && bucketId !== call.bucketId)
          this.#foreign(call, space, bucketId);
      },
    };
  }

  #foreign({ role, fn, bucketId }: WatchedCall, { name }: SpaceDefinition, other: number): void {
    const place = `${role}.${fn}/${name}`;
    if (this.#logged.has(place)) return;
    this.#logged.add(place);
    const warning =
      `"${role}.${fn}" was called for bucket ${bucketId}, but used a row of bucket ${other} in space "${name}"` +
      `${at(applicationCallSite())}. That row can be on another replica set, where this function does not find it. ` +
      'Give rows that are used together the same sharding key, or make one call for each bucket.';
    this.#logger.warn({ warning }, "a function used another bucket's row");
  }

  #bucketField(space: SpaceDefinition): number {
    let field = this.#bucketFields.get(space);
    if (field === undefined) {
      field = bucketFieldIn(space) ?? Number.MAX_SAFE_INTEGER;
      this.#bucketFields.set(space, field);
    }
    return field;
  }

  /**
   * Returns a function that computes a row's bucket from its primary key. Returns null if the key does not determine
   * the bucket, for example because the application chooses buckets by a rule of its own.
   */
  #keyHash(reader: Reader, space: SpaceDefinition): BucketOfKey | null {
    const known = this.#keyHashes.get(space);
    if (known !== undefined) return known;
    const primary = space.indexes[0]?.parts.map(({ field }) => field) ?? [];
    const hash = keyHashOf(reader, space, { primary, bucketCount: this.#bucketCount() });
    const sample = hash === null ? [] : reader.select(space.name, [], { limit: SAMPLE_ROWS });
    // The hash is trusted only if sampled rows have the `bucket_id` that it predicts. An empty space has no rows to
    // sample, so nothing is cached and a later call tries again.
    if (hash !== null && sample.length === 0) return null;
    const follows = sample.every(
      (row) => hash?.(primary.map((field) => row[field])) === row[this.#bucketField(space)],
    );
    this.#keyHashes.set(space, follows ? hash : null);
    return follows ? hash : null;
  }
}

function keyHashOf(
  reader: Reader,
  space: SpaceDefinition,
  { primary, bucketCount }: { readonly primary: readonly number[]; readonly bucketCount: number },
): BucketOfKey | null {
  const sharding = readSharding(reader, space);
  if (sharding === undefined || bucketCount === 0) return null;
  const names = primary.map((field) => space.format[field]?.name);
  const positions = sharding.key.map((name) => names.indexOf(name));
  if (positions.includes(-1)) return null;
  const hash = shardingFunction(sharding.func);
  return (key) => {
    try {
      return hash(positions.map((position) => key[position]) as ShardKeyPart[], bucketCount);
    } catch {
      // The hash only serves a warning, so a key that cannot be hashed is ignored instead of failing the role's call.
      return undefined;
    }
  };
}

function at(callSite: string | undefined): string {
  return callSite === undefined ? '' : ` at ${callSite}`;
}
