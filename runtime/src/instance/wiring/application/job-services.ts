/** Wires jobs and change streams into an instance. */
import { JobAdmin } from '../../../admin/data/job-admin.ts';
import type { StorageWork } from '../../../built-in-roles/built-in-roles.ts';
import type { ConfigService } from '../../../config/config-service.ts';
import { vshardGroupsOf } from '../../../config/core/read-sections.ts';
import type { Sections } from '../../../contract/cluster-config.ts';
import { type RaisedIssue, raise } from '../../../contract/issues/issue-codes.ts';
import type { Clock } from '../../../foundation/clock.ts';
import type { FunctionRouter } from '../../../functions/router/function-router.ts';
import type { FunctionStorage } from '../../../functions/storage/function-storage.ts';
import { JOB_SPACE } from '../../../jobs/core/job-row.ts';
import { describeMissingRoles } from '../../../jobs/core/uneven-roles.ts';
import { nextCronTime } from '../../../jobs/cron.ts';
import { SWEEP_EVERY_MS } from '../../../jobs/for-each/cursor-sweep.ts';
import { Isolation } from '../../../jobs/isolation.ts';
import { JobCalls } from '../../../jobs/job-calls.ts';
import { JobCatalog } from '../../../jobs/job-catalog.ts';
import { JobRouter, type Storages } from '../../../jobs/job-router.ts';
import { checkSchedules } from '../../../jobs/job-schedules.ts';
import { type JobFigures, JobService } from '../../../jobs/job-service.ts';
import { JobWaiter } from '../../../jobs/job-waiter.ts';
import { JobWorkers } from '../../../jobs/job-workers.ts';
import { TubeRouter } from '../../../jobs/tubes/tube-router.ts';
import { TubeSection } from '../../../jobs/tubes/tube-section.ts';
import type { WorkHost } from '../../../jobs/work-host.ts';
import { type InternalHandlers, mergeHandlers } from '../../../net/peers.ts';
import type { RoleDefinition, RoleFunction } from '../../../roles/api/define-role.ts';
import type { RoleHost } from '../../../roles/role-host.ts';
import { BUCKET_SPACE } from '../../../storage/core/buckets/bucket-row.ts';
import { cursorName, logName } from '../../../storage/core/capture/stream-spaces.ts';
import { streamMethods } from '../../../streams/peer-methods.ts';
import { StreamRouter } from '../../../streams/stream-router.ts';
import { type StreamFigures, StreamService } from '../../../streams/stream-service.ts';
import type { InstanceContext } from '../context.ts';
import { joined, type ReplicaSetServices } from '../replica-set/replica-set-services.ts';
import type { CodeGuards } from './code-guards.ts';
import type { Routers } from './routers.ts';

interface Needs {
  readonly guards: CodeGuards;
  readonly routers: Routers;
  readonly roles: RoleHost;
  readonly config: ConfigService;
  readonly replicaSet: ReplicaSetServices | undefined;
  readonly functions: { readonly router: FunctionRouter; readonly storage: FunctionStorage };
}

const NO_SECTIONS: Sections = {};

export class JobServices implements StorageWork {
  readonly jobs: JobService;
  readonly streams: StreamService;
  readonly jobRouter: JobRouter;
  readonly streamRouter: StreamRouter;
  readonly workers: JobWorkers;
  readonly waiter: JobWaiter;
  readonly tubes: TubeRouter;
  readonly admin: JobAdmin;
  readonly #context: InstanceContext;
  readonly #instance: Needs;
  /** The signal of the role `vshard-storage`. It is aborted while that role has not been applied. */
  #signal = AbortSignal.abort();

