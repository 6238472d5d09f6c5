/**
 * Retries requests that a storage rejected without doing anything, because its schema was different, the bucket was
 * moving, or the leader had changed.
 *
 * If a request does not fit the router's cached schema, the router checks it against the storages' current schema
 * before rejecting it, because the request may use a new index or field.
 */

import { within } from '../../foundation/async/within.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { SchemaGuard } from '../../roles/core/schema-guard.ts';
import { isWorthRepeating } from '../../sharding/router/core/call-timeout.ts';
import { type CrudOptions, TIMEOUT_MS_DEFAULT } from '../core/call-options.ts';
import {
  type CommonSpace,
  widestOf,
  withLaterFields,
  withSchemaVersion,
} from '../core/common-space.ts';
import { type CrudSpace, isSameSpace } from '../core/crud-space.ts';
import type { Refused, Stale, StorageAnswer } from '../core/storage-messages.ts';
import type { SpaceCache } from './space-cache.ts';
import { DEFAULT_GROUP } from './storage-calls.ts';

const RETRY = { firstMs: 10, maxMs: 200 };

export interface SpaceOutcome<Result> {
  readonly space: CrudSpace;
  readonly result: Result;
}

export type SendRequest<Result> = (timeoutMs: number) => Promise<StorageAnswer<Result>>;

/**
 * Builds a request for one schema version of a space without sending it, and throws if the request does not fit that
 * version. `isLast` is true if no other version will be tried after a failure.
 */
export type MakeRequest<Result> = (space: CommonSpace, isLast: boolean) => SendRequest<Result>;

interface Made<Result> {
  readonly space: CommonSpace;
  readonly send: SendRequest<Result>;
}

interface Run<Result> {
  readonly name: string;
  readonly options: CrudOptions;
  readonly make: MakeRequest<Result>;
  /** The space for the first attempt. If it is undefined, the cached space is used. */
  readonly first: CommonSpace | undefined;
  /** Returns the space for the next attempt, after a storage has reported its own schema version. */
  readonly follow: (reported: CrudSpace, madeFor: CrudSpace) => CommonSpace;
}

export class SpaceRequests {
  readonly #spaces: SpaceCache;
  readonly #clock: Clock;

  constructor(spaces: SpaceCache, clock: Clock) {
    this.#spaces = spaces;
    this.#clock = clock;
  }

  /** Returns the cached schema of the space, or undefined if it is not cached or the call's guard rejects it. */
  knownSpace(name: string, options: CrudOptions): CrudSpace | undefined {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    const space = this.#spaces.openKnown(group, name, timeoutMs);
    return space && options.guard?.misfit(space.definition) === undefined ? space : undefined;
  }

  /**
   * Sends a request, and retries while storages reject it without executing it. `make` builds each attempt, from the
   * cached space or from the schema version that a storage has just reported.
   */
  run<Result>(
    name: string,
    options: CrudOptions,
    make: MakeRequest<Result>,
  ): Promise<SpaceOutcome<Result>> {
    return this.#run({ name, options, make, first: undefined, follow: withLaterFields });
  }

  /**
   * Like `run`, for a read of several replica sets. If they report different schema versions, the request is built for
   * what those have in common. `first` is the space that the previous read was built for.
   */
  scan<Result>(
    name: string,
    options: CrudOptions,
    make: MakeRequest<Result>,
    first?: CommonSpace,
  ): Promise<SpaceOutcome<Result>> {
    // `common` combines only the schema versions that storages report during this read. The cached version is left out,
    // because it may be so old that no storage has it any more.
    let common: CommonSpace | undefined;
    const follow = (reported: CrudSpace): CommonSpace => {
      common = withSchemaVersion(common, reported);
      return common;
    };
    return this.#run({ name, options, make, first, follow });
  }

  #run<Result>(given: Run<Result>): Promise<SpaceOutcome<Result>> {
    const { guard } = given.options;
    const run = guard === undefined ? given : { ...given, make: guarded(given.make, guard) };
    const { name, options, make, first, follow } = run;
    const { group = DEFAULT_GROUP } = options;
    const spaces = this.#spaces;
    // `next` is the schema for the next attempt. A retry does not take it from the shared cache, because another
    // request could meanwhile fill the cache with the schema version of a different replica set.
    let next = first;
    let mayLackIndex = true;
    return this.repeat(options, async (timeoutMs, leftMs) => {
      const known =
        next ??
        spaces.openKnown(group, name, timeoutMs) ??
        (await spaces.open(group, name, timeoutMs));
      const { space, send } = tryMaking(make, known) ?? (await this.#makeAnew(run, leftMs));
      try {
        const answer = await send(leftMs());
        if (answer.kind === 'done')
          return { kind: 'done', result: { space, result: answer.result } };
        if (answer.kind === 'stale') {
          spaces.learn(group, name, answer.space);
          next = answer.space === null ? undefined : follow(answer.space, space);
        }
        return answer;
      } catch (error) {
        if (!mayLackIndex || !isLongScan(error)) throw error;
        mayLackIndex = false;
        next = await spaces.latest(group, name, timeoutMs);
        if (isSameSpace(next, space)) throw error;
        return { kind: 'stale', space: next };
      }
    });
  }

