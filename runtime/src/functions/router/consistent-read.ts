/**
 * Collects the parts of a `queryAll`, so that together they have all or nothing of each mutation across keys.
 *
 *     router                           the leader of each replica set
 *     1 mark    ── request ──▶         returns its mark, or its part if it has no steps, which ends the call
 *       pause   ── steps.pause ──▶     only if steps are busy: pauses commits, and returns a new mark
 *     2 read    ── request ──▶         returns its part, once it has applied the decisions that any mark lists
 *     3 check   ── steps.resume ──▶    ends the pause, and returns the version of its mark again
 *
 * Each round begins when the former has ended everywhere, and the call starts again unless all versions are unchanged.
 * `docs/internals/sharding.md` argues why that is enough. The first round pauses nothing, so that is
 * where a call waits for an unavailable replica set.
 */
import { AppError } from '../../foundation/app-error.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import { isOverloaded, maySucceedSoon } from '../../net/core/execution-proof.ts';
import { bucketMethods } from '../../sharding/peer-methods.ts';
import { isWorthRepeating } from '../../sharding/router/core/call-timeout.ts';
import type { MapCall } from '../../sharding/router/map-calls.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { coversAll } from '../../storage/core/buckets/bucket-cover.ts';
import { type Part, partSchema, type QueryAllRequest } from '../core/messages.ts';
import {
  type Disturbance,
  disturbanceOf,
  type Mark,
  type MarkedRequest,
  type MarkVersion,
  markSchema,
  pauseMsFor,
} from '../steps/core/marks.ts';
import { stepMethods } from '../steps/peer-methods.ts';

export interface ConsistentReadOptions {
  readonly router: Pick<RouterService, 'whole' | 'ask' | 'bucketCount'>;
  readonly clock: Clock;
  readonly newId: () => string;
  /** Whether an instance runs a release whose storages have no marks. */
  readonly lacksMarks: () => boolean;
  /** The function's full name. */
  readonly fn: string;
  readonly route: Omit<MapCall, 'args'>;
  readonly request: QueryAllRequest;
  /** How long the function's last read took. Its calls share this. */
  readonly pace: { readMs: number };
}

/** Why an attempt has no result. */
type Setback = Disturbance | 'turn';

const RETRY = { firstMs: 2, maxMs: 50 };
/** A longer wait for a turn is made of several, so that a leader that has stopped responding is noticed. */
const TURN_WAIT_MS = 1000;
/** Other reads may keep a storage from replying for this long. */
const REPLY_MS = 2000;
/** A call that transfers have disturbed for this long asks them to wait. */
const MOVES_MS = 100;

const FAILURES: Readonly<Record<Setback, readonly [code: ErrorCode, why: string]>> = {
  leader: ['NO_LEADER', 'the leader of a replica set changed or did not respond'],
  move: ['BUCKET_MOVING', 'buckets kept moving'],
  commit: ['OVERLOADED', 'mutations across keys kept committing while it read'],
  turn: ['OVERLOADED', 'it had to wait for other reads and for mutations across keys'],
};

export class ConsistentRead {
  readonly #options: ConsistentReadOptions;
  readonly #startMs: number;
  /** The replica sets that have the buckets, in the same order on every router. */
  #sets: readonly string[] = [];
  #readMs: number;

  constructor(options: ConsistentReadOptions) {
    this.#options = options;
    this.#startMs = options.clock.monotonicMs();
    this.#readMs = options.pace.readMs;
  }

