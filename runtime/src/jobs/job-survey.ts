/**
 * Reads through the stored jobs in the background, to report those that the running code cannot run, to release those
 * that have waited for this code, and to correct the timers that a wrong clock has set.
 *
 * A round reads small pages with pauses between them. The next round follows only if something has changed, and after a
 * time that grows with the number of jobs, so a million timers cost little.
 */
import { readQueueName } from '../roles/core/job-names.ts';
import type { StoredJobs } from './core/compare-jobs.ts';
import type { Job } from './core/job-row.ts';
import { redated } from './core/misdated.ts';
import { type Obstacle, StrandedJobs } from './core/stranded-jobs.ts';
import { scheduled } from './core/transitions.ts';
import { isHeldForOtherCode, isWaitForTarget, withoutHold } from './core/waiting.ts';
import type { JobCatalog } from './job-catalog.ts';
import type { JobStorage } from './job-storage.ts';
import { JOB_PREFIX } from './tubes/core/tube-task.ts';
import type { WorkHost } from './work-host.ts';

const PAGE_PAUSE_MS = 10;
const CHECK_MS = 1000;
/** The time between two rounds. It is `SOON` if there are stranded jobs, or may be new ones. */
const SOON = { leastMs: 0, perJobMs: 0.05 };
const LATER = { leastMs: 30_000, perJobMs: 1 };

export class JobSurvey {
  /** The issues that the last round has found. */
  messages: readonly string[] = [];
  readonly #host: WorkHost;
  readonly #catalog: JobCatalog;
  readonly #storage: JobStorage;

  constructor(host: WorkHost, catalog: JobCatalog, storage: JobStorage) {
    this.#host = host;
    this.#catalog = catalog;
    this.#storage = storage;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { changes } = this.#storage;
    this.messages = [];
    while (!signal.aborted) {
      const seen = changes.version;
      if (this.#storage.isUsed && this.#host.roles().appliedAsLeader) await this.#round(signal);
      await changes.wait(seen, Number.POSITIVE_INFINITY, signal);
    }
  }

  /** Counts the jobs of this replica set, without the tasks of tubes. Other requests run between its pages. */
  async countStored(signal?: AbortSignal): Promise<StoredJobs[]> {
    const counts = new Map<string, StoredJobs>();
    for await (const page of this.#pages(0, this.#host.signal())) {
      signal?.throwIfAborted();
      for (const { name, target } of page.filter(isPending)) {
        const isMutation = target !== null;
        const key = `${name} ${isMutation}`;
        const before = counts.get(key) ?? { ...readQueueName(name), isMutation, count: 0 };
        counts.set(key, { ...before, count: before.count + 1 });
      }
    }
    return [...counts.values()];
  }

  /** Surveys the jobs, and then waits until another round is allowed. */
  async #round(signal: AbortSignal): Promise<void> {
    const { clock, storage } = this.#host;
    const code = this.#catalog.all;
    const signs = (): string =>
      `${this.#storage.waits} ${storage().buckets.version} ${this.#trustsTime}`;
    const before = signs();
    const stranded = new StrandedJobs();
    let count = 0;
    for await (const page of this.#pages(PAGE_PAUSE_MS, signal)) {
      if (code !== this.#catalog.all) return;
      count += page.length;
      const readable = page.filter((job) => isPending(job) && this.#inspect(job, stranded));
      await this.#change(readable, released);
      if (this.#trustsTime) await this.#change(page, redated);
    }
    this.messages = stranded.messages;
    const endMs = clock.monotonicMs();
    while (code === this.#catalog.all) {
      await clock.sleep(CHECK_MS, signal);
      const { leastMs, perJobMs } = this.messages.length > 0 || signs() !== before ? SOON : LATER;
      if (clock.monotonicMs() - endMs >= Math.max(leastMs, count * perJobMs)) return;
    }
  }

  /** Returns whether this code can read the job. */
  #inspect(job: Job, stranded: StrandedJobs): boolean {
    const name = this.#catalog.currentName(job.name);
    const reason = this.#catalog.objectionTo(job);
    if (reason !== undefined) stranded.add(name, job, this.#obstacleOf(job), reason);
    else if (job.state !== 'dead' && isWaitForTarget(job.error))
      stranded.add(name, job, 'target', '');
    return reason === undefined;
  }

  #obstacleOf(job: Job): Obstacle {
    const { name, target } = job;
    const kind = this.#catalog.find(name)?.definition.kind;
    if (kind !== undefined && this.#catalog.objectionToKind(job) !== undefined) return 'kind';
    if (kind !== undefined) return (kind === 'mutation') === (target !== null) ? 'input' : 'kind';
    return this.#catalog.find(readQueueName(name).name) === undefined ? 'name' : 'version';
  }

  /** In a tie between clocks, the stored times may be the right ones. */
  get #trustsTime(): boolean {
    const { clockTrust: trust } = this.#host;
    return (
      trust === undefined || (trust.timeFor('timers') !== undefined && trust.tie === undefined)
    );
  }

  /** Stores what `nextOf` makes of these jobs. It returns undefined for one that stays as it is. */
  async #change(
    jobs: readonly Job[],
    nextOf: (job: Job, now: number) => Job | undefined,
  ): Promise<void> {
    const { clock, storage, logger } = this.#host;
    const now = clock.wallMs();
    const refs = jobs.filter((job) => nextOf(job, now) !== undefined);
    if (refs.length === 0) return;
    const changed = this.#storage.write((table) => {
      for (const ref of refs) {
        const job = storage().buckets.takesWrites(ref.bucketId) ? table.get(ref) : undefined;
        const next = job && nextOf(job, table.now);
        if (job !== undefined && next !== undefined) table.change(job, next);
      }
    });
    // The next round tries again.
    await changed.catch((error: unknown) => logger.debug({ error }, 'jobs were not rescheduled'));
  }

  async *#pages(pauseMs: number, signal: AbortSignal): AsyncGenerator<readonly Job[], void> {
    const { clock, storage } = this.#host;
    for (let page = await this.#storage.page(undefined); page.length > 0;) {
      yield page.filter(({ bucketId }) => storage().buckets.isReadable(bucketId));
      await clock.sleep(pauseMs, signal);
      page = await this.#storage.page(page.at(-1));
    }
  }
}

function isPending({ name, state }: Job): boolean {
  return state !== 'done' && !name.startsWith(JOB_PREFIX);
}

function released(job: Job, now: number): Job | undefined {
  return isHeldForOtherCode(job) ? scheduled(withoutHold(job), now, now) : undefined;
}
