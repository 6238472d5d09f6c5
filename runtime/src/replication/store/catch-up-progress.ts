/** Reports how much of its backlog a follower has pulled. One that gains nothing on its leader soon stops advancing. */
import type { RunningWork, WorkProgress } from '../../storage/work-progress.ts';

export class CatchUpProgress {
  readonly #progress: WorkProgress | undefined;
  #work: RunningWork | undefined;
  #from: number | undefined;

  constructor(progress: WorkProgress | undefined) {
    this.#progress = progress;
  }

  /** Both arguments are sequence numbers: the follower's last row, and the last row that it needs. */
  pulled(own: number, needed: number): void {
    if (own >= needed) {
      this.#from = undefined;
      this.pause();
      return;
    }
    this.#from = Math.min(this.#from ?? own, own);
    this.#work ??= this.#progress?.begin('catch-up');
    this.#work?.advance(own - this.#from, needed - this.#from);
  }

  /** Withdraws the report while no rows arrive. */
  pause(): void {
    this.#work?.[Symbol.dispose]();
    this.#work = undefined;
  }
}
