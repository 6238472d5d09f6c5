/** Records how far an instance's long work has come, for its status. It has no timers. */
import type { LongWork } from '../contract/recovery/long-work.ts';

type WorkKind = 'recovery' | 'join' | 'catch-up' | 'index build' | 'format check' | 'restore';

export interface RunningWork extends Disposable {
  /** Reports `done` of `total`, in any unit. The percentage never falls, even if the total grows. */
  advance(done: number, total: number): void;
}

export class WorkProgress {
  readonly #running = new Set<{ readonly name: Omit<LongWork, 'percent'>; share: number }>();

  /** Lists the work until the result is disposed of. */
  begin(kind: WorkKind, subject?: string): RunningWork {
    const work = { name: { kind, ...(subject !== undefined && { subject }) }, share: 0 };
    this.#running.add(work);
    return {
      advance(done, total) {
        if (total > 0 && done / total > work.share) work.share = Math.min(1, done / total);
      },
      [Symbol.dispose]: () => void this.#running.delete(work),
    };
  }

  /** The running work, oldest first. */
  view(): LongWork[] {
    return [...this.#running].map(({ name, share }) => ({
      ...name,
      percent: Math.floor(share * 100),
    }));
  }
}
