/**
 * Requests that are made again where nothing was done: the storage knew the space otherwise, the bucket was on its way,
 * or a leader gave way to another.
 *
 * What a router refuses by itself is held against the space as it is now: an index or a field may be new.
 */
import type { CrudOptions } from '../../core/crud/call-options.ts';
import type { CrudSpace } from '../../core/crud/crud-space.ts';
import type { Refused, Stale, StorageAnswer } from '../../core/crud/storage-messages.ts';
import { ClusterError } from '../../core/errors.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { SpaceCache } from './space-cache.ts';
import { DEFAULT_GROUP } from './storage-calls.ts';

export const TIMEOUT_MS_DEFAULT = 2000;

const RETRY_DELAY_MS = 10;
const RETRY_DELAY_MS_MAX = 200;

export interface SpaceOutcome<Result> {
  readonly space: CrudSpace;
  readonly result: Result;
}

export type SendRequest<Result> = (timeoutMs: number) => Promise<StorageAnswer<Result>>;

/** Makes a request from a space, and asks nobody yet. Throws where the space does not allow it. */
export type MakeRequest<Result> = (space: CrudSpace) => SendRequest<Result>;

export class SpaceRequests {
  readonly #spaces: SpaceCache;
  readonly #clock: Clock;

  constructor(spaces: SpaceCache, clock: Clock) {
    this.#spaces = spaces;
    this.#clock = clock;
  }

  /** Undefined where the storages have to be asked first. */
  knownSpace(name: string, options: CrudOptions): CrudSpace | undefined {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    return this.#spaces.openKnown(group, name, timeoutMs);
  }

  /** `make` is called anew for each attempt, with the space as it is known then. */
  run<Result>(
    name: string,
    options: CrudOptions,
    make: MakeRequest<Result>,
  ): Promise<SpaceOutcome<Result>> {
    const { group = DEFAULT_GROUP } = options;
    return this.repeat(options, async (timeoutMs) => {
      const spaces = this.#spaces;
      let space =
        spaces.openKnown(group, name, timeoutMs) ?? (await spaces.open(group, name, timeoutMs));
      let send: SendRequest<Result>;
      try {
        send = make(space);
      } catch {
        space = await spaces.latest(group, name, timeoutMs);
        send = make(space);
      }
      try {
        const answer = await send(timeoutMs);
        if (answer.kind === 'stale') spaces.learn(group, name, answer.space);
        return answer.kind === 'done'
          ? { kind: 'done', result: { space, result: answer.result } }
          : answer;
      } catch (error) {
        const isLongScan = error instanceof ClusterError && error.field === 'fullscan';
        const latest = isLongScan ? await spaces.latest(group, name, timeoutMs) : space;
        if (latest === space) throw error;
        return { kind: 'stale', space: latest };
      }
    });
  }

  async repeat<Result>(
    { timeoutMs = TIMEOUT_MS_DEFAULT }: CrudOptions,
    attempt: (timeoutMs: number) => Promise<StorageAnswer<Result>>,
  ): Promise<Result> {
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
    const leftMs = (): number => Math.max(1, Math.ceil(deadlineMs - this.#clock.monotonicMs()));
    let delayMs = 0;
    for (;;) {
      const answer = await attempt(leftMs());
      if (answer.kind === 'done') return answer.result;
      if (leftMs() <= delayMs + 1) throw notDone(answer, timeoutMs);
      // A schema that was told is used at once; if the next storage has another one, it is being changed.
      await this.#clock.sleep(delayMs);
      delayMs = Math.min(Math.max(RETRY_DELAY_MS, 2 * delayMs), RETRY_DELAY_MS_MAX);
    }
  }
}

function notDone(answer: Refused | Stale, timeoutMs: number): ClusterError {
  const within = `Nothing was done within ${timeoutMs} ms`;
  if (answer.kind === 'refused')
    return new ClusterError(answer.code, { message: `${within}: ${answer.message}` });
  const message = `${within}: the schema of the space is being changed. Try again.`;
  return new ClusterError('SCHEMA_STALE', { message });
}
