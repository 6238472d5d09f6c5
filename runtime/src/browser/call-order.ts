/**
 * Decides when each mutation may be sent, and which earlier one it must follow. The storage enforces that order, so the
 * calls of a lane travel together.
 *
 * Only a router can tell a call's lane. A call that is alone is sent without knowing it, and calls that overlap are first
 * looked up together.
 */
import type { BrowserFailure, Turn } from '../contract/browser-protocol.ts';
import type { ClientIdentity } from './client-identity.ts';

export interface OpenCall {
  readonly number: number;
  readonly name: string;
  readonly input: unknown;
  /** Undefined until the application has returned the token. */
  login?: { readonly token: string | undefined };
  /** It is null if a router has rejected the call's name, input or login. Another router may still accept them. */
  lane?: number | null | undefined;
  lookupFailure?: BrowserFailure | undefined;
  /** The attempt that is on its way. */
  sent?: Sent | undefined;
  wasOverdue?: boolean;
  /** Set while the call waits. It is called whenever the call could be sent, with the call that it must follow. */
  offer?: ((after?: OpenCall) => void) | undefined;
}

export interface Sent {
  readonly atMs: number;
  readonly onOverdue: () => void;
  /** The function of the call that it follows, if that has the same token. */
  readonly follows: string | undefined;
}

export interface CallOrderOptions {
  readonly client: ClientIdentity;
  readonly isQuery: (name: string) => boolean;
  readonly lookUp: (calls: readonly OpenCall[]) => void;
}

/** The most calls of one lane that are on their way at a time. */
const WINDOW = 128;
const NARROW_WINDOW = 16;
/** An attempt that keeps later calls waiting may be lost after this time. That is reported once for each call. */
const LOST_MS = 3000;

export class CallOrder {
  readonly #options: CallOrderOptions;
  readonly #calls = new Set<OpenCall>();
  #window = WINDOW;
  #isReviewDue = false;

  constructor(options: CallOrderOptions) {
    this.#options = options;
  }

  open(name: string, input: unknown): OpenCall {
    const call = { number: ++this.#options.client.calls, name, input };
    this.#calls.add(call);
    return call;
  }

  close(call: OpenCall): void {
    this.#calls.delete(call);
    if (this.#calls.size === 0) this.#window = WINDOW;
    this.changed();
  }

  /** Resolves when the call may be sent, or with undefined if `signal` aborts first. */
  turn(call: OpenCall, onOverdue: () => void, signal: AbortSignal): Promise<Turn | undefined> {
    return this.#until(call, signal, (after) => {
      const follows = after?.login?.token === call.login?.token ? after?.name : undefined;
      call.sent = { atMs: performance.now(), onOverdue, follows };
      return { client: this.#options.client.id, number: call.number, after: after?.number ?? 0 };
    });
  }

  /** Waits before a retry. A call that has followed others stops waiting when those have ended. */
  async pause(call: OpenCall, failed: Turn, delayMs: number): Promise<void> {
    call.sent = undefined;
    if (failed.after > 0) this.#reportOverdue(call);
    const over = new AbortController();
    const timer = setTimeout(() => over.abort(), delayMs);
    await this.#until(call, over.signal, (after) => (failed.after > 0 && !after) || undefined);
    clearTimeout(timer);
  }

  /** An attempt that is slow and too old has waited for a connection. With as many on their way, its retry would too. */
  expired(sent: Sent | undefined): void {
    if (sent && performance.now() - sent.atMs > LOST_MS) this.#window = NARROW_WINDOW;
  }

  changed(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    queueMicrotask(() => {
      this.#isReviewDue = false;
      this.#review();
    });
  }

  #until<T>(
    call: OpenCall,
    signal: AbortSignal,
    accept: (after?: OpenCall) => T | undefined,
  ): Promise<T | undefined> {
    return new Promise((resolve) => {
      const end = (value?: T): void => {
        call.offer = undefined;
        signal.removeEventListener('abort', giveUp);
        resolve(value);
      };
      const giveUp = (): void => end();
      if (signal.aborted) return end();
      signal.addEventListener('abort', giveUp);
      call.offer = (after) => {
        const value = accept(after);
        if (value !== undefined) end(value);
      };
      this.changed();
    });
  }

  #reportOverdue(later: OpenCall): void {
    for (const call of this.#calls) {
      if (call === later) return;
      const { lane, sent, wasOverdue = false } = call;
      if (lane !== later.lane || !sent || wasOverdue) continue;
      call.wasOverdue = performance.now() - sent.atMs > LOST_MS;
      if (call.wasOverdue) sent.onOverdue();
    }
  }

  #review(): void {
    const ordered: OpenCall[] = [];
    for (const call of this.#calls) {
      if (this.#options.isQuery(call.name)) call.offer?.();
      else ordered.push(call);
    }
    offerTurns(ordered, this.#window);
    if (ordered.length > 1) this.#options.lookUp(ordered);
  }
}

/** A call may be sent when the earlier ones of its lane are on their way, and no earlier one has an unknown lane. */
function offerTurns(calls: readonly OpenCall[], width: number): void {
  const lanes = new Map<number, { last?: OpenCall; room: number }>();
  let previous: OpenCall | undefined;
  let areKnown = true;
  for (const call of calls) {
    const { lane } = call;
    if (typeof lane !== 'number') {
      // A rejected call is sent to get its error. It cannot overtake the previous call, whichever lane that is in.
      if (!previous || lane === null) call.offer?.(previous);
      areKnown = false;
    } else if (areKnown) {
      const { last, room } = lanes.get(lane) ?? { room: width };
      if (room > 0) call.offer?.(last);
      lanes.set(lane, { last: call, room: !call.sent ? 0 : room - 1 });
    }
    previous = call;
  }
}
