/**
 * Runs admin operations. REST, GraphQL, the console and roles all call them through this class, which checks the
 * caller's right, validates the input, calls the implementation and writes the audit event, whether the call succeeds
 * or not.
 */
import { type Identity, requireAccess } from '../../auth/core/identity.ts';
import { collectLeftOut } from '../../config/left-out.ts';
import { namesLeftOut } from '../../contract/admin/left-out.ts';
import { type Declaration, routeOf, YAML } from '../../contract/operations/declaration.ts';
import { type CallInput, inputOf } from '../../contract/operations/declared-request.ts';
import {
  type CallableName,
  declarationOf,
  isCallable,
  type OperationMethods,
  type OperationName,
  operationNames,
} from '../../contract/operations/table.ts';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { afterOtherWrites, withEffect } from '../../net/core/effects.ts';
import { asClusterError, errorOfRead } from '../../net/internal-calls.ts';
import type { AdminClient } from '../../roles/api/admin-client.ts';
import { currentReadCall } from '../../roles/read-call.ts';
import { writeInReadCall } from '../../roles/read-only-context.ts';
import { type GuardedCall, guards } from '../grants/guards.ts';
import { auditedCalls, type EndedCall } from './audit-details.ts';
import type { AdminServices, AuditNote, Call, Origin } from './implementation.ts';
import { implementations } from './implementations.ts';
import { inputChecks } from './input-checks.ts';

/** Validates the input and runs the implementation. */
type Run = (given: CallInput) => Promise<unknown>;
export type Implementation = (call: Call<unknown>, services: AdminServices) => unknown;

type Guard = (call: GuardedCall<unknown>, services: AdminServices) => unknown;

const GUARDS = guards as unknown as Partial<Record<OperationName, Guard>>;
const INPUT_CHECKS = inputChecks as Partial<Record<OperationName, Implementation>>;
const CALLABLE = operationNames.filter(isCallable);
const NO_INPUT: CallInput = { parameter: undefined, input: undefined };

export class Operations {
  readonly #services: AdminServices;

  constructor(services: AdminServices) {
    this.#services = services;
  }

  /**
   * Runs the admin operation `name`. `implementation` must be passed for an operation that is available only over HTTP,
   * because such an operation has no entry in the table of implementations.
   */
  call(
    name: OperationName,
    origin: Origin,
    given: CallInput,
    implementation?: Implementation,
  ): Promise<unknown> {
    return this.#attempt({ name, origin, given, implementation }, (run) => run(given));
  }

  /**
   * Runs the operation `name` for an interface that has its own input and output format, such as GraphQL. The interface
   * passes a function, `work`, that converts the input, calls the operation and converts the result.
   *
   * The caller needs the right that `name` requires, and all of `work` is audited as one call of `name`. Any other
   * operation that `work` calls is checked and audited separately.
   */
  translate<T>(
    name: CallableName,
    origin: Origin,
    work: (api: OperationMethods) => Promise<T>,
  ): Promise<T> {
    return this.#attempt({ name, origin, given: NO_INPUT }, (run) =>
      work(
        methods((other, given) => (other === name ? run(given) : this.call(other, origin, given))),
      ),
    );
  }

  /** Writes the audit event for a request that was rejected before its input could be read. */
  rejected(name: OperationName, origin: Origin, parameter: unknown, code: string): void {
    this.#audit({ name, origin, given: { parameter, input: undefined }, outcome: code });
  }

  /**
   * Returns the `admin` object through which roles and the console call admin operations. Its methods return copies, so
   * that a caller cannot modify the active config.
   */
  client(origin: Pick<Origin, 'caller' | 'via' | 'signal' | 'details'>): AdminClient {
    const details = { calledBy: origin.caller.name, ...origin.details };
    return {
      ...methods(async (name, given) => {
        const reader = currentReadCall();
        if (reader !== undefined && changesState(declarationOf(name)))
          throw writeInReadCall(reader, `use admin.${name}`);
        const result = await this.call(name, { ...origin, action: `admin.${name}` }, given);
        return JSON.parse(JSON.stringify(result)) as unknown;
      }),
      as: (caller: Identity) => this.client({ ...origin, caller, details }),
    };
  }

  async #attempt<T>(
    attempt: {
      readonly name: OperationName;
      readonly origin: Origin;
      readonly given: CallInput;
      readonly implementation?: Implementation | undefined;
    },
    work: (run: Run) => Promise<T>,
  ): Promise<T> {
    const { name, origin } = attempt;
    const implementation: Implementation =
      attempt.implementation ?? implementations[name as CallableName];
    const declaration = declarationOf(name);
    let audited: CallInput | undefined = attempt.given;
    const skipAudit = (): void => {
      audited = undefined;
    };
    let note: AuditNote = {};
    const noteAudit = (more: AuditNote): void => {
      note = { ...note, ...more };
    };
    const audit = (): void => audited && this.#audit({ name, origin, given: audited, ...note });
    const progress = { hasStarted: false };
    const execute: Run = async (given) => {
      audited = given;
      const services = { ...this.#services, admin: this.#services.admin.as(origin.caller) };
      const call = { ...origin, ...parse(declaration, given), skipAudit, noteAudit };
      const check = INPUT_CHECKS[name];
      if (check !== undefined) await check(call, services);
      progress.hasStarted = true;
      const { grants } = origin.caller;
      const guard = GUARDS[name];
      if (grants === undefined || guard === undefined) return implementation(call, services);
      const unguarded = async (input = call.input) => implementation({ ...call, input }, services);
      return guard({ ...call, grants, run: unguarded as GuardedCall<unknown>['run'] }, services);
    };
    const run = namesLeftOut(declaration.output) ? withLeftOutNames(execute) : execute;
    try {
      requireAccess(origin.caller, declaration);
      const result = await work(run);
      audit();
      return result;
    } catch (error) {
      noteAudit({ outcome: asClusterError(error).code });
      audit();
      if (declaration.route.startsWith('GET ')) throw withEffect(errorOfRead(error), 'none');
      // The error of one step says nothing about the earlier ones.
      throw progress.hasStarted && declaration.isAtomic !== true ? afterOtherWrites(error) : error;
    }
  }

  #audit(ended: EndedCall): void {
    for (const call of auditedCalls(ended)) this.#services.audit.record(call);
  }
}

function withLeftOutNames(run: Run): Run {
  return async (given) => {
    const { result, leftOut } = await collectLeftOut(() => run(given));
    return leftOut.length === 0 ? result : { ...(result as object), leftOut };
  };
}

function methods(
  call: (name: CallableName, given: CallInput) => Promise<unknown>,
): OperationMethods {
  const entries = CALLABLE.map((name) => [
    name,
    async (...args: unknown[]) => call(name, inputOf(declarationOf(name), args)),
  ]);
  return Object.fromEntries(entries) as OperationMethods;
}

function parse(
  declaration: Declaration,
  { parameter, input }: CallInput,
): Pick<Call<unknown>, 'input' | 'params'> {
  const { parameter: name } = routeOf(declaration);
  const params = name === undefined ? {} : { [name]: requireText(name, parameter) };
  const { input: schema, validatesItself } = declaration;
  if (schema === YAML) return { params, input: requireText('body', input) };
  if (typeof schema !== 'object' || validatesItself === true) return { params, input };
  return { params, input: parseBody(schema, input ?? undefined) };
}

function requireText(field: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw new ClusterError('REQUEST_INVALID', { field, message: `${field}: must be a string` });
}

/** An operation that changes something lists what the audit log records of it. */
function changesState({ audit, right }: Declaration): boolean {
  return Array.isArray(audit) && right !== 'read';
}
