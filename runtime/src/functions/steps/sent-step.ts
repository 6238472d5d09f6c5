/** One step on its way to the leader of its bucket. The router repeats it only with proof that it has not run. */
import { ClusterError } from '../../foundation/errors.ts';
import { isNotExecuted, isOverloaded } from '../../net/core/execution-proof.ts';
import type { RoutedCall } from '../../sharding/router/routed-calls.ts';
import type { Attempt } from '../../sharding/router/router-attempt.ts';
import { asksForTerms } from '../core/versions/other-version.ts';
import type { CallPlan } from '../router/call-plan.ts';
import { type StepRequest, stepName } from './core/messages.ts';

export class SentStep implements RoutedCall {
  readonly group: string;
  readonly bucketId: number;
  readonly mode = 'write';
  readonly role: string;
  readonly fn: string;
  readonly timeoutMs: number;
  readonly mayRunHere = true;
  readonly holdsLocks = true;
  args: readonly [StepRequest];
  readonly #plan: CallPlan;

  constructor(plan: CallPlan, group: string, request: StepRequest) {
    this.group = group;
    this.bucketId = request.bucketId;
    this.role = plan.role;
    this.fn = stepName(plan.name);
    this.timeoutMs = request.waitMs;
    this.#plan = plan;
    plan.addTermsIfAsked(request, request.waitMs);
    this.args = [request];
  }

  judge(error: Error, isLocal: boolean): Attempt {
    if (asksForTerms(error)) {
      const request = { ...this.args[0] };
      this.args = [request];
      return { kind: 'repeat', error: this.#plan.addTerms(request, this.timeoutMs) };
    }
    // Only the router can wait for a leader and follow a bucket that has moved.
    const mayPass = error instanceof ClusterError && isNotExecuted(error) && !isOverloaded(error);
    return { kind: isLocal && mayPass ? 'repeat' : 'failed', error };
  }
}
