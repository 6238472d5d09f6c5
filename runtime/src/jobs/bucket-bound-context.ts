/**
 * The context of a job's handler. A handler goes on when its job's bucket moves away, and would then find none of that
 * bucket's rows on this replica set. It must not take that to mean that there is nothing to do.
 */
import { ClusterError } from '../foundation/errors.ts';
import type { RoleContext, Space } from '../roles/api/role-context.ts';

export class BucketBoundContext {
  readonly context: RoleContext;
  /** True once the handler has used the rows of this replica set without the bucket, whether or not it caught the error. */
  hasMissedBucket = false;
  readonly #isHere: () => boolean;

  constructor(base: RoleContext, isHere: () => boolean) {
    this.#isHere = isHere;
    this.context = {
      ...base,
      space: (name) => this.#bound(base.space(name)),
      atomic: (work, options) => this.#whileHere(() => base.atomic(work, options)),
    };
  }

  #bound(space: Space): Space {
    return {
      ...space,
      insert: (...args) => this.#whileHere(() => space.insert(...args)),
      replace: (...args) => this.#whileHere(() => space.replace(...args)),
      update: (...args) => this.#whileHere(() => space.update(...args)),
      delete: (...args) => this.#whileHere(() => space.delete(...args)),
      get: (...args) => this.#whileHere(() => space.get(...args)),
      select: (...args) => this.#whileHere(() => space.select(...args)),
      count: () => this.#whileHere(() => space.count()),
    };
  }

  async #whileHere<T>(operation: () => Promise<T>): Promise<T> {
    this.#requireBucket();
    const result = await operation();
    this.#requireBucket();
    return result;
  }

  #requireBucket(): void {
    if (this.#isHere()) return;
    this.hasMissedBucket = true;
    const message =
      "The job's bucket has moved to another replica set, where the job starts again.";
    throw new ClusterError('WRONG_BUCKET', { message });
  }
}