  async parts(): Promise<readonly Part[]> {
    const { clock, fn, route } = this.#options;
    let mustPause = false;
    for (let retries = 0; ; retries++) {
      const outcome = await this.#attempt(mustPause);
      if (typeof outcome !== 'string') return outcome;
      const delayMs = backoffMs(RETRY, retries);
      if (!isWorthRepeating(this.#leftMs() - delayMs, route.timeoutMs)) {
        const [code, why] = FAILURES[outcome];
        const message = `${fn} got no consistent result within ${route.timeoutMs} ms, because ${why}. Try again, or allow a longer timeout.`;
        throw new ClusterError(code, { message });
      }
      mustPause ||= outcome === 'commit';
      if (outcome === 'move' && clock.monotonicMs() - this.#startMs >= MOVES_MS) this.#delayMoves();
      await clock.sleep(delayMs);
    }
  }

  async #attempt(mustPause: boolean): Promise<readonly Part[] | Setback> {
    const { lacksMarks, newId } = this.#options;
    if (lacksMarks()) return partsOf(await this.#send({}));
    const replies = await this.#send({ wantsMark: true });
    this.#sets = [...replies.keys()].sort();
    const found = this.#sets.flatMap((set) => markIn(replies.get(set)) ?? []);
    if (found.length === 0) return partsOf(replies);
    const readId = newId();
    // During a rollout, a storage that has no steps yet has sent its part. It returns a mark when it is paused.
    const isQuiet = found.length === replies.size && !found.some(({ isBusy }) => isBusy);
    if (isQuiet && !mustPause) return this.#readAfter(found, readId, 0);
    const forMs = pauseMsFor(this.#readMs);
    const marks = await this.#pause(readId, forMs);
    if (typeof marks !== 'string') return this.#readAfter(marks, readId, forMs);
    void this.#resume(readId);
    return marks;
  }

  /** Only the first replica set makes reads wait for their turn, so two reads never wait for each other. */
  async #pause(readId: string, forMs: number): Promise<readonly Mark[] | Setback> {
    const { router, route } = this.#options;
    const isWatched = this.#options.request.isWatched === true;
    const pause = (set: string, turnWaitMs: number | null): Promise<Mark | null> => {
      const request = { replicaSetUuid: set, readId, forMs, turnWaitMs, isWatched };
      const timeoutMs = (turnWaitMs ?? 0) + REPLY_MS;
      return router.ask(set, stepMethods.pause, request, Math.min(timeoutMs, this.#leftMs()));
    };
    const [first = '', ...others] = this.#sets;
    let marks: readonly (Mark | null)[];
    try {
      const mark = await pause(first, Math.min(TURN_WAIT_MS, this.#leftMs() / 2));
      if (mark === null) return 'turn';
      marks = [mark, ...(await Promise.all(others.map((set) => pause(set, null))))];
    } catch {
      return 'leader';
    }
    const taken = marks.filter((mark) => mark !== null);
    const covers = taken.map(({ cover }) => cover);
    return coversAll(covers, router.bucketCount(route.group)) ? taken : 'move';
  }

  async #readAfter(
    marks: readonly Mark[],
    readId: string,
    pauseMs: number,
  ): Promise<readonly Part[] | Setback> {
    const { clock, pace } = this.#options;
    const before = marks.map(({ version }) => version);
    const sinceMs = clock.monotonicMs();
    const [read] = await Promise.allSettled([
      this.#send({ awaitedHolds: marks.flatMap(({ holds }) => holds) }),
    ]);
    const readMs = clock.monotonicMs() - sinceMs;
    const after = this.#resume(readId);
    if (read.status === 'rejected' && !mayBeOfRows(read.reason)) throw read.reason;
    const disturbance = disturbanceOf(before, await after);
    if (disturbance === undefined) pace.readMs = readMs;
    // A commit despite a pause shows that the pause was too short.
    if (disturbance === 'commit') pace.readMs = this.#readMs = Math.max(readMs, pauseMs);
    if (disturbance !== undefined) return disturbance;
    if (read.status === 'rejected') throw read.reason;
    return partsOf(read.value);
  }

  #resume(readId: string): Promise<(MarkVersion | undefined)[]> {
    const { router } = this.#options;
    const timeoutMs = Math.min(REPLY_MS + this.#readMs, this.#leftMs());
    const resume = (replicaSetUuid: string): Promise<MarkVersion | undefined> =>
      router
        .ask(replicaSetUuid, stepMethods.resume, { replicaSetUuid, readId }, timeoutMs)
        .catch(() => undefined);
    return Promise.all(this.#sets.map(resume));
  }

  /** New transfers then wait as they do for a map write that could not start, and keep their share of the time. */
  #delayMoves(): void {
    const request = { hold: '', wasInVain: true };
    for (const set of this.#sets)
      void this.#options.router.ask(set, bucketMethods.release, request).catch(() => undefined);
  }

  #send(fields: MarkedRequest): Promise<ReadonlyMap<string, unknown>> {
    const { router, route, request } = this.#options;
    const args = [{ ...request, ...fields }];
    return router.whole.read({ ...route, timeoutMs: this.#leftMs(), args });
  }

  #leftMs(): number {
    const { clock, route } = this.#options;
    return Math.max(1, Math.ceil(route.timeoutMs - (clock.monotonicMs() - this.#startMs)));
  }
}

/** `run` may have thrown because it saw half of a transaction, so its errors are checked like its results. */
function mayBeOfRows(error: unknown): boolean {
  if (!(error instanceof ClusterError) || isOverloaded(error)) return false;
  return error instanceof AppError || !maySucceedSoon(error);
}

function markIn(reply: unknown): Mark | undefined {
  const { mark } = reply as { readonly mark?: unknown };
  return mark === undefined ? undefined : markSchema.parse(mark);
}

function partsOf(replies: ReadonlyMap<string, unknown>): readonly Part[] {
  return Array.from(replies.values(), (reply) => partSchema.parse(reply));
}
