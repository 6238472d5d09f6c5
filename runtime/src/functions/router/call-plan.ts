/** What a router works out once for all calls of a function, and what it learns about the storages' version of it. */
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import { keyFieldsOf } from '../../roles/core/key-fields.ts';
import { functionOf } from '../core/error-function.ts';
import { type QueryAllRequest, storageName } from '../core/messages.ts';
import { routeHarmlessInput, routeInput } from '../core/routed-input.ts';
import { asksForTerms, encodeTerms, waitForCode } from '../core/versions/other-version.ts';
import type { RowTerms } from '../core/versions/row-terms.ts';
import { callFingerprintOf, describeRows } from '../describe-rows.ts';
import { FunctionBudgets } from '../function-budgets.ts';
import type { FunctionCall } from './function-call.ts';

/** A call whose options have been read. */
export interface PlannedCall {
  readonly call: FunctionCall;
  readonly plan: CallPlan;
  readonly group: string;
  /** The name under which the storage serves the call. */
  readonly fn: string;
  readonly timeoutMs: number;
}

export interface PlanServices {
  readonly clock: Clock;
  readonly budgets: FunctionBudgets;
  readonly roles: Iterable<RoleDefinition>;
}

const SENDS_TERMS_MS = 5000;

export class CallPlan {
  readonly role: string;
  readonly name: string;
  /** The function's full name, `<role>.<function>`. */
  readonly full: string;
  readonly definition: AnyFunction;
  readonly onStorage: string;
  readonly fingerprint: string;
  readonly #rows: RowTerms;
  readonly #namesKey: boolean;
  readonly #clock: Clock;
  readonly #budgets: FunctionBudgets;
  /** Until this time, calls carry their terms from the start, because a storage has recently asked for them. */
  #sendsTermsUntilMs = 0;

  constructor(
    { role, name }: Pick<FunctionCall, 'role' | 'name'>,
    definition: AnyFunction,
    services: PlanServices,
  ) {
    this.role = role;
    this.name = name;
    this.full = `${role}.${name}`;
    this.definition = definition;
    this.onStorage = storageName(definition.kind, name);
    this.#rows = describeRows(definition, services.roles);
    this.fingerprint = callFingerprintOf(definition, this.#rows);
    this.#namesKey = keyFieldsOf(definition.by) !== undefined;
    this.#clock = services.clock;
    this.#budgets = services.budgets;
  }

  /** Validates an input, and returns its sharding key. No budget is needed if that runs none of the application's code. */
  keyOf(input: Uint8Array, timeoutMs: number): unknown {
    const { definition } = this;
    const harmless = this.#namesKey ? routeHarmlessInput(definition.input, input) : undefined;
    if (typeof harmless === 'object' && harmless !== null) return definition.by?.(harmless);
    return this.ofApplication(timeoutMs, () =>
      definition.by?.(routeInput(definition.input, input)),
    );
  }

  /** Runs application code (a `by` or `merge` callback, or a schema), and wraps its exceptions as a storage would. */
  ofApplication<T>(timeoutMs: number, work: () => T): T {
    const limits = this.#budgets.limitsOf(this.definition, timeoutMs);
    try {
      return this.#budgets.enforceOutside(this.full, limits, work);
    } catch (error) {
      if (error instanceof ClusterError) throw error;
      const message = error instanceof Error ? error.message : String(error);
      throw new ClusterError('ROLE_FAILED', { message, cause: error });
    }
  }

  addTermsIfAsked(request: QueryAllRequest, timeoutMs: number): void {
    if (this.#sendsTermsUntilMs === 0) return;
    if (this.#sendsTermsUntilMs < this.#clock.monotonicMs()) this.#sendsTermsUntilMs = 0;
    request.terms ??= this.ofApplication(timeoutMs, () =>
      encodeTerms(this.definition, request.input),
    );
  }

  /** Adds the terms that a storage has asked for, and returns the error with which the call waits meanwhile. */
  addTerms(request: QueryAllRequest, timeoutMs: number): ClusterError {
    this.#sendsTermsUntilMs = this.#clock.monotonicMs() + SENDS_TERMS_MS;
    this.addTermsIfAsked(request, timeoutMs);
    request.rows ??= JSON.stringify(this.#rows);
    return waitForCode(this.full, 'differs');
  }

  /**
   * Returns the error with which a call waits if the storage has asked for its terms or lacks the function, and any other
   * error as it is. The request gets what the storage has asked for.
   */
  asWait<Other>(
    { call, fn, timeoutMs }: PlannedCall,
    request: QueryAllRequest,
    error: Other,
  ): ClusterError | Other {
    if (asksForTerms(error)) return this.addTerms(request, timeoutMs);
    const isAbsent = functionOf(error, 'ROLE_FUNCTION_UNKNOWN') === fn;
    const { kind } = this.definition;
    // The runtime's own calls bring their key, and so does the guard of a `queryAll`.
    if (!isAbsent || (call.key !== undefined && kind !== 'queryAll')) return error;
    const what = call.rule?.guard === undefined ? kind : `guarded ${kind}`;
    return waitForCode(this.full, `has no ${what} "${this.name}"`);
  }
}
