/**
 * One call of a mutation or query, from its first attempt to its outcome. The router's retry loop sends it, and asks it
 * about each error after which it would not send an ordinary write again.
 *
 * A mutation is sent again until it has an outcome or its deadline has passed. That is safe because the storage records
 * the outcome, and returns it instead of running the mutation twice. Once an attempt may have run, only a recorded
 * outcome is final. That a later attempt was rolled back proves nothing, because the unanswered one may still arrive. So
 * before the call gives up, it asks the storage to record its failure (see `../storage/cancel-call.ts`). Only if that fails
 * too does it report OUTCOME_UNKNOWN.
 *
 * A call that the storage's version of the application would misread is also sent again until its deadline (see
 * `core/versions/other-version.ts`).
 */
import type { Completion } from '../../foundation/async/completion.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { receivedFrom, withEffect } from '../../net/core/effects.ts';
import {
  isNotExecuted,
  isOverloaded,
  maySucceedSoon,
  withoutMark,
} from '../../net/core/execution-proof.ts';
import { errorForPeer } from '../../net/core/internal-codec.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import type { RoutedCall } from '../../sharding/router/routed-calls.ts';
import type { Attempt } from '../../sharding/router/router-attempt.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { bucketOfCallKey, callKeyOf } from '../core/call-key.ts';
import type { SpentReceipt } from '../core/client-protocol.ts';
import {
  failure,
  type MutationRequest,
  type Outcome,
  openOutcome,
  type QueryRequest,
} from '../core/messages.ts';
import { isWaitForCode, requireCommittedFit } from '../core/versions/other-version.ts';
import { functionMethods } from '../peer-methods.ts';
import type { CallPlan, PlannedCall } from './call-plan.ts';
import { encodedInput, type FunctionCall, failureOf } from './function-call.ts';
import type { ReceiptReleases } from './receipt-releases.ts';

export interface KeyedServices {
  readonly router: Pick<RouterService, 'start' | 'bucketCount' | 'ownerOf' | 'gateOf' | 'ask'>;
  readonly releases: Pick<ReceiptReleases, 'add'>;
  readonly clock: Clock;
  readonly newId: () => string;
}

/**
 * The timeout of a mutation's first attempt. Later attempts wait longer. A reply can be lost while the connection stays
 * open, so an attempt that waited for the call's whole timeout would leave no time for a retry.
 */
const ATTEMPT_MS = 2000;
/**
 * A call whose time is over gets this share of its timeout to be cancelled, up to `CANCEL_MS`. Clients wait longer than that
 * for their router.
 */
const CANCEL_SHARE = 0.05;
const CANCEL_MS = 500;

export class KeyedCall implements PlannedCall, RoutedCall, Completion<unknown> {
  readonly call: FunctionCall;
  readonly plan: CallPlan;
  readonly group: string;
  readonly role: string;
  readonly fn: string;
  readonly mode: 'read' | 'write';
  readonly bucketId: number;
  readonly timeoutMs: number;
  readonly mayRunHere = true;
  requestTimeoutMs: number | undefined;
  args: readonly [QueryRequest | MutationRequest];
  /** The IDs of the jobs to wait for, once a mutation has an outcome for which the storage has recorded them. */
  jobs: readonly string[] | undefined;
  /** Whether the storage has reported that the mutation wrote no reference space. */
  needsNoCopies = false;
  readonly #services: KeyedServices;
  #done: Completion<unknown> | undefined;