  /**
   * Builds a request that did not fit the cached schema. It fetches the replica sets' current schema versions, and uses
   * the first that the request fits. The request may then go to a replica set that does not have that version yet. That
   * replica set rejects it, and the request is retried until the replica set catches up or the call times out.
   */
  async #makeAnew<Result>(
    { name, options: { group = DEFAULT_GROUP }, make, follow }: Run<Result>,
    leftMs: () => number,
  ): Promise<Made<Result>> {
    const makeFor = (schemaVersion: CrudSpace): Made<Result> | undefined => {
      const common = follow(schemaVersion, schemaVersion);
      return (
        tryMaking(make, common) ??
        (common === schemaVersion ? undefined : tryMaking(make, schemaVersion))
      );
    };
    // Each lookup gets half of the remaining time, so that a frozen replica set leaves time for the others.
    const latest = await this.#spaces.latest(group, name, leftMs() / 2);
    let made = makeFor(latest);
    if (made !== undefined) return made;
    const asked = this.#spaces.otherForms(group, latest);
    const others = (await within(this.#clock, leftMs() / 2, asked)) ? await asked : [];
    for (const schemaVersion of others) made ??= makeFor(schemaVersion);
    const space = widestOf([latest, ...others]) ?? latest;
    return made ?? { space, send: make(space, true) };
  }

  async repeat<Result>(
    { timeoutMs = TIMEOUT_MS_DEFAULT }: CrudOptions,
    attempt: (timeoutMs: number, leftMs: () => number) => Promise<StorageAnswer<Result>>,
  ): Promise<Result> {
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
    const leftMs = (): number => Math.max(1, Math.ceil(deadlineMs - this.#clock.monotonicMs()));
    let refusal: Refused | Stale | undefined;
    for (let retries = 0; ; retries++) {
      const attemptMs = leftMs();
      let answer: StorageAnswer<Result>;
      try {
        answer = await attempt(attemptMs, leftMs);
      } catch (error) {
        // The deadline has cut the last attempt short. What the call has waited for is the more useful error.
        const isCut = error instanceof ClusterError && error.code === 'NO_LEADER';
        throw isCut && refusal !== undefined && 2 * attemptMs < timeoutMs
          ? notDone(refusal, timeoutMs)
          : error;
      }
      if (answer.kind === 'done') return answer.result;
      refusal = answer;
      // The first retry has no delay, because the attempt may have failed only for lack of the schema that the storage
      // has just reported. Further retries back off, because a schema change or a bucket move is then still in
      // progress.
      const delayMs = retries === 0 ? 0 : backoffMs(RETRY, retries - 1);
      if (!isWorthRepeating(leftMs() - delayMs, timeoutMs)) throw notDone(answer, timeoutMs);
      await this.#clock.sleep(delayMs);
    }
  }
}

/** Builds requests only for schemas that the guard accepts. If there is none, the attempt is refused without being sent. */
function guarded<Result>(make: MakeRequest<Result>, guard: SchemaGuard): MakeRequest<Result> {
  return (space, isLast) => {
    const message = guard.misfit(space.definition);
    if (message === undefined) return make(space, isLast);
    if (!isLast) throw new Error(message);
    return async () => ({ kind: 'refused', code: 'SCHEMA_STALE', message });
  };
}

function tryMaking<Result>(
  make: MakeRequest<Result>,
  space: CommonSpace,
): Made<Result> | undefined {
  try {
    return { space, send: make(space, false) };
  } catch (error) {
    // SCHEMA_STALE means that the space changed incompatibly during a select. It is rethrown, because trying another
    // schema version cannot help.
    if (error instanceof ClusterError && error.code === 'SCHEMA_STALE') throw error;
    return undefined;
  }
}

function isLongScan(error: unknown): boolean {
  return error instanceof ClusterError && error.field === 'fullscan';
}

function notDone(answer: Refused | Stale, timeoutMs: number): ClusterError {
  const within = `Nothing was done within ${Math.round(timeoutMs)} ms`;
  if (answer.kind === 'refused') {
    const locked = answer.details?.['locked'] === true && { details: { locked: true } };
    // A storage refuses a batch with WRONG_BUCKET in either case, because that is what routers of 0.6.0 retry.
    const code = answer.details?.['isHere'] === true ? 'BUCKET_MOVING' : answer.code;
    return new ClusterError(code, { message: `${within}: ${answer.message}`, ...locked });
  }
  const message = `${within}: the schema of the space is being changed. Try again.`;
  return new ClusterError('SCHEMA_STALE', { message });
}
