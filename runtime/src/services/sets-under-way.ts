/** What a coordinator does for replica sets beside its rounds, so that none waits for the silent instances of another. */
import type { TaskRegistry } from '../foundation/task-registry.ts';

export class SetsUnderWay {
  readonly #tasks: TaskRegistry;
  readonly #onDue: () => void;
  readonly #running = new Set<string>();
  readonly #passedOver = new Set<string>();

  constructor({ tasks, onDue }: { readonly tasks: TaskRegistry; readonly onDue: () => void }) {
    this.#tasks = tasks;
    this.#onDue = onDue;
  }

  /**
   * Those that a round has to leave alone; another round is due when any of them is free. To be asked before the round
   * reads: what it reads of them may be overtaken by the time it decides.
   */
  passOver(): ReadonlySet<string> {
    for (const uuid of this.#running) this.#passedOver.add(uuid);
    return new Set(this.#running);
  }

  start(uuid: string, work: (signal: AbortSignal) => Promise<void>): void {
    this.#running.add(uuid);
    this.#tasks.run('appoint a leader', async (signal) => {
      await work(signal);
      this.#running.delete(uuid);
      if (this.#passedOver.delete(uuid)) this.#onDue();
    });
  }
}
