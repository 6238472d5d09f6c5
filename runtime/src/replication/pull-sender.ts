/**
 * Sends a follower's pulls to its leader, one at a time, and its reports beside them.
 *
 * A request is compact if that encoding can hold it and a peer connection is ready. The response to a pull is then handled
 * in the socket's read callback. Otherwise it is an ordinary peer call, which may go over HTTP.
 */
import { ClusterError } from '../foundation/errors.ts';
import type { PeerConnection } from '../net/connections/peer-connection.ts';
import type { Loss, PeerRequest } from '../net/connections/peer-request.ts';
import { decodeLent, isInternalAnswer, openAnswer } from '../net/core/internal-codec.ts';
import type { PeerReply } from '../net/core/iproto/peer-frames.ts';
import { INTERNAL_FUNCTION, key, requestType } from '../net/core/iproto/protocol.ts';
import { REPLY_DATA_AT, REPLY_HEADER_SIZE } from '../net/core/iproto/reply.ts';
import type { MsgpackWriter } from '../net/core/msgpack/encode.ts';
import { callPeer } from '../net/peer-method.ts';
import { PeerError, type Peers } from '../net/peers.ts';
import {
  COMPACT_PULL,
  isCompactRequest,
  readCompactAnswer,
  writeCompactRequest,
} from './core/compact-pulls.ts';
import { type PullAnswer, type PullRequest, pullAnswerSchema } from './core/messages.ts';
import { replicationMethods } from './peer-methods.ts';

export interface PullTransports {
  readonly peers: Peers;
  /** The fallback transport for responses that exceed the size limit of `peers`. */
  readonly http?: Peers;
}

export interface PullSenderOptions extends PullTransports {
  /** The leader's `http_uri`. */
  readonly address: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** If true, no pull counts as an acknowledgement. */
  readonly isObserver?: boolean;
}

export interface Pulled {
  readonly request: PullRequest;
  readonly answer: PullAnswer;
}

type Outcome = Pulled | { readonly error: unknown };

/** Returns true if it has handled the response and sent the next pull, and false if it has done nothing. */
type TakeNow = (request: PullRequest, answer: PullAnswer) => boolean;

export class PullSender implements PeerRequest, Disposable {
  readonly type = requestType.CALL;
  readonly #options: PullSenderOptions;
  #request: PullRequest;
  /** The connection of the last compact pull. */
  #connection: PeerConnection | undefined;
  #outcome = Promise.withResolvers<Outcome>();
  #takeNow: TakeNow | undefined;
  #isPending = false;

  /** Sends the first pull. */
  constructor(options: PullSenderOptions, first: PullRequest) {
    this.#options = options;
    this.#request = first;
    options.signal.addEventListener('abort', this.#giveUp, { once: true });
    this.send(first);
  }

  [Symbol.dispose](): void {
    this.#options.signal.removeEventListener('abort', this.#giveUp);
    this.#giveUp();
  }

  /** Whether a pull was sent whose outcome `next` has not returned yet. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Writes the request before it returns, because it acknowledges rows that the caller is about to apply. */
  readonly send = (next: PullRequest): void => {
    const { peers, address, timeoutMs, signal, isObserver } = this.#options;
    if (signal.aborted) return;
    const request = isObserver === true ? { ...next, isIncomplete: true } : next;
    const connection = isCompactRequest(request) ? peers.connectionTo?.(address) : undefined;
    if (request.isReport === true) return this.#report(request, connection);
    this.#request = request;
    this.#isPending = true;
    this.#connection = connection;
    if (connection === undefined) this.#call(peers);
    else connection.sendNow(this, timeoutMs);
  };

  /** The response says nothing new. A lost report counts as a failed pull, so that the next pull repeats its position. */
  #report(request: PullRequest, connection: PeerConnection | undefined): void {
    const { peers, address, timeoutMs, signal } = this.#options;
    if (connection === undefined) {
      const options = { timeoutMs, signal, isUrgent: true };
      callPeer(peers, address, replicationMethods.pull, request, options).catch((error: unknown) =>
        this.#outcome.resolve({ error }),
      );
      return;
    }
    const report: PeerRequest = {
      type: this.type,
      writeBody: (out) => writePull(out, request),
      answered: () => undefined,
      lost: (loss, why) => this.lost(loss, why),
    };
    connection.sendNow(report, timeoutMs);
  }

  /**
   * Resolves with the first outcome that `takeNow` does not take. A response that arrives while nobody waits here is
   * kept, so a follower that is still busy with earlier rows takes no more.
   */
  async next(takeNow?: TakeNow): Promise<Outcome> {
    this.#takeNow = takeNow;
    const outcome = await this.#outcome.promise;
    this.#outcome = Promise.withResolvers();
    this.#takeNow = undefined;
    this.#isPending = false;
    return outcome;
  }

  writeBody(out: MsgpackWriter): void {
    writePull(out, this.#request);
  }

  answered(reply: PeerReply): void {
    let answer: PullAnswer;
    try {
      answer = readAnswer(reply);
    } catch (error) {
      return this.#failed(error);
    }
    this.#received(answer);
  }

  lost(loss: Loss, why: string): void {
    const message = `${COMPACT_PULL} at ${this.#options.address}: ${why}`;
    this.#failed(new PeerError(loss === 'unknown' ? loss : 'not-sent', message));
  }

  #call(transport: Peers): void {
    const { address, timeoutMs, signal } = this.#options;
    const options = { timeoutMs, signal, isUrgent: true };
    callPeer(transport, address, replicationMethods.pull, this.#request, options).then(
      (answer) => this.#received(answer),
      (error: unknown) => this.#failed(error, transport),
    );
  }

  #received(answer: PullAnswer): void {
    const request = this.#request;
    try {
      const isTaken = !this.#options.signal.aborted && this.#takeNow?.(request, answer) === true;
      // Without a new pull, nothing else would ever end the wait in `next`.
      if (!isTaken || this.#request === request) this.#outcome.resolve({ request, answer });
    } catch (error) {
      this.#outcome.reject(error);
    }
  }

  /** A single large batch can exceed the limit of a peer connection. The pull is then repeated over HTTP. */
  #failed(error: unknown, transport?: Peers): void {
    const { http } = this.#options;
    const isRepeated =
      http !== undefined && transport !== http && hasCode(error, 'ANSWER_NOT_SENT');
    if (isRepeated) this.#call(http);
    else this.#outcome.resolve({ error });
  }

  readonly #giveUp = (): void => this.#connection?.giveUp(this, 'it was cancelled');
}

function writePull(out: MsgpackWriter, request: PullRequest): void {
  out.mapHeader(2);
  out.uint(key.FUNCTION_NAME);
  out.text(INTERNAL_FUNCTION);
  out.uint(key.TUPLE);
  out.arrayHeader(2);
  out.text(COMPACT_PULL);
  writeCompactRequest(out, request);
}

/** Throws the leader's error, if the reply has one. */
function readAnswer({ code, bytes, bodyAt, end }: PeerReply): PullAnswer {
  if (code !== 0) throw new PeerError('unknown', `the response to a pull has code ${code}`);
  const at = bodyAt + REPLY_DATA_AT - REPLY_HEADER_SIZE;
  const compact = readCompactAnswer(bytes, at, end);
  if (compact !== undefined) return compact;
  const general = decodeLent(bytes, at, end);
  if (!isInternalAnswer(general))
    throw new PeerError('unknown', 'the response to a pull is invalid');
  return pullAnswerSchema.parse(openAnswer(general));
}

function hasCode(error: unknown, code: ClusterError['code']): boolean {
  return error instanceof ClusterError && error.code === code;
}
