/**
 * Takes the calls of mutations and queries, and passes each to the code that sends its kind. Every instance can do so,
 * whether or not it runs the function's role, because all instances have the same code.
 */
import type { Topology } from '../../contract/cluster-config.ts';
import { rejectRounded } from '../../contract/parsing/rounded-numbers.ts';
import { isOwnError } from '../../foundation/app-error.ts';
import { type Completion, completeWith, promised } from '../../foundation/async/completion.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Random } from '../../foundation/random.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import type { CopyWaits } from '../../reference/copy-waits.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import { ALL_BUCKETS, type CallKey, callKeyOf, isReferenceKey } from '../core/call-key.ts';
import { readCallOptions } from '../core/call-options.ts';
import type { SpentReceipt } from '../core/client-protocol.ts';
import { endUserOf } from '../core/end-user.ts';
import { readInput } from '../core/function-values.ts';
import {
  asStamped,
  guardedName,
  type StampedResult,
  type WatchingClients,
} from '../core/messages.ts';
import { ownVersionOf } from '../core/versions/describe-function.ts';
import { FunctionBudgets } from '../function-budgets.ts';
import { CallPlan, type PlannedCall } from './call-plan.ts';
import { encodedInput, type FunctionCall, failureOf } from './function-call.ts';
import { GuardedRead } from './guarded-read.ts';
import { KeyedCall, type KeyedServices } from './keyed-call.ts';
import type { ReceiptReleases } from './receipt-releases.ts';
import { SpreadReads, type SpreadReadsOptions } from './spread-reads.ts';
import type { StorageVersions } from './storage-versions.ts';

export interface FunctionRouterOptions extends Pick<SpreadReadsOptions, 'capabilities'> {
  readonly router: KeyedServices['router'] & SpreadReadsOptions['router'];
  readonly releases: Pick<ReceiptReleases, 'add'>;
  readonly roles: () => Pick<RoleHost, 'definitions' | 'enabled'>;
  readonly topology: () => Topology;
  readonly clock: Clock;
  readonly random: Random;
  /** Default: the limits of an instance that has no successor. */
  readonly budgets?: FunctionBudgets;
  /** Default: the storages are not asked about calls that this instance rejects. */
  readonly versions?: Pick<StorageVersions, 'wouldAccept'>;
  /** Serves `waitFor: 'mutationJobs'`. Default: that option is rejected. */
  readonly jobWaits?: () => JobWaits;
  /** Default: there are no copies to wait for. */
  readonly copyWaits?: Pick<CopyWaits, 'after'>;
}

export interface Location {
  readonly group: string;
  /** It is `ALL_BUCKETS` for a `queryAll`. */
  readonly bucketId: number;
  readonly definition: AnyFunction;
}

export interface AppliedMutation {
  readonly result: Uint8Array;
  /** The IDs of the jobs to wait for. It is undefined if the storage has not recorded them. */
  readonly jobs: readonly string[] | undefined;
}

export interface JobWaits {
  /**
   * Calls `mutate`, and resolves with its result once its jobs are done. If it could not wait, it throws at once instead.
   * It adds to `referenceGroups` the vshard groups in which such a job has run with the reference key.
   */
  after(
    fn: string,
    deadlineMs: number,
    mutate: () => Promise<AppliedMutation>,
    referenceGroups?: Set<string>,
  ): Promise<Uint8Array>;
}

export class FunctionRouter {
  readonly #options: FunctionRouterOptions;
  /** The groups of each role, as of `#topology`. */
  readonly #groups = new Map<string, readonly string[]>();
  readonly #plans = new WeakMap<AnyFunction, CallPlan>();
  readonly #budgets: FunctionBudgets;
  readonly #keyed: KeyedServices;
  readonly #spread: SpreadReads;
  #topology: Topology | undefined;