  constructor(context: InstanceContext, instance: Needs) {
    this.#context = context;
    this.#instance = instance;
    const host = this.#buildHost();
    const { clock, random, logger, sections } = host;
    const router = instance.routers.buckets;
    const groupOf = (role: string): string => instance.functions.router.groupOf(role);
    const catalog = new JobCatalog(host, {
      groupOf,
      groupsOf: (role) => instance.functions.router.groupsOf(role),
      bucketCount: (of) => router.bucketCount(of),
    });
    const calls = new JobCalls({
      clock,
      callHere: (call) => instance.routers.callHere(call),
      call: (call) => router.call(call),
    });
    const functions = instance.functions.storage;
    this.jobs = new JobService({ host, catalog, calls, functions, nextCronTime });
    this.streams = new StreamService(
      host,
      () => this.#watchCommits(),
      (name, lease) => router.ask(host.replicaSetUuid(), streamMethods.giveBack, { name, lease }),
    );
    const storages = this.#storages(clock);
    this.waiter = new JobWaiter({ clock, logger, router });
    this.jobRouter = new JobRouter({
      ...{ ...storages, catalog, calls, random, waiter: this.waiter },
      functions: instance.functions.router,
    });
    this.workers = new JobWorkers(this.jobRouter, catalog, clock);
    this.tubes = new TubeRouter({
      ...{ clock, router, random, jobs: this.jobRouter, placement: catalog.placement },
      section: new TubeSection({
        clock,
        random,
        sections,
        patch: (patch, by) => instance.config.patch(patch, by),
      }),
    });
    const declared = { jobs: catalog, streams: this.streams.storage.catalog };
    this.streamRouter = new StreamRouter({
      ...storages,
      groupOf,
      nameOf: router.nameOf,
      catalog: declared.streams,
    });
    const routers = { jobs: this.jobRouter, streams: this.streamRouter };
    this.admin = new JobAdmin({ ...routers, declared, sections, nameOf: router.nameOf });
  }

  static check(roles: readonly RoleDefinition[]): void {
    checkSchedules(roles, nextCronTime);
  }

  readonly tasks: StorageWork['tasks'] = {
    'run jobs': { run: (_context, { signal }) => this.jobs.runner.run(signal) },
    'survey jobs': { run: (_context, { signal }) => this.jobs.survey.run(signal) },
    'sweep job cursors': {
      everyMs: () => (this.jobs.storage.hasCursors ? SWEEP_EVERY_MS : Number.POSITIVE_INFINITY),
      run: (_context, { signal }) => this.jobs.cursors.run(signal),
    },
    'deliver streams': { run: (_context, { signal }) => this.streams.consumers.run(signal) },
    'check streams': {
      everyMs: () => this.streams.storage.checkEveryMs,
      run: () => this.streams.storage.check(),
    },
  };

  async prepare(signal: AbortSignal): Promise<void> {
    this.#signal = signal;
    await this.jobs.storage.prepare();
    await this.streams.storage.prepare();
  }

  get hasJobs(): boolean {
    return this.jobs.storage.isUsed;
  }

  /** Runs first when the instance stops, while it can still report jobs and lead its replica set. */
  drain(): Promise<void> {
    return this.jobs.runner.drain();
  }

  /** Ends the background work of the routers. */
  close(): void {
    this.jobRouter.lostClaims.close();
    this.waiter.close();
  }

  stop(): Promise<void> {
    return this.jobs.runner.ended();
  }

