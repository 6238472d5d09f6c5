/**
 * Sends the watches of one browser as server-sent events.
 *
 * The stream takes an update from a watch only when the socket can accept more, and a watch keeps only its latest
 * update. A browser that stops reading therefore holds a few results in memory, however many there are later.
 */
import { Readable } from 'node:stream';
import type { BrowserFailure, StreamHeartbeat } from '../../../contract/browser-protocol.ts';
import { valueToJson } from '../../../crud/json/crud-json-values.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { changesEncoder } from '../../../live/encode-changes.ts';
import type { ResultUpdate } from '../../../live/watch.ts';
import { decodeShaped } from '../../../net/core/msgpack/decode-shaped.ts';

export type StreamedUpdate =
  ResultUpdate | { readonly kind: 'stale' | 'failed'; readonly error: unknown };

/** A `Watch` whose errors can be anything that the application has thrown. */
export interface StreamedWatch {
  take(): StreamedUpdate | undefined;
  close(): void;
}

export interface WatchStreamOptions {
  readonly clock: Clock;
  readonly describe: (thrown: unknown) => BrowserFailure;
  readonly heartbeat: StreamHeartbeat;
  readonly acceptsChanges?: boolean | undefined;
}

/** A browser gets this long to read the end of the stream, and is then disconnected. */
const LAST_READ_MS = 500;

/** Equal watches share the bytes of a result, so they can share its JSON too. */
const jsonOfResults = new WeakMap<Uint8Array, string>();

export function resultJson(result: Uint8Array): string {
  const json = jsonOfResults.get(result) ?? JSON.stringify(valueToJson(decodeShaped(result)));
  jsonOfResults.set(result, json);
  return json;
}

const changeJson = changesEncoder(({ tree }) =>
  JSON.stringify(tree, (_key, value: unknown) =>
    value instanceof Uint8Array ? valueToJson(decodeShaped(value)) : value,
  ),
);

export class WatchStream extends Readable {
  readonly #options: WatchStreamOptions;
  /** The watches that have not ended. */
  readonly #watches = new Map<number, StreamedWatch>();
  /** The watches that have something to send, oldest first, so that a busy one cannot starve the others. */
  readonly #due = new Set<number>();
  readonly #finished = new AbortController();
  #isHeartbeatDue = true;
  #mayPush = false;
  #endsAtMs = Infinity;

  constructor(options: WatchStreamOptions) {
    super({ highWaterMark: 1 });
    this.#options = options;
    this.#after(options.heartbeat.heartbeatMs, () => this.#beat());
  }

  get size(): number {
    return this.#watches.size;
  }

  get isFinished(): boolean {
    return this.#finished.signal.aborted;
  }

  start(at: number, open: (onUpdate: () => void) => StreamedWatch): void {
    const onUpdate = (): void => {
      this.#due.add(at);
      this.#send();
    };
    this.#watches.set(at, open(onUpdate));
    onUpdate();
  }

  stop(at: number): void {
    this.#watches.get(at)?.close();
    this.#watches.delete(at);
    this.#due.delete(at);
  }

  /** Makes the stream end at this wall time at the latest. */
  endBy(wallMs: number): void {
    if (wallMs >= this.#endsAtMs) return;
    this.#endsAtMs = wallMs;
    this.#after(Math.max(1, wallMs - this.#options.clock.wallMs()), () => this.finish());
  }

  /** Ends the response. The browser then connects again, perhaps to another router. */
  finish(): void {
    if (this.isFinished) return;
    this.#release();
    this.push(null);
    void this.#options.clock.sleep(LAST_READ_MS).then(() => this.destroy());
  }

  override _read(): void {
    this.#mayPush = true;
    this.#send();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#release();
    done(error);
  }

  #release(): void {
    this.#finished.abort();
    for (const at of this.#watches.keys()) this.stop(at);
  }

  #after(delayMs: number, work: () => void): void {
    this.#options.clock.sleep(delayMs, this.#finished.signal).then(work, () => undefined);
  }

  #beat(): void {
    this.#after(this.#options.heartbeat.heartbeatMs, () => this.#beat());
    this.#isHeartbeatDue = true;
    if (this.size === 0) this.finish();
    else this.#send();
  }

  #send(): void {
    if (!this.#mayPush || this.isFinished) return;
    const data = this.#next();
    if (data === undefined) return;
    this.#mayPush = false;
    this.push(`data: ${data}\n\n`);
  }

  #next(): string | undefined {
    if (this.#isHeartbeatDue) {
      this.#isHeartbeatDue = false;
      return JSON.stringify(this.#options.heartbeat);
    }
    for (const at of this.#due) {
      this.#due.delete(at);
      const data = this.#take(at);
      if (data !== undefined) return data;
    }
    // A stream that has an ID stays until its next heartbeat, because a change may be on its way.
    if (this.size === 0 && this.#options.heartbeat.stream === undefined) this.finish();
    return undefined;
  }

  #take(at: number): string | undefined {
    const update = this.#watches.get(at)?.take();
    if (update === undefined) return undefined;
    if (update.kind === 'result') return this.#resultEvent(at, update);
    if (update.kind === 'failed') this.stop(at);
    return JSON.stringify({ at, [update.kind]: this.#options.describe(update.error) });
  }

  #resultEvent(at: number, update: ResultUpdate): string {
    const { result, previous, stamp } = update;
    if (result === previous && stamp !== undefined) return JSON.stringify({ at, stamp });
    const change = this.#options.acceptsChanges === true ? changeJson(update) : undefined;
    const content = change === undefined ? `"result":${resultJson(result)}` : `"change":${change}`;
    const stamped = stamp === undefined ? '' : `,"stamp":${JSON.stringify(stamp)}`;
    return `{"at":${at},${content}${stamped}}`;
  }
}