  constructor(options: FunctionRouterOptions) {
    const { router, releases, clock } = options;
    const idPrefix = options.random.uuid().replaceAll('-', '').slice(-20);
    let idCount = 0;
    const newId = (): string => idPrefix + (idCount++).toString(36);
    this.#options = options;
    this.#budgets = options.budgets ?? new FunctionBudgets({ clock });
    this.#spread = new SpreadReads({ ...options, newId });
    this.#keyed = { router, releases, clock, newId };
  }

  find(role: string, name: string): AnyFunction | undefined {
    const functions = this.#options.roles().definitions.get(role)?.functions;
    return functions !== undefined && Object.hasOwn(functions, name) ? functions[name] : undefined;
  }

  /** Returns the full names of the functions that only read. */
  queries(): readonly string[] {
    return [...this.#options.roles().definitions].flatMap(([role, { functions = {} }]) =>
      Object.entries(functions).flatMap(([name, { kind }]) =>
        kind === 'mutation' ? [] : `${role}.${name}`,
      ),
    );
  }

  /** Resolves with the result in MessagePack. `defined` is for a function of the runtime, which no role lists. */
  call(call: FunctionCall, defined?: AnyFunction): Promise<Uint8Array> {
    return promised((done) => this.start(call, done, defined));
  }

  /** Like `call`, without a promise. It never throws. */
  start(call: FunctionCall, done: Completion<Uint8Array>, defined?: AnyFunction): void {
    let definition = defined;
    try {
      definition ??= this.find(call.role, call.name) ?? this.#unknown(call);
      rejectRounded(definition.input, call.input);
      const planned = this.#planned(call, definition);
      if (definition.kind === 'queryAll')
        return completeWith(
          this.#queryAll(planned, [call.user]).then(({ result }) => result),
          done,
        );
      const keyed = new KeyedCall(planned, this.#keyed);
      const special =
        definition.kind === 'mutation' ? this.#waiting(keyed) : this.#spreading(keyed);
      if (special === undefined) keyed.send(done);
      else completeWith(special, done);
    } catch (error) {
      const mayHaveRun = definition?.kind === 'mutation' && call.attempt?.isRepeat === true;
      void this.#blame(call, definition, error).then((cause) =>
        done.reject(failureOf(call, mayHaveRun, cause)),
      );
    }
  }

  /** Runs a query for its watchers. A keyed one also reads which mutations of these browser clients its result includes. */
  async callStamped(
    call: FunctionCall & { readonly clients: WatchingClients },
  ): Promise<StampedResult> {
    const definition = this.find(call.role, call.name);
    if (definition?.kind !== 'queryAll') return asStamped(await this.call(call));
    const { clients, user } = call;
    const users = typeof clients === 'object' && 'users' in clients ? clients.users : [user];
    return this.#queryAll(this.#planned(call, definition), users);
  }

  /** Throws at once if the input is invalid. */
  #queryAll(planned: PlannedCall, users: readonly string[]): Promise<StampedResult> {
    const { call } = planned;
    const read = (own: PlannedCall): Promise<StampedResult> => this.#spread.queryAll(own);
    if (call.rule?.guard !== undefined)
      return new GuardedRead(planned, users, this.#keyed).run(read);
    if (users.length === 1) return read(planned);
    // A storage that has a newer guard makes only the calls of end users wait for it.
    const user = users.find((one) => endUserOf(one) !== undefined) ?? call.user;
    return read({ ...planned, call: { ...call, user } }).then((reply) => ({
      ...reply,
      admitted: users.map((one) => reply.isShareable === true || one === user),
    }));
  }

