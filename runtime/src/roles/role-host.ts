/**
 * Starts, configures and stops the application's roles on this instance. Roles start in registration order, each after
 * its dependencies, and stop in reverse order.
 *
 * One role's error never keeps the others from being applied, and `apply` returns the first error. A role whose `init`
 * failed does not run until the next `apply` retries it.
 */

import type { FastifyPluginAsync } from 'fastify';
import type { z } from 'zod';
import { scrubError, scrubSecrets } from '../config/core/secret-sections.ts';
import { kindOf } from '../contract/call-kinds.ts';
import type { Sections } from '../contract/cluster-config.ts';
import type { RaisedIssue } from '../contract/issues/issue-codes.ts';
import { resolveRole } from '../contract/role-aliases.ts';
import type { ConfigPatch, Refusal } from '../contract/two-phase.ts';
import { type Completion, completeWith, Restating } from '../foundation/async/completion.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { runNamed } from '../foundation/guards/running-code.ts';
import type { Logger } from '../foundation/logger.ts';
import { suggest } from '../foundation/suggest.ts';
import { markOrigin } from '../net/core/remote-stack.ts';
import { PeerError } from '../net/peers.ts';
import type { AnyRole, RoleDefinition, RoleFunction, RoleOptions } from './api/define-role.ts';
import type { RoleContext } from './api/role-context.ts';
import type { DeclaredSpace } from './api/spaces/define-space.ts';
import type { Services } from './api/typed-role.ts';
import { checkDefinitions } from './check-definitions.ts';
import {
  enabledRoles,
  type ListedRole,
  listRoles,
  orderRoles,
  type RoleDeclaration,
} from './core/order-roles.ts';
import type { FailureLog } from './failure-log.ts';
import type { FunctionCounters } from './function-stats.ts';
import { LeaderTasks } from './leader-tasks.ts';
import { measureRpc } from './measure-rpc.ts';
import { runPatchHooks } from './patch-hooks.ts';
import { runAsReadCall, runAsWriteCall } from './read-call.ts';
import { readOnlyContexts } from './read-only-context.ts';
import { RoleCallbacks, STOP_LIMIT_MS } from './role-callbacks.ts';
import type { RoleEntry } from './role-entry.ts';
import { dependenciesOf } from './role-functions.ts';
import { roleIssues } from './role-issues.ts';
import { spacesOf, unshardedAmong } from './role-spaces.ts';
import { ServiceRegistry } from './service-registry.ts';
import { parseSection, validateRole } from './validate-role.ts';

export interface RoleScope {
  readonly role: string;
  readonly definition: RoleDefinition;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly registerHttp: (plugin: FastifyPluginAsync) => void;
  readonly services: Services;
}

export interface RoleHostOptions {
  readonly roles: readonly AnyRole[];
  /** The instance's name, which appears in stack traces. */
  readonly name?: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Logs the unexpected errors of functions. */
  readonly failures?: FailureLog;
  /** Returns where the runs of an `rpc` function are counted, or undefined if they are not. */
  readonly countersOf?: (role: string, fn: string) => FunctionCounters | undefined;
  readonly makeContext: (scope: RoleScope) => RoleContext;
  /** Looks up a function whose name is not among the role's `rpc` functions. */
  readonly entryOf?: (role: RoleDefinition, name: string) => RoleEntry | undefined;
  /** Throws a `TypeError` for a mistake in the roles that the host cannot find by itself. */
  readonly checkRoles?: (roles: readonly RoleDefinition[]) => void;
  /** Runs before a role with `spaces` is started or applied. If it rejects, the role fails. */
  readonly applySpaces?: (isLeader: boolean) => Promise<void>;
  /** Called after all roles have been applied, when `appliedAsLeader` may have changed. */
  readonly onApplied?: () => void;
  /** Tasks run only while this returns true. Default: the `isLeader` of the last `apply`. */
  readonly isWritable?: () => boolean;
  /** Returns whether roles are told `isLeader: false` even on a leader, because nothing may be written. Default: false. */
  readonly isFrozen?: (sections: Sections) => boolean;
}