  /** Validates the input, and finds the call's bucket. */
  constructor({ call, plan, group, fn, timeoutMs }: PlannedCall, services: KeyedServices) {
    this.call = call;
    this.plan = plan;
    this.group = group;
    this.role = plan.role;
    this.fn = fn;
    this.mode = plan.definition.kind === 'mutation' ? 'write' : 'read';
    this.timeoutMs = timeoutMs;
    this.#services = services;
    const input = encodedInput(call);
    const key = callKeyOf(
      call.key ?? plan.keyOf(input, timeoutMs),
      plan.full,
    ) as QueryRequest['key'];
    this.bucketId = bucketOfCallKey(key, requireBuckets(services.router, group));
    const request = this.mode === 'write' ? this.#mutation(input, key) : this.#query(input, key);
    if (call.rule !== undefined) Object.assign(request, { rule: call.rule });
    plan.addTermsIfAsked(request, timeoutMs);
    this.args = [request];
  }

  /** Passes the encoded result, or a query's `StampedResult`, to `done`. */
  send(done: Completion<unknown>): void {
    this.#done = done;
    this.#services.router.start(this, this);
  }

  judge(thrown: Error, isLocal: boolean): Attempt {
    // An earlier attempt may still hold its request.
    const request = { ...this.args[0] };
    const error = this.plan.asWait(this, request, receivedFrom('mutation', thrown));
    this.args = [request];
    if (!('id' in request)) {
      // Only the router can wait for a leader and follow a bucket that has moved.
      const mayPass = isWaitForCode(this.plan.full, error) || (isLocal && isPassing(error));
      return { kind: mayPass ? 'repeat' : 'failed', error };
    }
    request.isRepeat ||= !(error instanceof ClusterError) || error.effect !== 'none';
    const { clock } = this.#services;
    const leftMs = Math.min(Math.max(1, request.deadline - clock.wallMs()), this.timeoutMs);
    this.requestTimeoutMs = ATTEMPT_MS + this.timeoutMs - leftMs;
    request.waitMs = Math.min(leftMs, this.requestTimeoutMs);
    return { kind: isWorthRetrying(error, request) ? 'repeat' : 'failed', error };
  }

  resolve(reply: unknown): void {
    const [request] = this.args;
    let result = reply;
    try {
      if ('id' in request) result = this.#open(request, reply as Outcome);
    } catch (error) {
      return this.#done?.reject(error);
    }
    this.#done?.resolve(result);
  }

  reject(error: unknown): void {
    const [request] = this.args;
    const mayHaveRun = 'id' in request && request.isRepeat;
    const fail = (): void => this.#done?.reject(failureOf(this.call, mayHaveRun, error));
    if (!mayHaveRun || !this.#isCancellable(request)) return fail();
    this.#cancel(request, error).then(
      (outcome) => (outcome === undefined ? fail() : this.resolve(outcome)),
      fail,
    );
  }