  /** Throws if the function is unknown. */
  kindOf(call: FunctionCall): AnyFunction['kind'] {
    return (this.find(call.role, call.name) ?? this.#unknown(call)).kind;
  }

  /** Validates a call without sending it, and returns where it would go. */
  locate(call: FunctionCall): Location {
    const definition = this.find(call.role, call.name) ?? this.#unknown(call);
    const planned = this.#planned(call, definition);
    const { group, plan, timeoutMs } = planned;
    if (definition.kind !== 'queryAll')
      return { group, definition, bucketId: new KeyedCall(planned, this.#keyed).bucketId };
    plan.ofApplication(timeoutMs, () => readInput(definition.input, encodedInput(call)));
    return { group, definition, bucketId: ALL_BUCKETS };
  }

  /** Returns the sharding key of a call, or undefined for a `queryAll`. It runs `by` again, and throws if the input is invalid. */
  keyOf(call: FunctionCall): CallKey | undefined {
    const definition = this.find(call.role, call.name) ?? this.#unknown(call);
    if (definition.kind === 'queryAll') return undefined;
    const { plan, timeoutMs } = this.#planned(call, definition);
    return callKeyOf(plan.keyOf(encodedInput(call), timeoutMs), plan.full);
  }

  /** Returns the error for a call that this instance has rejected. It is a 503 if the storages' version would accept it. */
  async #blame(
    call: FunctionCall,
    definition: AnyFunction | undefined,
    error: unknown,
  ): Promise<unknown> {
    const { role, name } = call;
    const isOfInput = isOwnError(error, 'REQUEST_INVALID') && call.key === undefined;
    if (!isOfInput && !isOwnError(error, 'ROLE_FUNCTION_UNKNOWN')) return error;
    try {
      readCallOptions(call.options, definition?.kind);
      const input = encodedInput(call);
      const fingerprint = definition && ownVersionOf(definition).fingerprint;
      const groups = this.groupsOf(role);
      const rejected = { groups, role, name, input, fingerprint };
      if ((await this.#options.versions?.wouldAccept(rejected)) !== true) return error;
    } catch {
      // The options are wrong or the input cannot be sent, whatever the version.
      return error;
    }
    const { message, field } = error;
    return new ClusterError('SCHEMA_STALE', {
      message: `The storage's version of ${role}.${name} accepts this call, but the router's does not (${message}). Nothing was applied. Try again, or finish the rollout.`,
      ...(field === undefined ? {} : { field }),
    });
  }

  /** Starts a query that may go to a follower. Returns undefined for any other. */
  #spreading(keyed: KeyedCall): Promise<Uint8Array> | undefined {
    const { definition } = keyed.plan;
    const prefersReplica = definition.preferReplica === true && keyed.call.needsLeader !== true;
    return prefersReplica ? (this.#spread.query(keyed) as Promise<Uint8Array>) : undefined;
  }

  /**
   * Starts a mutation that may wait for its jobs or for copies, and returns undefined for any other. A wait begins after the
   * retries have ended, so none of its errors can send the mutation again.
   */
  #waiting(keyed: KeyedCall): Promise<Uint8Array> | undefined {
    const waitFor = keyed.call.options?.waitFor;
    if (waitFor == null && !isReferenceKey(keyed.args[0].key)) return undefined;
    if (waitFor === 'mutationJobs') return this.#sendAndWait(keyed);
    // Only the runtime's own writes bring their key, and those change no reference space.
    if (waitFor === 'none' || keyed.call.key !== undefined) return undefined;
    if (!isReferenceKey(keyed.args[0].key))
      throw new ClusterError('REQUEST_INVALID', {
        field: 'waitFor',
        message: `waitFor: "copies" needs a mutation with "by: reference", so ${keyed.plan.full} was not run. To wait for what its jobs write, pass "mutationJobs".`,
      });
    const groups = (): readonly string[] =>
      waitFor == null ? groupsWritten(keyed) : [keyed.group];
    return this.#withCopies(keyed, groups, () => send(keyed));
  }

  #sendAndWait(keyed: KeyedCall): Promise<Uint8Array> {
    const waits = this.#options.jobWaits?.();
    if (waits === undefined) throw new ClusterError('NOT_SUPPORTED', { field: 'waitFor' });
    const deadlineMs = this.#options.clock.monotonicMs() + keyed.timeoutMs;
    const mutate = (): Promise<AppliedMutation> =>
      send(keyed).then((result) => ({ result, jobs: keyed.jobs }));
    const ofJobs = new Set<string>();
    return this.#withCopies(
      keyed,
      () => [...new Set([...groupsWritten(keyed), ...ofJobs])],
      () => waits.after(keyed.plan.full, deadlineMs, mutate, ofJobs),
    );
  }

  #withCopies(
    { plan, timeoutMs }: KeyedCall,
    groups: () => readonly string[],
    mutate: () => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    return this.#options.copyWaits?.after({ fn: plan.full, timeoutMs, groups }, mutate) ?? mutate();
  }