export interface RoleGoal {
  readonly sections: Sections;
  /** The roles that the replica set lists. The host adds their dependencies and the permanent roles. */
  readonly asked: readonly string[];
  readonly isLeader: boolean;
  /** Set if nothing has changed since the last `apply`, so that only failed roles are applied again. Default: false. */
  readonly isRetry?: boolean;
}

/**
 * The time that all roles together have to validate a config. Another instance asks for the validation in a peer call.
 * This limit is shorter than that call's timeout, so that the caller learns which role was too slow.
 */
const VALIDATE_MS = 2500;
/**
 * The time limit for the roles to validate the config at startup. It is generous, because that config has already been
 * accepted and a starting process is busy.
 */
const VALIDATE_FIRST_MS = 30_000;

const REGISTERS_LATE =
  'HTTP routes must be registered in init, because routes added later are not served.';

const INIT_MISSED_LEADERSHIP =
  'init ran while this instance was a follower and does not run again; move work that every new leader needs to applyConfig';

export interface ActiveRole {
  readonly role: RoleDefinition;
  readonly context: RoleContext;
}

interface RunningRole {
  readonly context: RoleContext;
  readonly abort: AbortController;
  readonly plugins: readonly FastifyPluginAsync[];
  readonly tasks: LeaderTasks;
  /** The role's functions that have been called so far, by mode and name. */
  readonly calls: Readonly<Record<'read' | 'write', Map<string, RoleCall>>>;
}

export interface RoleCall {
  readonly call: RoleFunction;
  readonly context: RoleContext;
  /**
   * Runs the call without a promise, and never throws. It exists for the runtime's writes, such as mutations, and for
   * queries. These reach rows only through a transaction of their own, and never through the role's context.
   */
  readonly start?: (args: readonly unknown[], done: Completion<unknown>) => void;
}

export class RoleHost {
  readonly #options: RoleHostOptions;
  #roles: ReadonlyMap<string, RoleDefinition>;
  #declarations: readonly RoleDeclaration[];
  #order: readonly string[];
  readonly #running = new Map<string, RunningRole>();
  /** The abort controllers of the roles that are running or starting. */
  readonly #aborts = new Map<string, AbortController>();
  readonly #callbacks: RoleCallbacks;
  /** The roles that the newest config enables, even while an older config is still being applied. */
  #wanted: readonly string[] = [];
  /** The roles that failed in the last `apply`. */
  readonly #failed = new Set<string>();
  /**
   * Roles whose `init` read `isLeader` and found it false. Such a role may have skipped a leader's setup, and `init`
   * does not run again, so a warning is logged when the instance becomes leader.
   */
  readonly #startedAsFollower = new Set<string>();
  readonly #services = new ServiceRegistry(this);
  #sections: Sections = {};
  #isLeader = false;
  #appliedAsLeader = false;
  #isStopping = false;