  /**
   * The recorded failure would use up an idempotency key, whose caller wants to try again. A client that has lost an attempt
   * itself could not tell that failure from the rejection of one attempt. The runtime's own writes are left to their callers.
   */
  #isCancellable({ isIdempotencyKey }: MutationRequest): boolean {
    const { attempt, key } = this.call;
    return !isIdempotencyKey && attempt?.isRepeat !== true && key === undefined;
  }

  /** Resolves with the outcome that the storage has recorded, or with undefined if the caller cannot be told one. */
  async #cancel(request: MutationRequest, last: unknown): Promise<Outcome | undefined> {
    const { router, clock } = this.#services;
    const { bucketId, key, id, deadline } = request;
    const owner = router.ownerOf(bucketId, this.group);
    if (owner === undefined || !router.gateOf(owner).letsPass()) return undefined;
    const leastMs = Math.min(CANCEL_MS, CANCEL_SHARE * this.timeoutMs);
    const waitMs = Math.max(leastMs, Math.min(deadline - clock.wallMs(), ATTEMPT_MS));
    const cancelled = failure(errorForPeer(errorOfCancelled(this.plan.full, last)));
    const body = { bucketId, key, id, deadline, error: cancelled[1], waitMs };
    const earlier = await router.ask(owner, functionMethods.cancel, body, waitMs);
    if (earlier === null) return cancelled;
    // Only an attempt runs the guard that decides whether its user may still see the outcome.
    if (this.call.rule?.guard !== undefined) return undefined;
    return [earlier[0], earlier[1], earlier[2] ?? undefined];
  }

  #query(input: Uint8Array, key: QueryRequest['key']): QueryRequest {
    const { call, bucketId, timeoutMs: waitMs } = this;
    const { user, clients } = call;
    const request = { input, user, key, bucketId, waitMs, fingerprint: this.plan.fingerprint };
    return clients === undefined ? request : Object.assign(request, { clients });
  }

  #mutation(input: Uint8Array, key: QueryRequest['key']): MutationRequest {
    const { user, attempt, options } = this.call;
    const { clock, newId } = this.#services;
    this.requestTimeoutMs = ATTEMPT_MS;
    const request: MutationRequest = {
      input,
      user,
      key,
      bucketId: this.bucketId,
      id: options?.idempotencyKey ?? attempt?.id ?? newId(),
      isIdempotencyKey: options?.idempotencyKey != null,
      deadline: clock.wallMs() + this.timeoutMs,
      isRepeat: attempt?.isRepeat ?? false,
      waitMs: Math.min(this.timeoutMs, ATTEMPT_MS),
      fingerprint: this.plan.fingerprint,
    };
    if (attempt?.turn !== undefined) request.turn = attempt.turn;
    if (options?.waitFor === 'mutationJobs') request.awaitsJobs = true;
    return request;
  }

  /** Opens a mutation's outcome, and releases its receipt if it can. A client does that once the outcome has reached it. */
  #open({ id, isRepeat, isIdempotencyKey }: MutationRequest, outcome: Outcome): Uint8Array {
    const { attempt } = this.call;
    const { full, definition } = this.plan;
    const { releases } = this.#services;
    // A storage checks a result before it commits, but a receipt may be from any version of the application.
    const mayBeReplayed = isRepeat || isIdempotencyKey;
    if (outcome[0] && definition.output !== undefined && mayBeReplayed)
      requireCommittedFit(full, definition, outcome[1]);
    if (!mayBeReplayed) {
      const receipt: SpentReceipt = [this.group, this.bucketId, id, outcome[1].length];
      if (attempt === undefined) releases.add(receipt);
      else attempt.spent = receipt;
    }
    if (attempt?.turn !== undefined) attempt.bucketId = this.bucketId;
    this.jobs = outcome[2] ?? undefined;
    this.needsNoCopies = outcome[3] === true;
    return openOutcome(outcome);
  }
}

/** Returns the error of a cancelled call. It is that of the last attempt, unless that went unanswered. */
function errorOfCancelled(fn: string, last: unknown): ClusterError {
  if (last instanceof ClusterError && last.effect === 'none')
    return withoutMark(last) as ClusterError;
  if (last instanceof ClusterError && last.code !== 'OUTCOME_UNKNOWN')
    return withEffect(last, 'none');
  return new ClusterError('OVERLOADED', {
    message: `${fn} was cancelled, because its storage did not run it in time. Nothing was applied. Try again in 1 s.`,
    details: { retryAfter: 1 },
  });
}

/**
 * Returns whether a mutation is retried after this error. RECEIPTS_FULL means that the storage has no room to record
 * the outcome until older records expire. For calls without an idempotency key, that happens within seconds, so a retry
 * may succeed. The records of calls with a key last for hours, so such a call is not retried.
 */
function isWorthRetrying(error: unknown, { isIdempotencyKey }: MutationRequest): boolean {
  if (!(error instanceof ClusterError)) return false;
  if (error.code === 'RECEIPTS_FULL') return !isIdempotencyKey;
  return error.code === 'OUTCOME_UNKNOWN' || isPassing(error);
}

function isPassing(error: unknown): boolean {
  if (!(error instanceof ClusterError) || isOverloaded(error)) return false;
  return maySucceedSoon(error) || isNotExecuted(error);
}