  issues(): readonly RaisedIssue[] {
    return [...this.jobs.issues(), ...this.streams.issues(), ...this.#missingRoles()];
  }

  entryOf(role: RoleDefinition, name: string): RoleFunction | undefined {
    return this.jobs.entryOf(role, name) ?? this.streams.entryOf(role, name);
  }

  handlers(): InternalHandlers {
    return mergeHandlers(this.jobs.handlers(), this.streams.handlers());
  }

  async figures(): Promise<{ jobs: JobFigures; streams: readonly StreamFigures[] }> {
    return { jobs: await this.jobs.figures(), streams: await this.streams.figures() };
  }

  /** Must be called when the roles, the config or the leadership may have changed. */
  wake(): void {
    this.jobs.awaited.recheck();
    this.jobs.storage.changes.notify();
    this.streams.storage.changes.notify();
  }

  /** Whether no job or stream handler is running or due. */
  get isIdle(): boolean {
    return this.jobs.runner.isIdle && this.streams.consumers.isIdle;
  }

  /** Increases while a job with `forEach` makes progress here. */
  get visitedBatches(): number {
    return this.jobs.walks.batches;
  }

  /** When a job or a retry is next due, on the wall clock. */
  get nextAt(): number {
    return Math.min(this.jobs.runner.nextAt, this.streams.consumers.nextAt);
  }

  #buildHost(): WorkHost {
    const { started, random, logger, config, topology } = this.#context;
    const clock = started.applicationClock ?? this.#context.clock;
    const instance = this.#instance;
    const replicaSet = (): ReplicaSetServices => joined(instance.replicaSet);
    return {
      ...{ clock, random, logger },
      clockTrust: this.#context.clockTrust,
      capabilities: this.#context.capabilities,
      coreWaitMs: () => this.#context.platform.machine.coreWaitMs(),
      roles: () => instance.roles,
      handlerLimits: (timeoutMs) => instance.guards.budgets.handlerLimits(timeoutMs),
      isolation: new Isolation(clock),
      sections: () => config()?.sections ?? NO_SECTIONS,
      replicaSetUuid: () => replicaSet().replicaSetUuid,
      storage: () => replicaSet().storage,
      locks: () => replicaSet().buckets.locks,
      acknowledged: () => replicaSet().storage.term.acknowledged,
      terms: () => replicaSet().storage.copies.store.history.runs,
      lossyTerm: () => replicaSet().failover.lossyTerm(),
      group: () => topology().replicasets[replicaSet().replicaSetUuid]?.vshard_group ?? 'default',
      signal: () => this.#signal,
    };
  }

  #missingRoles(): readonly RaisedIssue[] {
    if (!this.hasJobs && this.streams.storage.catalog.all.size === 0) return [];
    const { replicaSetUuid, storage } = joined(this.#instance.replicaSet);
    const sets = this.#context.topology().replicasets;
    const own = sets[replicaSetUuid];
    if (own === undefined || !storage.isWritable || storage.buckets.cover.count === 0) return [];
    const host = this.#instance.roles;
    const inGroup = Object.values(sets)
      .filter((set) => set.vshard_group === own.vshard_group)
      .flatMap((set) => host.enabled(set.roles));
    const messages = describeMissingRoles(
      host.definitions.values(),
      host.enabled(own.roles),
      inGroup,
    );
    return messages.map((message) => raise('warning', 'job-role-missing', message));
  }

  #storages(clock: Clock): Storages {
    const { config, topology, storesBuckets } = this.#context;
    return {
      clock,
      router: this.#instance.routers.buckets,
      groups: () =>
        Object.entries(vshardGroupsOf(config())).flatMap(([name, group]) =>
          group.bootstrapped ? [name] : [],
        ),
      storagesOf: (group) =>
        Object.entries(topology().replicasets).flatMap(([uuid, set]) =>
          set.vshard_group === group && storesBuckets(set.roles) ? [uuid] : [],
        ),
    };
  }

  /** A commit wakes what waits for its spaces. Without jobs and streams, nothing listens. */
  async #watchCommits(): Promise<void> {
    const { storage } = joined(this.#instance.replicaSet);
    const { jobs, streams } = this;
    const ofStreams = streams.storage.stored.flatMap(({ name }) => [
      logName(name),
      cursorName(name),
    ]);
    if (!jobs.storage.isUsed && ofStreams.length === 0) {
      storage.watchCommits(undefined);
      return;
    }
    const definitions = await storage.read((reader) => reader.spaces(), { consistency: 'local' });
    const idsOf = (names: readonly string[]): ReadonlySet<number> =>
      new Set(definitions.filter(({ name }) => names.includes(name)).map(({ id }) => id));
    const bucketIds = idsOf([BUCKET_SPACE]);
    const jobIds = idsOf([BUCKET_SPACE, JOB_SPACE]);
    const streamIds = idsOf([BUCKET_SPACE, ...ofStreams]);
    storage.watchCommits((spaces) => {
      for (const id of spaces) {
        if (bucketIds.has(id)) jobs.awaited.recheck();
        if (jobIds.has(id)) jobs.storage.changes.notify();
        if (streamIds.has(id)) streams.storage.changes.notify();
      }
    });
  }
}