  constructor(options: RoleHostOptions) {
    this.#options = options;
    this.#callbacks = new RoleCallbacks(options.clock, options.logger);
    const roles = options.roles as readonly RoleDefinition[];
    checkDefinitions(roles);
    options.checkRoles?.(roles);
    this.#declarations = roles.map((role) => ({
      name: role.name,
      dependencies: dependenciesOf(role).map((name) => resolveRole(name, roles)),
      permanent: role.permanent ?? false,
      hidden: (role.hidden ?? false) || (role.permanent ?? false),
    }));
    const order = orderRoles(this.#declarations);
    if (order.kind === 'invalid')
      throw new TypeError(`the roles passed to runCluster are invalid: ${order.reason}`);
    this.#order = order.names;
    this.#roles = new Map(roles.map((role) => [role.name, role]));
  }

  /** Returns the spaces that the enabled roles declare, without duplicates. */
  declaredSpaces(asked: readonly string[] = this.#wanted): readonly DeclaredSpace[] {
    return spacesOf(this.enabled(asked).map((name) => this.#roles.get(name)));
  }

  /** All roles by name, enabled or not. A reload replaces the map. */
  get definitions(): ReadonlyMap<string, RoleDefinition> {
    return this.#roles;
  }

  /** Every role that this code defines, including permanent and hidden ones. */
  get knownRoles(): readonly string[] {
    return this.#order;
  }

  get listedRoles(): readonly ListedRole[] {
    return listRoles(this.#declarations, this.#order).map((role) => {
      const unshardedSpaces = unshardedAmong(this.declaredSpaces([role.name]));
      return unshardedSpaces.length === 0 ? role : { ...role, unshardedSpaces };
    });
  }

  /**
   * Whether the roles have been applied with `isLeader` true, and so have done a leader's setup such as creating
   * spaces. The instance serves calls that are routed by bucket only once this is true.
   */
  get appliedAsLeader(): boolean {
    return this.#appliedAsLeader;
  }

  /** A message that names the role and callback that are blocking the instance, if there are any. */
  get late(): string | undefined {
    return this.#callbacks.late;
  }

  issues(): readonly RaisedIssue[] {
    const own = this.activeRoles.flatMap(({ role, context }) => roleIssues(role, context));
    const ofTasks = [...this.#running.values()].flatMap(({ tasks }) => tasks.issues());
    return [...this.#callbacks.issues(), ...own, ...ofTasks];
  }

  /** The running roles with their contexts, in order. */
  get activeRoles(): readonly ActiveRole[] {
    return this.#order.flatMap((name) => {
      const [role, running] = [this.#roles.get(name), this.#running.get(name)];
      return role && running ? [{ role, context: running.context }] : [];
    });
  }

  get runningRoles(): readonly string[] {
    return this.#order.filter((name) => this.#running.has(name));
  }

  isRunning(role: string): boolean {
    return this.#running.has(role);
  }

  /** Whether the newest config enables the role here, even if it has not started. */
  isEnabled(role: string): boolean {
    return this.#wanted.includes(role);
  }

  /** Returns undefined unless the role is running and not about to stop. */
  contextOf(role: string): RoleContext | undefined {
    const running = this.#running.get(role);
    return running?.abort.signal.aborted === false ? running.context : undefined;
  }

  enabled(asked: readonly string[]): readonly string[] {
    const names = asked.map((name) => this.resolve(name));
    return enabledRoles(this.#declarations, this.#order, names);
  }

  /** Resolves a role name, which may be an alias. */
  resolve(name: string): string {
    return resolveRole(name, this.#declarations);
  }

  /** Returns whether any enabled role's `init` declares the `options` parameter, which carries `isLeader`. */
  initTakesOptions(asked: readonly string[]): boolean {
    return this.enabled(asked).some((name) => (this.#roles.get(name)?.init?.length ?? 0) > 1);
  }

  /** Returns the HTTP routes of the running roles, in start order. */
  httpPlugins(): readonly { readonly role: string; readonly plugin: FastifyPluginAsync }[] {
    return this.runningRoles.flatMap((role) =>
      (this.#running.get(role)?.plugins ?? []).map((plugin) => ({ role, plugin })),
    );
  }

  rpcFunction(name: string, fn: string, mode: 'read' | 'write' = 'write'): RoleCall {
    const role = this.resolve(name);
    const running = this.#running.get(role);
    if (running === undefined) {
      const meant = suggest(fn, Object.keys(this.#roles.get(role)?.functions ?? {}));
      const hint =
        meant === undefined || meant === fn ? '' : ` Did you mean its function "${meant}"?`;
      throw new ClusterError('ROLE_UNKNOWN', {
        message: `Role "${role}" does not run on this instance.${hint}`,
      });
    }
    const known = running.calls[mode].get(fn);
    if (known !== undefined) return known;
    const created = this.#newCall(role, fn, mode, running.context);
    running.calls[mode].set(fn, created);
    return created;
  }

  #newCall(role: string, fn: string, mode: 'read' | 'write', context: RoleContext): RoleCall {
    const entry = this.#entryOf(role, fn);
    if (entry === undefined) {
      throw new ClusterError('ROLE_FUNCTION_UNKNOWN', {
        message: `Role "${role}" has no function "${fn}".`,
        details: { function: fn },
      });
    }
    const isRpc = entry === this.#roles.get(role)?.rpc?.[fn];
    const counters = isRpc ? this.#options.countersOf?.(role, fn) : undefined;
    const name = `rpc function ${role}.${fn}`;
    const named: RoleFunction = (own, ...args) => runNamed(name, () => entry(own, ...args));
    const call = measureRpc(isRpc ? named : entry, counters, this.#options.clock);
    const restate = (error: unknown): unknown => this.#restated(`${role}.${fn}`, error);
    if (!isRpc && (mode === 'write' || kindOf({ role, fn }) === 'query'))
      return { call: restating(call, restate), context, start: starter(entry, context, restate) };
    const writing: RoleFunction = (own, ...args) => runAsWriteCall(() => call(own, ...args));
    if (mode === 'write') return { call: restating(writing, restate), context };
    const reader = `${role}.${fn}`;
    const restrict = readOnlyContexts(context, () => reader);
    const reading: RoleFunction = (own, ...args) =>
      runAsReadCall(reader, () => call(restrict(own), ...args));
    return { call: restating(reading, restate), context };
  }

  #entryOf(name: string, fn: string): RoleEntry | undefined {
    const role = this.#roles.get(name);
    if (role?.rpc !== undefined && Object.hasOwn(role.rpc, fn)) return role.rpc[fn];
    return role && this.#options.entryOf?.(role, fn);
  }

  /** Stops tasks as soon as the instance loses leadership, without waiting for `apply`, which a slow role can delay. */
  leadershipChanged(): void {
    for (const { tasks } of this.#running.values()) tasks.update();
  }

  /**
   * Returns a function's error in a form that can be sent to a caller on another instance. An error with status 500 is
   * logged, and one that has no error code becomes ROLE_FAILED with the same message.
   */
  #restated(fn: string, error: unknown): unknown {
    markOrigin(error, `${fn} on ${this.#options.name ?? 'an instance'}, called by`);
    this.#options.failures?.recordOnce(fn, error);
    if (error instanceof ClusterError || error instanceof PeerError) return error;
    const message = error instanceof Error ? error.message : String(error);
    return new ClusterError('ROLE_FAILED', { message, cause: error });
  }

  /**
   * Returns why this instance rejects the proposed sections, or undefined if it accepts them. A role that does not
   * respond in time counts as rejecting them, because all other changes wait for it.
   */
  async validate(
    next: { readonly sections: Sections; readonly asked: readonly string[] },
    previous: Sections | undefined,
  ): Promise<Refusal | undefined> {
    const { clock } = this.#options;
    const limitMs = previous === undefined ? VALIDATE_FIRST_MS : VALIDATE_MS;
    const deadlineMs = clock.monotonicMs() + limitMs;
    for (const name of this.enabled(next.asked)) {
      const role = this.#roles.get(name);
      if (role === undefined) continue;
      const refusal = await validateRole(role, next.sections, previous, { clock, deadlineMs });
      if (refusal === undefined) continue;
      return { ...refusal, message: scrubSecrets(refusal.message, next.sections, previous ?? {}) };
    }
    return undefined;
  }

  /** Returns the patch, extended by the `onPatch` hooks of the running roles. */
  amend(patch: ConfigPatch, previous: Sections): Promise<ConfigPatch> {
    const { clock } = this.#options;
    const hooked = this.runningRoles.flatMap((name) => {
      const role = this.#roles.get(name);
      const context = this.#running.get(name)?.context;
      return role?.onPatch === undefined || context === undefined ? [] : [{ role, context }];
    });
    const deadlineMs = clock.monotonicMs() + VALIDATE_MS;
    return runPatchHooks(hooked, { patch, previous }, { clock, deadlineMs });
  }

  /** Returns the config schema of every role that declares one. */
  configSchemas(): readonly { role: string; section: string; schema: z.ZodType }[] {
    return [...this.#roles.values()].flatMap(({ name, section = name, config }) =>
      config === undefined ? [] : [{ role: name, section, schema: config }],
    );
  }

  /**
   * Announces the roles that the next `apply` will enable, and aborts all others at once. That cannot wait for `apply`,
   * because a hanging callback of a role that is now disabled may be what keeps `apply` from running.
   */
  expect(asked: readonly string[]): void {
    this.#wanted = this.enabled(asked);
    for (const [name, abort] of this.#aborts) {
      if (!this.#wanted.includes(name)) abort.abort(new Error(`role "${name}" is disabled`));
    }
  }

  /** Starts, applies and stops roles until the instance matches `goal`. Returns the first error. */
  async apply(given: RoleGoal): Promise<Error | undefined> {
    const goal = this.#told(given);
    // A leader that is no longer frozen serves calls only after its roles have done a leader's setup.
    if (!given.isLeader || (goal.isLeader && !this.#isLeader)) this.#appliedAsLeader = false;
    const wanted = this.enabled(goal.asked);
    this.#wanted = wanted;
    this.#isLeader = goal.isLeader;
    this.#sections = goal.sections;
    this.leadershipChanged();
    let firstError: Error | undefined;
    for (const name of this.#order.toReversed()) {
      if (this.#mustStop(name, wanted)) await this.#stop(name);
    }
    for (const name of wanted) {
      if (this.#isStopping) return firstError;
      if (!this.#isDue(name, goal)) continue;
      const error = await this.#applyOne(name, goal);
      firstError ??= error;
    }
    this.#appliedAsLeader = given.isLeader;
    this.#options.onApplied?.();
    return firstError;
  }

  /** Aborts the signals of all roles, including those that are being started or applied. No role starts after this. */
  abort(reason: string): void {
    this.#isStopping = true;
    for (const abort of this.#aborts.values()) abort.abort(new Error(reason));
  }

  /**
   * Creates a new host, with no role running, that has this host's roles except `removed`, plus `added`. Throws if the
   * resulting set of roles is invalid.
   */
  variant(removed: readonly AnyRole[], added: readonly AnyRole[]): RoleHost {
    const kept = [...this.#roles.values()].filter((role) => !removed.includes(role as AnyRole));
    return new RoleHost({ ...this.#options, roles: [...(kept as AnyRole[]), ...added] });
  }

  /**
   * Swaps role definitions with the host `other`, for a hot reload. Roles whose definition differs are stopped first.
   * Calling it again with the same host undoes the swap. Until the next `apply` has started the roles, calls that are
   * routed by bucket are rejected with a retryable error.
   */
  async exchange(other: RoleHost): Promise<void> {
    this.#appliedAsLeader = false;
    for (const name of this.#order.toReversed())
      if (other.#roles.get(name) !== this.#roles.get(name)) await this.#stop(name);
    [this.#roles, other.#roles] = [other.#roles, this.#roles];
    [this.#declarations, other.#declarations] = [other.#declarations, this.#declarations];
    [this.#order, other.#order] = [other.#order, this.#order];
  }

  async stopAll(): Promise<void> {
    for (const name of this.#order.toReversed()) await this.#stop(name);
  }

  #told(goal: RoleGoal): RoleGoal {
    return this.#options.isFrozen?.(goal.sections) === true ? { ...goal, isLeader: false } : goal;
  }

  #mustStop(name: string, wanted: readonly string[]): boolean {
    return this.#aborts.get(name)?.signal.aborted === true || !wanted.includes(name);
  }

  #isDue(name: string, { isRetry = false }: RoleGoal): boolean {
    const isDone = isRetry && this.#running.has(name) && !this.#failed.has(name);
    return !isDone && this.#wanted.includes(name);
  }

  async #applyOne(name: string, goal: RoleGoal): Promise<Error | undefined> {
    const role = this.#roles.get(name);
    if (role === undefined) return undefined;
    try {
      if (role.spaces !== undefined) await this.#options.applySpaces?.(goal.isLeader);
      const running = this.#running.get(name) ?? (await this.#start(role, goal.isLeader));
      const { signal } = running.abort;
      if (signal.aborted) return undefined;
      if (goal.isLeader && this.#startedAsFollower.delete(name))
        this.#options.logger.warn({ role: name }, INIT_MISSED_LEADERSHIP);
      const { isLeader } = goal;
      const hasUse = role.applyConfig !== undefined || role.tasks !== undefined;
      const config = hasUse ? parseSection(role, goal.sections) : undefined;
      await this.#callbacks.run({ role: name, callback: 'applyConfig', signal }, () =>
        role.applyConfig?.(running.context, config, { isLeader }),
      );
      running.tasks.applied(config, isLeader);
      this.#failed.delete(name);
      return undefined;
    } catch (thrown) {
      const error = scrubError(thrown, goal.sections);
      this.#failed.add(name);
      this.#options.logger.error({ role: name, error }, 'a role failed to apply');
      return asRoleError(name, error);
    }
  }

  async #start(role: RoleDefinition, isLeader: boolean): Promise<RunningRole> {
    const abort = new AbortController();
    const plugins: FastifyPluginAsync[] = [];
    let isStarting = true;
    const context = this.#options.makeContext({
      role: role.name,
      definition: role,
      logger: this.#options.logger.child({ role: role.name }),
      signal: abort.signal,
      services: this.#services.forRole(role.name, abort.signal),
      registerHttp: (plugin) => {
        if (!isStarting) throw new ClusterError('STATE_FORBIDS', { message: REGISTERS_LATE });
        plugins.push(plugin);
      },
    });
    const { signal } = abort;
    this.#aborts.set(role.name, abort);
    try {
      await this.#callbacks.run({ role: role.name, callback: 'init', signal }, () =>
        this.#init(role, context, isLeader),
      );
    } catch (error) {
      this.#services.stopped(role.name);
      this.#aborts.delete(role.name);
      abort.abort(new Error(`role "${role.name}" failed to start`));
      throw error;
    } finally {
      isStarting = false;
    }
    const tasks = this.#tasksOf(role, context);
    const calls = { read: new Map<string, RoleCall>(), write: new Map<string, RoleCall>() };
    const running = { context, abort, plugins, tasks, calls };
    this.#running.set(role.name, running);
    return running;
  }

  async #init(role: RoleDefinition, context: RoleContext, isLeader: boolean): Promise<void> {
    await role.init?.(context, this.#initOptions(role.name, isLeader));
    const service = await role.service?.(context);
    if (!context.signal.aborted) this.#services.started(role.name, service);
  }

  #tasksOf({ name, tasks = {} }: RoleDefinition, context: RoleContext): LeaderTasks {
    const { clock, logger, isWritable } = this.#options;
    return new LeaderTasks({
      role: name,
      tasks,
      context,
      clock,
      logger,
      isWritable: () => this.#isLeader && isWritable?.() !== false,
      scrub: (error) => scrubError(error, this.#sections),
    });
  }

  #initOptions(name: string, isLeader: boolean): RoleOptions {
    const followers = this.#startedAsFollower;
    followers.delete(name);
    return {
      get isLeader() {
        if (!isLeader) followers.add(name);
        return isLeader;
      },
    };
  }

  /** Stops a role. If its `stop` throws or hangs, the host logs that and carries on. */
  async #stop(name: string): Promise<void> {
    const running = this.#running.get(name);
    if (running === undefined) return;
    this.#running.delete(name);
    running.abort.abort(new Error(`role "${name}" stops`));
    this.#aborts.delete(name);
    const { clock, logger } = this.#options;
    try {
      if (!(await within(clock, STOP_LIMIT_MS, running.tasks.ended())))
        logger.error({ role: name }, 'a task of a role has not stopped; no longer waiting for it');
      const stopping = this.#stopOf(name, running.context);
      if (!(await within(clock, STOP_LIMIT_MS, stopping)))
        logger.error({ role: name }, 'a role has not stopped; no longer waiting for it');
    } catch (error) {
      logger.error({ role: name, error }, 'a role failed to stop');
    }
    this.#services.stopped(name);
  }

  async #stopOf(name: string, context: RoleContext): Promise<void> {
    await this.#roles.get(name)?.stop?.(context, { isLeader: this.#isLeader });
  }
}

function restating(call: RoleFunction, restate: (error: unknown) => unknown): RoleFunction {
  const fail = (error: unknown): never => {
    throw restate(error);
  };
  return (context, ...args) => {
    try {
      const given = call(context, ...args);
      return given instanceof Promise ? given.catch(fail) : given;
    } catch (error) {
      return fail(error);
    }
  };
}

function starter(
  entry: RoleEntry,
  context: RoleContext,
  restate: (error: unknown) => unknown,
): NonNullable<RoleCall['start']> {
  return (args, done) => {
    const restated = new Restating(done, restate);
    try {
      if (entry.start !== undefined) entry.start(context, args[0], restated);
      else completeWith(Promise.resolve(entry(context, ...(args as never[]))), restated);
    } catch (error) {
      restated.reject(error);
    }
  };
}

function asRoleError(role: string, error: unknown): Error {
  const reason = error instanceof Error ? error.message : String(error);
  return new ClusterError('ROLE_FAILED', {
    message: `Role "${role}" failed: ${reason}`,
    cause: error,
  });
}
