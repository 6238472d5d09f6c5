/** Runs asynchronous tasks one at a time, in the order in which they were submitted. */
export class Exclusive {
  #tail: Promise<unknown> = Promise.resolve();
  #unfinished = 0;

  /** Whether no task is running or queued. */
  get isIdle(): boolean {
    return this.#unfinished === 0;
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    this.#unfinished++;
    const done = this.#tail.then(work);
    const end = (): void => {
      this.#unfinished--;
    };
    this.#tail = done.then(end, end);
    return done;
  }
}
