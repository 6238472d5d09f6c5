/** The steps that the running code defines. A reload replaces them. */
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { RoleDefinition } from '../../roles/api/define-role.ts';
import type { CallKey } from '../core/call-key.ts';
import type { FunctionBudgets } from '../function-budgets.ts';
import { CallPlan } from '../router/call-plan.ts';
import type { RunPlan } from '../storage/function-runner.ts';
import type { StepCall } from './core/transcript.ts';
import type { StepHost } from './step-host.ts';

export interface Step {
  readonly role: RoleDefinition;
  /** A home calls a step as a router calls a function, with the same checks between versions. */
  readonly plan: CallPlan;
  /** The plan of the runs in a home bucket, once there has been one. */
  inline?: RunPlan;
}

/** A call whose input is valid. */
export interface LocatedCall extends StepCall {
  readonly step: Step;
  readonly key: CallKey;
  readonly bucketId: number;
  readonly awaitedUntil: number | null;
}

export function hasSteps(roles: Iterable<RoleDefinition>): boolean {
  return [...roles].some(({ steps = {} }) => Object.keys(steps).length > 0);
}

export class StepCatalog {
  readonly #host: StepHost;
  readonly #budgets: () => FunctionBudgets;
  readonly #known = new WeakMap<object, ReadonlyMap<unknown, readonly Step[]>>();

  constructor(host: StepHost, budgets: () => FunctionBudgets) {
    this.#host = host;
    this.#budgets = budgets;
  }

  get isEmpty(): boolean {
    return this.#all().size === 0;
  }

  /** If several roles list the definition, one that is enabled here is preferred. */
  find(definition: unknown): Step | undefined {
    const roles = this.#host.roles();
    const listed = this.#all().get(definition) ?? [];
    return listed.length < 2
      ? listed[0]
      : (listed.find(({ role }) => roles.isEnabled(role.name)) ?? listed[0]);
  }

  #all(): ReadonlyMap<unknown, readonly Step[]> {
    const { definitions } = this.#host.roles();
    return this.#known.get(definitions) ?? this.#collect(definitions);
  }

  #collect(roles: ReadonlyMap<string, RoleDefinition>): ReadonlyMap<unknown, readonly Step[]> {
    const all = new Map<AnyFunction, Step[]>();
    for (const role of roles.values()) {
      for (const [name, definition] of Object.entries(role.steps ?? {})) {
        const services = {
          clock: this.#host.clock,
          budgets: this.#budgets(),
          roles: roles.values(),
        };
        const plan = new CallPlan({ role: role.name, name }, definition, services);
        all.set(definition, [...(all.get(definition) ?? []), { role, plan }]);
      }
    }
    this.#known.set(roles, all);
    return all;
  }
}