  release(receipt: SpentReceipt): void {
    this.#options.releases.add(receipt);
  }

  #planned(call: FunctionCall, definition: AnyFunction): PlannedCall {
    const plan = this.#planOf(call, definition);
    const fn = call.rule?.guard === undefined ? plan.onStorage : guardedName(plan.onStorage);
    const { timeoutMs, group = this.groupOf(plan.role) } = readCallOptions(
      call.options,
      definition.kind,
    );
    return { call, plan, group, fn, timeoutMs };
  }

  #planOf(call: FunctionCall, definition: AnyFunction): CallPlan {
    const known = this.#plans.get(definition);
    // An application may list one definition under several names.
    if (known?.role === call.role && known.name === call.name) return known;
    const roles = this.#options.roles().definitions.values();
    const plan = new CallPlan(call, definition, {
      roles,
      clock: this.#options.clock,
      budgets: this.#budgets,
    });
    this.#plans.set(definition, plan);
    return plan;
  }

  /** Returns the one vshard group whose replica sets run a role, and throws if there is not exactly one. */
  groupOf(role: string): string {
    const groups = this.groupsOf(role);
    const group = groups[0];
    if (group === undefined) {
      const { replicasets } = this.#options.topology();
      if (Object.keys(replicasets).length === 0) throw new ClusterError('NOT_READY');
      const message = `No replica set runs the role "${role}". Enable it on the storages.`;
      throw new ClusterError('ROLE_UNKNOWN', { message });
    }
    if (groups.length === 1) return group;
    throw new ClusterError('REQUEST_INVALID', {
      field: 'group',
      message: `The role "${role}" runs in the vshard groups ${groups.join(' and ')}. Choose one with the option "group".`,
    });
  }

  /** Returns the vshard groups whose replica sets run a role. */
  groupsOf(role: string): readonly string[] {
    const topology = this.#options.topology();
    if (topology !== this.#topology) {
      this.#groups.clear();
      this.#topology = topology;
    }
    const known = this.#groups.get(role);
    if (known !== undefined) return known;
    const groups = this.#groupsWith(topology, role);
    if (groups.length > 0) this.#groups.set(role, groups);
    return groups;
  }

  #groupsWith({ replicasets }: Topology, role: string): readonly string[] {
    const roles = this.#options.roles();
    const sets = Object.values(replicasets).filter((set) =>
      roles.enabled(set.roles).includes(role),
    );
    return [...new Set(sets.map((set) => set.vshard_group))];
  }

  #unknown({ role, name }: FunctionCall): never {
    const definition = this.#options.roles().definitions.get(role);
    if (definition === undefined)
      throw new ClusterError('ROLE_UNKNOWN', { message: `The application has no role "${role}".` });
    const suggestion = didYouMean(name, Object.keys(definition.functions ?? {}));
    throw new ClusterError('ROLE_FUNCTION_UNKNOWN', {
      message: `Role "${role}" has no mutation or query "${name}"${suggestion}`,
    });
  }
}

function send(keyed: KeyedCall): Promise<Uint8Array> {
  return promised((done) => keyed.send(done));
}

/** Returns the group of a mutation that has succeeded, if it may have written to a reference space. */
function groupsWritten({ args, group, needsNoCopies }: KeyedCall): readonly string[] {
  return isReferenceKey(args[0].key) && !needsNoCopies ? [group] : [];
}
