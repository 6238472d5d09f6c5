/**
 * The reads that may ask several instances: a `queryAll`, and a query that prefers followers. Each is repeated as a whole
 * for as long as it waits for matching code.
 */
import type { Capabilities } from '../../contract/shared-capabilities.ts';
import { isOwnError } from '../../foundation/app-error.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { withEffect } from '../../net/core/effects.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { isWorthRepeating } from '../../sharding/router/core/call-timeout.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { encodeResult, readInput } from '../core/function-values.ts';
import {
  type Part,
  partSchema,
  type QueryAllRequest,
  type StampedResult,
} from '../core/messages.ts';
import { isWaitForCode, waitForCode } from '../core/versions/other-version.ts';
import { firstUnlike, isSameCode, originOf } from '../core/versions/part-origins.ts';
import type { CallPlan, PlannedCall } from './call-plan.ts';
import { ConsistentRead, type ConsistentReadOptions } from './consistent-read.ts';
import { encodedInput } from './function-call.ts';
import type { KeyedCall } from './keyed-call.ts';
import { SlicedRead } from './sliced-read.ts';

export interface SpreadReadsOptions {
  readonly router: Pick<
    RouterService,
    'call' | 'readReplica' | 'whole' | 'ask' | 'bucketCount' | 'ownerOf'
  >;
  readonly roles: () => Pick<RoleHost, 'definitions'>;
  readonly clock: Clock;
  readonly newId: () => string;
  /** Default: every instance runs this release. */
  readonly capabilities?: Pick<Capabilities, 'isKnownToLack'>;
}

const RETRY = { firstMs: 5, maxMs: 200 };
const FOLLOWERS_FIRST = { preferReplica: true, balance: true } as const;

export class SpreadReads {
  readonly #options: SpreadReadsOptions;
  readonly #paces = new WeakMap<CallPlan, ConsistentReadOptions['pace']>();

  constructor(options: SpreadReadsOptions) {
    this.#options = options;
  }

  query(keyed: KeyedCall): Promise<unknown> {
    const { router } = this.#options;
    const { group, role, fn, bucketId, args } = keyed;
    return this.#repeating(keyed, args[0], (timeoutMs) =>
      router.readReplica({ group, role, fn, bucketId, args, timeoutMs }, FOLLOWERS_FIRST),
    );
  }

  /** Throws at once if the input is invalid. */
  queryAll(planned: PlannedCall): Promise<StampedResult> {
    const { call, plan } = planned;
    const input = encodedInput(call);
    const parsed = plan.ofApplication(planned.timeoutMs, () =>
      readInput(plan.definition.input, input),
    );
    const request = { input, user: call.user, fingerprint: plan.fingerprint };
    if (call.rule !== undefined) Object.assign(request, { rule: call.rule });
    const isWatched = call.clients !== undefined;
    if (isWatched && this.#options.capabilities?.isKnownToLack('watched-query-all') === true)
      throw watchAwaitsUpgrade(plan.full);
    if (isWatched) Object.assign(request, { isWatched });
    plan.addTermsIfAsked(request, planned.timeoutMs);
    return this.#repeating(planned, request, async (timeoutMs) => {
      const parts = await this.#readParts(planned, request, timeoutMs);
      const watched = isWatched ? readingOf(plan.full, parts) : undefined;
      return { result: this.#merge(planned, parts, parsed), ...watched };
    }).catch((error: unknown) => {
      throw withEffect(error, 'none');
    });
  }

  async #repeating<T>(
    planned: PlannedCall,
    request: QueryAllRequest,
    send: (timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#options;
    const { plan } = planned;
    const deadlineMs = clock.monotonicMs() + planned.timeoutMs;
    let { timeoutMs } = planned;
    for (let retries = 0; ; retries++) {
      try {
        return await send(timeoutMs);
      } catch (thrown) {
        const error = plan.asWait(planned, request, thrown);
        const delayMs = backoffMs(RETRY, retries);
        timeoutMs = Math.floor(deadlineMs - clock.monotonicMs() - delayMs);
        if (!isWaitForCode(plan.full, error) || !isWorthRepeating(timeoutMs, planned.timeoutMs))
          throw error;
        await clock.sleep(delayMs);
      }
    }
  }

  async #readParts(
    { call, plan, group, fn }: PlannedCall,
    request: QueryAllRequest,
    timeoutMs: number,
  ): Promise<readonly Part[]> {
    const { router, clock, newId } = this.#options;
    const { definition, role, full } = plan;
    const route = { role, fn, timeoutMs, group };
    const prefersReplica = definition.preferReplica === true && call.needsLeader !== true;
    const choice = prefersReplica ? FOLLOWERS_FIRST : undefined;
    if (definition.sliced === true)
      return new SlicedRead({ router, clock, fn: full, route, request, choice }).parts();
    if (choice === undefined) {
      const pace = this.#paces.get(plan) ?? { readMs: 0 };
      this.#paces.set(plan, pace);
      const shared = { router, clock, newId, lacksMarks: this.#lacksMarks };
      return new ConsistentRead({ ...shared, fn: full, route, request, pace }).parts();
    }
    const replies = await router.whole.read({ ...route, args: [request] }, choice);
    return Array.from(replies.values(), (reply) => partSchema.parse(reply));
  }

  /** An instance that has not reported its release yet must not turn the marks off, or a new cluster would read without them. */
  readonly #lacksMarks = (): boolean =>
    this.#options.capabilities?.isKnownToLack('consistent-reads') === true;

  #merge({ plan, timeoutMs }: PlannedCall, encoded: readonly Part[], input: unknown): Uint8Array {
    const { full: fn, definition } = plan;
    const parts = encoded.map(({ part, origin }) => ({ value: decode(part), origin }));
    const unlike = firstUnlike(parts);
    if (unlike !== undefined)
      throw waitForCode(
        fn,
        `differs between replica sets, and so does the shape of "${unlike}"`,
        unlike,
      );
    const values = parts.map(({ value }) => value);
    try {
      return plan.ofApplication(timeoutMs, () =>
        encodeResult(definition.output, definition.merge?.(values, input)),
      );
    } catch (error) {
      const roles = [...this.#options.roles().definitions.values()];
      const own = originOf(
        definition,
        roles.flatMap(({ spaces = [] }) => spaces),
      );
      const isOwnCode = parts.every(({ origin }) => isSameCode(origin, own));
      if (isOwnCode || !isOwnError(error, 'ROLE_FAILED')) throw error;
      throw waitForCode(
        fn,
        `returns parts that the caller cannot merge (${error.message})`,
        error.field,
      );
    }
  }
}

/** Returns what the parts of a watch have read. It lists no turns, because a client has one in each bucket. */
function readingOf(fn: string, parts: readonly Part[]): Omit<StampedResult, 'result'> {
  if (parts.some(({ spaces }) => spaces === undefined)) throw watchAwaitsUpgrade(fn);
  return {
    spaces: [...new Set(parts.flatMap(({ spaces = [] }) => spaces))],
    isShareable: parts.every(({ isShareable }) => isShareable),
    turns: [],
  };
}

/** A storage of 0.6.0 would not report later writes, so its result could go out of date unnoticed. */
function watchAwaitsUpgrade(fn: string): ClusterError {
  return new ClusterError('SCHEMA_STALE', {
    message: `${fn} is a queryAll, so its watch waits until no instance runs Tonearm 0.6.0. Finish the upgrade, or call the function instead.`,
  });
}
