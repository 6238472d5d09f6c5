/** The operations of `sharded-queue` on a router. A task is a job named `tube:<name>` in a random bucket. */
import type { JobState } from '../../contract/admin/jobs.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Random } from '../../foundation/random.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import { type Job, type QueuePlace, readJobId } from '../core/job-row.ts';
import { type JobAction, STORAGE_ROLE } from '../core/messages.ts';
import type { JobPlacement } from '../job-catalog.ts';
import type { JobRouter, Storages } from '../job-router.ts';
import type { Waiter } from '../leader-search.ts';
import {
  DEAD_LETTER_SUFFIX,
  invalid,
  type PutOptions,
  QUEUE_STORAGE,
  type Tube,
} from './core/tube-config.ts';
import { NO_CALLS, type TubeCalls } from './core/tube-counters.ts';
import { jobNameOf, newTask, readTaskId, type Task, taskOf } from './core/tube-task.ts';
import {
  type OldTasks,
  type StoredTube,
  TUBE_HAS_TASKS,
  TUBE_STATISTICS,
  tubeMethods,
} from './peer-methods.ts';
import type { TubeSection } from './tube-section.ts';

export interface TubeRouterOptions extends Pick<Storages, 'clock' | 'router'> {
  readonly random: Random;
  readonly jobs: JobRouter;
  readonly placement: JobPlacement;
  readonly section: TubeSection;
}

export interface TubeStatistics {
  readonly tasks: Readonly<Record<string, number>>;
  readonly calls: TubeCalls;
}

const TIMEOUT_MS = 10_000;
const KICK_BATCH = 200;
const CLEAR_PAUSE_MS = 20;

export class TubeRouter {
  readonly section: TubeSection;
  readonly #options: TubeRouterOptions;

  constructor(options: TubeRouterOptions) {
    this.#options = options;
    this.section = options.section;
  }

