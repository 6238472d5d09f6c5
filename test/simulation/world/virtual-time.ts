/**
 * The scheduler of a simulated world. It fires one event, lets all promise callbacks run, and jumps to the next event.
 * The order depends only on the seed, as long as no code waits for a real socket, thread or process.
 */
import { inspect } from 'node:util';
import { crc32 } from 'node:zlib';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { EventQueue, type QueuedEvent } from './event-queue.ts';
import { type ProcessOptions, runningProcess, type Scheduler, VirtualProcess } from './process.ts';
import { replaceGlobals } from './virtual-globals.ts';

const START_WALL_MS = Date.UTC(2027, 0, 4, 9);
/** Every wait takes this long at least, so that a loop that only yields cannot stop the time. */
const TICK_MS = 1 / 128;
/** Code that reads the clock this often in one event is a busy wait, and each further read takes a tick. */
const BUSY_READS = 20_000;
/** Node runs all promise callbacks between two immediates, so one turn of its event loop can fire many events. */
const EVENTS_IN_A_TURN = 64;

const realImmediate = setImmediate;
/** Returns the real file operations in progress, such as those of a dynamic import. */
const realRequests = Reflect.get(process, '_getActiveRequests') as () => readonly object[];

export class VirtualTime implements Scheduler {
  readonly seed: number;
  /** The process of the test or the scenario itself. */
  readonly root: VirtualProcess;
  readonly lines: string[] = [];
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #failed = Promise.withResolvers<string>();
  readonly #queue = new EventQueue();
  readonly #streams = new Map<string, SeededRandom>();
  #restoreGlobals: (() => void) | undefined;
  #nowMs = 0;
  #order = 0;
  #reads = 0;
  #stepsLeft = 0;
  #realWork = 0;

  static start(seed: number): VirtualTime {
    return new VirtualTime(seed);
  }

  private constructor(seed: number) {
    this.seed = seed;
    this.root = this.spawn({ name: 'the test' });
    this.#restoreGlobals = replaceGlobals(() => this.current);
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The process whose code runs. */
  get current(): VirtualProcess {
    const running = runningProcess();
    return running?.scheduler === this ? running : this.root;
  }

  /** Resolves with the first violation. */
  get failed(): Promise<string> {
    return this.#failed.promise;
  }

  readonly readClock = (): number => {
    if (++this.#reads > BUSY_READS) this.#nowMs += TICK_MS;
    return this.#nowMs;
  };

  /** Returns the true time, whatever the machines' clocks say. */
  readonly wallMs = (): number => Math.trunc(START_WALL_MS + this.readClock());

  /** Returns the random stream of this name. Draws from one stream do not change the others, which helps shrinking. */
  random(name: string): SeededRandom {
    const stream = this.#streams.get(name) ?? new SeededRandom(crc32(`${this.seed} ${name}`));
    this.#streams.set(name, stream);
    return stream;
  }

  spawn({ name, wallMs = this.wallMs, onCrash }: ProcessOptions): VirtualProcess {
    const report = (error: unknown): void => this.violation(`${name} crashed: ${inspect(error)}`);
    const random = this.random(`process ${name}`);
    return new VirtualProcess(this, random, { name, wallMs, onCrash: onCrash ?? report });
  }

  /** Stops the time until real work has ended. */
  outside<T>(work: Promise<T>): Promise<T> {
    this.#realWork++;
    return work.finally(() => {
      this.#realWork--;
      this.#beginTurn();
    });
  }

  readonly trace = (line: string): void => {
    this.lines.push(`${(this.#nowMs / 1000).toFixed(3).padStart(9)} ${line}`);
  };

  readonly count = (name: string, times = 1): void => {
    this.counts[name] = (this.counts[name] ?? 0) + times;
  };

  readonly violation = (text: string): void => {
    this.trace(`VIOLATION ${text}`);
    this.violations.push(`${this.#nowMs.toFixed(0)} ms: ${text}`);
    this.#failed.resolve(text);
  };

  schedule(delayMs: number, fire: () => void): QueuedEvent {
    const dueMs = this.#nowMs + (delayMs > TICK_MS ? delayMs : TICK_MS);
    const event = { dueMs, order: this.#order++, index: -1, fire };
    this.#queue.add(event);
    this.#beginTurn();
    return event;
  }

  cancel(event: QueuedEvent): void {
    this.#queue.remove(event);
  }

  /** Ends the run. No further event fires, and the real globals are back. */
  stop(): void {
    this.#restoreGlobals?.();
    this.#restoreGlobals = undefined;
  }

  #beginTurn(): void {
    if (this.#stepsLeft > 0) return;
    for (; this.#stepsLeft < EVENTS_IN_A_TURN; this.#stepsLeft++) realImmediate(this.#step);
  }

  readonly #step = (): void => {
    this.#stepsLeft--;
    if (this.#restoreGlobals === undefined || this.#realWork > 0) return;
    if (realRequests().length > 0) return this.#beginTurn();
    const event = this.#queue.takeFirst();
    if (event === undefined) return;
    this.#beginTurn();
    this.#reads = 0;
    this.#nowMs = Math.max(this.#nowMs, event.dueMs);
    event.fire();
  };
}

/** Runs a story on virtual time. Rejects at the first violation, such as an uncaught error in a process. */
export async function inVirtualTime<T>(
  seed: number,
  story: (time: VirtualTime) => Promise<T>,
): Promise<T> {
  const time = VirtualTime.start(seed);
  try {
    const failure = time.failed.then((text) => Promise.reject(new Error(text)));
    return await Promise.race([time.root.run(() => story(time)), failure]);
  } finally {
    // Promise callbacks of the last event may still set timers, which must not be real ones.
    await time.outside(new Promise((resolve) => realImmediate(resolve)));
    time.stop();
  }
}
