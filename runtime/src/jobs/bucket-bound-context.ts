/**
 * The context of a job's handler. A handler goes on when its job's bucket moves away, and would then find none of that
 * bucket's rows on this replica set. It must not take that to mean that there is nothing to do. It also goes on
 * when this instance stops leading, and its writes are then rejected through no fault of its own.
 */

import { isOwnError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { RoleContext, Space } from '../roles/api/role-context.ts';
import { whenFree } from './job-locks.ts';
import { type WorkHost, wasInterrupted } from './work-host.ts';

export class BucketBoundContext {
  readonly context: RoleContext;
  /** True once the handler has used the rows of this replica set without the bucket, whether or not it caught the error. */
  hasMissedBucket = false;
  /** True once the cluster has interrupted one of its operations. The handler may throw another error in its place. */
  isInterrupted = false;
  readonly #host: WorkHost;
  readonly #bucketId: number;

  constructor(base: RoleContext, host: WorkHost, bucketId: number) {
    this.#host = host;
    this.#bucketId = bucketId;
    this.context = {
      ...base,
      space: (name) => this.#bound(base.space(name)),
      atomic: (work, options) => this.#write(() => base.atomic(work, options)),
    };
  }

  /** Returns whether the cluster, and not the handler, is to blame for what the handler has thrown. */
  excuses(thrown: unknown): boolean {
    return this.isInterrupted || wasInterrupted(this.#host, thrown, this.#bucketId);
  }

  #bound(space: Space): Space {
    return {
      ...space,
      insert: (...args) => this.#write(() => space.insert(...args)),
      replace: (...args) => this.#write(() => space.replace(...args)),
      update: (...args) => this.#write(() => space.update(...args)),
      delete: (...args) => this.#write(() => space.delete(...args)),
      get: (...args) => this.#whileHere(() => space.get(...args)),
      select: (...args) => this.#whileHere(() => space.select(...args)),
      count: () => this.#whileHere(() => space.count()),
    };
  }

  /** A lock is routine, and its refusal would end a job with `atMostOnce`. So a write waits for the job's own bucket. */
  #write<T>(operation: () => Promise<T>): Promise<T> {
    return whenFree(this.#host, this.#bucketId, () => this.#whileHere(operation));
  }

  async #whileHere<T>(operation: () => Promise<T>): Promise<T> {
    this.#requireBucket();
    try {
      const result = await operation();
      this.#requireBucket();
      return result;
    } catch (error) {
      this.isInterrupted ||=
        isOwnError(error, 'BUCKET_MOVING') || wasInterrupted(this.#host, error, this.#bucketId);
      throw error;
    }
  }

  #requireBucket(): void {
    if (this.#host.storage().buckets.isReadable(this.#bucketId)) return;
    this.hasMissedBucket = true;
    const message = "The job's bucket has moved to another replica set.";
    throw new ClusterError('WRONG_BUCKET', { message });
  }
}