  /** `data` is one MessagePack value, which is returned to workers byte for byte. */
  async put(tube: Tube, data: Uint8Array, options: PutOptions, user: string): Promise<Task> {
    const { jobs, random } = this.#options;
    const job = newTask(tube, data, options, random.uuid());
    const { bucketId, number } = readJobId(await jobs.put(job, { user, group: this.#group }));
    const state = job.delayMs > 0 ? 'delayed' : 'ready';
    return taskOf({ bucketId, number, state, input: data }, this.#bucketCount);
  }

  async take(tube: Tube, waitMs: number, waiter: Waiter): Promise<Task | undefined> {
    const { jobs } = this.#options;
    const { signal } = waiter;
    const check = (): void => {
      waiter.check();
      if (this.section.find(tube.name) !== undefined) return;
      throw new ClusterError('NOT_FOUND', { message: `The tube ${tube.name} was dropped.` });
    };
    const search = { group: this.#group, name: jobNameOf(tube), count: 1, waitMs, signal, check };
    const [job] = await jobs.take(search);
    return job && taskOf(job, this.#bucketCount);
  }

  /** Resolves with the task afterwards, or with undefined if the tube has no such task. */
  async act(tube: Tube, id: unknown, action: JobAction): Promise<Task | undefined> {
    const name = jobNameOf(tube);
    const ref = { ...readTaskId(id, this.#bucketCount), name, group: this.#group };
    // These calls name no attempt, so a repeat could release a task that another worker has taken in the meantime.
    const patience = { timeoutMs: TIMEOUT_MS, isOnce: action.kind !== 'peek' };
    const { outcome, job } = await this.#options.jobs.act(ref, action, patience);
    if (job === null) return undefined;
    const hasLeft = outcome === 'removed' || job.name !== name;
    return taskOf(hasLeft ? { ...job, state: 'done' } : job, this.#bucketCount);
  }

  /** Makes up to `count` buried tasks ready, and resolves with their number. */
  async kick(tube: Tube, count: number): Promise<number> {
    const { jobs } = this.#options;
    const retry = (job: Job) => jobs.act(job, { kind: 'retry' });
    let kicked = 0;
    let after: QueuePlace | null = null;
    while (kicked < count) {
      const first = Math.min(count - kicked, KICK_BATCH);
      const page = await jobs.list({ name: jobNameOf(tube), state: 'dead', first, after });
      const results = await Promise.all(page.jobs.map(retry));
      kicked += results.filter(({ outcome }) => outcome === 'changed').length;
      if (page.next === null) break;
      after = page.next;
    }
    return kicked;
  }

  async statistics(tube: Tube): Promise<TubeStatistics> {
    const parts = [...(await this.#stored(jobNameOf(tube))).values()];
    const sum = (read: (part: StoredTube) => number): number =>
      parts.reduce((total, part) => total + read(part), 0);
    const count = (state: JobState): number => sum(({ counts }) => counts?.[state] ?? 0);
    const calls = { ...NO_CALLS };
    for (const call of Object.keys(calls) as (keyof TubeCalls)[])
      calls[call] = sum((part) => part.calls[call]);
    const [ready, taken] = [count('ready'), count('running')];
    const [buried, delayed] = [count('dead'), count('delayed')];
    const total = ready + taken + buried + delayed;
    return { tasks: { ready, taken, buried, delayed, total, done: calls.done }, calls };
  }

  truncate(tube: Tube): Promise<void> {
    return this.#clear(jobNameOf(tube), false);
  }

  /** Deletes a tube with its tasks, and with its dead letter queue. */
  async drop(tube: Tube, user: string): Promise<void> {
    if (tube.source !== undefined) {
      const message = `${tube.name} is the dead letter queue of ${tube.source}, and is dropped with that tube.`;
      throw invalid('name', message);
    }
    const name = jobNameOf(tube);
    const hasDeadLetters = tube.options.release_limit_policy === 'DLQ';
    const names = hasDeadLetters ? [name, name + DEAD_LETTER_SUFFIX] : [name];
    // The config changes first, so that a rejected change deletes nothing and no more tasks arrive during the deletion.
    await this.section.remove(tube.name, user);
    try {
      for (const one of names) await this.#clear(one, true);
    } catch (cause) {
      const message = `The tube ${tube.name} is dropped, but some of its tasks may remain. Create it again and repeat the drop. ${(cause as Error).message}`;
      throw new ClusterError('PARTLY_DONE', { message, cause });
    }
  }

  /**
   * Deletes the tasks that exist at the start of the call. A storage cannot delete from a bucket that it is sending, so
   * this repeats until a read that sees every bucket finds none of them.
   */
  async #clear(name: string, isDropped: boolean): Promise<void> {
    const { clock, router } = this.#options;
    const stored = await this.#stored(name);
    const old: OldTasks = { name, upTo: Math.max(...[...stored.values()].map(({ now }) => now)) };
    let progressMs = clock.monotonicMs();
    for (;;) {
      const answers = await this.#read(TUBE_HAS_TASKS, old);
      const sets = [...answers].flatMap(([set, hasTasks]) => (hasTasks === true ? [set] : []));
      if (sets.length === 0) break;
      const counts = await Promise.all(sets.map((set) => router.ask(set, tubeMethods.clear, old)));
      if (counts.some((count) => count > 0)) progressMs = clock.monotonicMs();
      else if (clock.monotonicMs() - progressMs < TIMEOUT_MS) await clock.sleep(CLEAR_PAUSE_MS);
      else throw new ClusterError('BUCKET_MOVING');
    }
    const note = (set: string) => router.ask(set, tubeMethods.cleared, { name, isDropped });
    await Promise.all([...stored.keys()].map(note));
  }

  #stored(name: string): Promise<ReadonlyMap<string, StoredTube>> {
    return this.#read(TUBE_STATISTICS, name) as Promise<ReadonlyMap<string, StoredTube>>;
  }

  #read(fn: string, argument: unknown): Promise<ReadonlyMap<string, unknown>> {
    const call = { role: STORAGE_ROLE, fn, args: [argument], timeoutMs: TIMEOUT_MS };
    return this.#options.router.whole.read({ ...call, group: this.#group });
  }

  get #group(): string {
    return this.#options.placement.groupOf(QUEUE_STORAGE);
  }

  get #bucketCount(): number {
    return requireBuckets(this.#options.placement, this.#group);
  }
}
