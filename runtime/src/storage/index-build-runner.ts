/**
 * Runs an instance's builds of indexes and totals in time slices, taking turns. It has no task or timer while there are none.
 *
 * A build outlives the request that began it for a while, so that a new leader continues where it was as a follower.
 */
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import type { Clock } from '../foundation/clock.ts';
import type { MemoryEngine } from './core/memory/memory-engine.ts';
import { isPendingTotal, type PendingBuild } from './core/spaces/pending-index.ts';
import type { RunningWork, WorkProgress } from './work-progress.ts';

export interface BuildRunnerOptions {
  readonly clock: Clock;
  readonly tasks: TaskRegistry;
  readonly progress?: WorkProgress | undefined;
  readonly limits: { readonly indexSliceMs: number };
  /** Returns the engine, or undefined while it is being replaced. */
  readonly current: () => MemoryEngine | undefined;
  /** Returns how far the other members are, if this instance waits for them. */
  readonly othersShare?: () => number;
  /** Builds on disk pause while this returns true. */
  readonly lacksDiskRoom?: () => boolean;
  readonly onBegin?: () => void;
}

interface Entry {
  readonly engine: MemoryEngine | undefined;
  readonly work: RunningWork | undefined;
  untilMs: number;
}

/** How many rows are indexed between two checks of the clock. On disk, each step is a transaction. */
const STEP_ROWS = { memory: 64, disk: 256 };
/** A build that nobody has asked for during this time is abandoned. */
const KEEP_MS = 120_000;
const LONGEST_PAUSE_MS = 100;

export class IndexBuildRunner {
  /** Increases whenever a build is added or removed. */
  version = 0;
  readonly #options: BuildRunnerOptions;
  readonly #entries = new Map<PendingBuild, Entry>();
  #isRunning = false;

  constructor(options: BuildRunnerOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  get builds(): readonly PendingBuild[] {
    return [...this.#entries.keys()];
  }

  /** Runs these builds of the current engine. Repeat the call for as long as they are needed. */
  keep(builds: readonly PendingBuild[]): void {
    const untilMs = this.#options.clock.monotonicMs() + KEEP_MS;
    for (const build of builds) (this.#entries.get(build) ?? this.#add(build)).untilMs = untilMs;
    if (this.#isRunning || this.isEmpty) return;
    this.#isRunning = true;
    this.#options.tasks.run('build indexes', (signal) => this.#run(signal));
  }

  /** Frees the indexes of these builds, except those that were created. */
  end(builds: readonly PendingBuild[]): void {
    for (const build of builds) {
      const entry = this.#entries.get(build);
      if (entry === undefined) continue;
      entry.work?.[Symbol.dispose]();
      entry.engine?.catalog.findId(build.space.id)?.giveUpBuild(build);
      this.#entries.delete(build);
      this.version++;
    }
  }

  #add(build: PendingBuild): Entry {
    const { progress, current, onBegin } = this.#options;
    const work = progress?.begin('index build', `${build.space.name}.${build.definition.name}`);
    const entry = { engine: current(), work, untilMs: 0 };
    this.#entries.set(build, entry);
    this.version++;
    onBegin?.();
    return entry;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, current } = this.#options;
    for (let pauseMs = 0; !this.isEmpty;) {
      await clock.sleep(Math.min(pauseMs, LONGEST_PAUSE_MS), signal);
      for (const [build, { engine, untilMs }] of this.#entries)
        if (build.isOver || engine !== current() || clock.monotonicMs() >= untilMs)
          this.end([build]);
      pauseMs = this.#slice() ?? LONGEST_PAUSE_MS;
      this.#report();
    }
    this.#isRunning = false;
  }

  /** Returns how long the slice took, or undefined if there was nothing to do. */
  #slice(): number | undefined {
    const { clock, limits, lacksDiskRoom } = this.#options;
    const build = this.builds
      .toSorted((a, b) => a.share - b.share)
      .find((each) => each.share < 1 && !(writesToDisk(each) && lacksDiskRoom?.() === true));
    if (build === undefined) return undefined;
    const beganMs = clock.monotonicMs();
    const rows = STEP_ROWS[build.space.engine ?? 'memory'];
    while (build.step(rows) && clock.monotonicMs() - beganMs < limits.indexSliceMs);
    return clock.monotonicMs() - beganMs;
  }

  #report(): void {
    const others = this.#options.othersShare?.() ?? 1;
    for (const [build, { work }] of this.#entries) {
      const share = Math.min(build.share, others);
      if (share < 1) work?.advance(share, 1);
      else work?.[Symbol.dispose]();
    }
  }
}

function writesToDisk(build: PendingBuild): boolean {
  return build.space.engine === 'disk' && !isPendingTotal(build);
}
