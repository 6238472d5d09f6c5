/**
 * Executes the pipelined requests of one connection in runs (`request-run.ts`).
 *
 * A session checks its limits after every request. A run is therefore cut so short that none of its requests but the
 * last can reach a limit, and the session pauses or flushes after the same request as it would without runs.
 *
 * Up to 64 consecutive selects, inserts or replaces that differ only in their key or tuple and their bucket form a run.
 * The grant and the lease are checked once, and each bucket separately. Replies, counters and WAL rows are the same as
 * without runs. Requests in a stream, requests for disk spaces and writes to spaces with a sequence form no runs.
 */
import type { PendingReplies } from '../../net/core/iproto/pending-replies.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import { lengthSize } from '../../net/core/iproto/request.ts';
import { RequestRun, RUN_MAX } from '../../net/core/iproto/request-run.ts';
import type { RequestShape } from '../../net/core/iproto/request-shape.ts';
import type { RunLimits } from '../../net/core/iproto/run-pattern.ts';
import { RunReplies } from '../../net/core/iproto/run-replies.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { ForwardedRequests } from './forwarded-requests.ts';
import type { IprotoContext, SessionHandle, SessionLimits } from './iproto-context.ts';
import type { SessionUser } from './iproto-users.ts';

/** A single request gains nothing from a run. */
const RUN_MIN = 2;
/** After a run that executed nothing, this many requests are executed one by one. */
const PAUSE_REQUESTS = 16;

/** All sessions share these, because a run is executed synchronously. */
const run = new RequestRun();
const runLimits: RunLimits = { requests: 0, frameBytes: 0 };

interface RunningSession extends SessionHandle {
  readonly user: SessionUser;
  limits(): SessionLimits;
}

interface SessionParts {
  /** The session's parser, which knows the shapes of recent requests. */
  readonly request: IprotoRequest;
  readonly forwarded: ForwardedRequests;
  readonly out: MsgpackWriter;
  readonly held: PendingReplies;
  /** The session flushes `out` once it is longer than this. */
  readonly flushAt: number;
  readonly mustStall: () => boolean;
}

export class SessionRuns {
  readonly #context: IprotoContext;
  readonly #session: RunningSession;
  readonly #parts: SessionParts;
  readonly #replies: RunReplies;
  /** A run that ends early makes the next ones shorter, so that little of their preparation is wasted. */
  #length = RUN_MAX;
  /** How many requests are still to be executed one by one. */
  #pause = 0;

  constructor(context: IprotoContext, session: RunningSession, parts: SessionParts) {
    this.#context = context;
    this.#session = session;
    this.#parts = parts;
    this.#replies = new RunReplies(parts.out, parts.held);
  }

  /**
   * Executes the run that starts with the complete frame whose length prefix is at `at`. Returns the position after the
   * last request that it executed, or `at` if there was none.
   */
  take(bytes: Uint8Array, at: number, end: number): number {
    const shape = this.#parts.request.likelyShape(bytes, at + lengthSize(bytes[at] as number));
    if (shape?.pattern === undefined) return at;
    if (this.#pause > 0) {
      this.#pause -= 1;
      return at;
    }
    const limits = this.#session.limits();
    const free = limits.requestsInFlight - this.#session.requestsInFlight;
    runLimits.requests = Math.min(this.#length, free);
    runLimits.frameBytes = limits.requestBytes;
    run.begin(bytes);
    shape.pattern.gather(run, at, end, runLimits);
    const { count } = run;
    if (count < RUN_MIN) return at;
    if (run.hasBuckets && this.#session.isLink) this.#endAtTakenBucket();
    const done = run.count > 0 && this.#mayRun(shape) ? this.#execute(limits) : 0;
    this.#adapt(count, done);
    return done === 0 ? at : (run.ends[done - 1] as number);
  }

  /** A router's request for a bucket that is not free may have to wait, which the session decides. */
  #endAtTakenBucket(): void {
    const { waitingRequests } = this.#context;
    if (waitingRequests === undefined) return;
    let free = 0;
    while (free < run.count && waitingRequests.isFree(run.bucketIds[free] as number)) free++;
    run.count = free;
  }

  #mayRun({ type, schemaVersion }: RequestShape): boolean {
    const { forwarded, mustStall } = this.#parts;
    const isOfNow = schemaVersion === 0 || schemaVersion === this.#context.storage.schemaVersion;
    return isOfNow && forwarded.leaderFor(type) === undefined && !mustStall();
  }

  #execute({ outputBytes }: SessionLimits): number {
    const { data, storage, counters, limits, waiting } = this.#context;
    const { out, held, flushAt } = this.#parts;
    const replies = this.#replies;
    replies.schemaVersion = storage.schemaVersion;
    replies.room = Math.min(flushAt - out.length, outputBytes - held.byteLength, limits.replyBytes);
    const wasWaiting = held.count > 0;
    const done = data.runAll(run, replies, this.#session.user);
    counters.requests += done;
    if (!wasWaiting && held.count > 0) waiting.add(this.#session);
    return done;
  }

  #adapt(count: number, done: number): void {
    if (done === count) {
      this.#length = Math.min(RUN_MAX, 2 * this.#length);
      return;
    }
    this.#length = Math.min(RUN_MAX, Math.max(RUN_MIN, 2 * done));
    // The request at which the run ended would end the next one too.
    this.#pause = done === 0 ? PAUSE_REQUESTS : 1;
  }
}
