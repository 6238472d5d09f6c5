/**
 * Sends the watches of one browser as server-sent events.
 *
 * The stream takes an update from a watch only when the socket can accept more, and a watch keeps only its latest
 * update. A browser that stops reading therefore holds a few results in memory, however many there are later.
 */
import { Readable } from 'node:stream';
import type { BrowserFailure, WatchEvent } from '../../../contract/browser-protocol.ts';
import { valueToJson } from '../../../crud/json/crud-json-values.ts';
import type { Clock } from '../../../foundation/clock.ts';
import type { Watch } from '../../../live/watch.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';

/** Opens one watch, or throws why it cannot be opened. */
export type OpenWatch = (onUpdate: () => void) => Watch;

export interface WatchStreamOptions {
  readonly clock: Clock;
  readonly watches: readonly OpenWatch[];
  readonly describe: (thrown: unknown) => BrowserFailure;
  readonly heartbeatMs: number;
  readonly lifetimeMs: number;
}

interface Slot {
  readonly at: number;
  readonly open: OpenWatch;
  watch?: Watch;
  /** Why the watch could not be opened, until that has been sent. */
  refusal?: WatchEvent | undefined;
}

/** A browser gets this long to read the end of the stream, and is then disconnected. */
const LAST_READ_MS = 500;

/** Equal watches share the bytes of a result, so they can share its JSON too. */
const jsonOfResults = new WeakMap<Uint8Array, string>();

export function resultJson(result: Uint8Array): string {
  const json = jsonOfResults.get(result) ?? JSON.stringify(valueToJson(decode(result)));
  jsonOfResults.set(result, json);
  return json;
}

export class WatchStream extends Readable {
  readonly #options: WatchStreamOptions;
  /** The watches that have not ended. */
  readonly #slots: Set<Slot>;
  /** The watches that have something to send, oldest first, so that a busy one cannot starve the others. */
  readonly #due = new Set<Slot>();
  readonly #finished = new AbortController();
  #isHeartbeatDue = true;
  #mayPush = false;

  constructor(options: WatchStreamOptions) {
    super({ highWaterMark: 1 });
    this.#options = options;
    this.#slots = new Set(options.watches.map((open, at) => ({ at, open })));
    this.#after(options.lifetimeMs, () => this.finish());
    this.#beat();
  }

  /** Ends the response. The browser then connects again, perhaps to another router. */
  finish(): void {
    if (this.#finished.signal.aborted) return;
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
    for (const slot of this.#slots) this.#drop(slot);
  }

  #after(delayMs: number, work: () => void): void {
    this.#options.clock.sleep(delayMs, this.#finished.signal).then(work, () => undefined);
  }

  #drop(slot: Slot): void {
    if (this.#slots.delete(slot)) slot.watch?.close();
  }

  /** Sends a heartbeat, and tries to open the watches that a limit has kept out so far. */
  #beat(): void {
    this.#after(this.#options.heartbeatMs, () => this.#beat());
    for (const slot of this.#slots) if (slot.watch === undefined) this.#open(slot);
    this.#isHeartbeatDue = true;
    this.#send();
  }

  #open(slot: Slot): void {
    try {
      slot.watch = slot.open(() => {
        this.#due.add(slot);
        this.#send();
      });
      slot.refusal = undefined;
    } catch (thrown) {
      const { at } = slot;
      const failure = this.#options.describe(thrown);
      const mayPass = failure.status === 429 || failure.status === 503;
      slot.refusal = mayPass ? { at, stale: failure } : { at, failed: failure };
      if (!mayPass) this.#drop(slot);
      this.#due.add(slot);
    }
  }

  #send(): void {
    if (!this.#mayPush || this.#finished.signal.aborted) return;
    const data = this.#next();
    if (data === undefined) return;
    this.#mayPush = false;
    this.push(`data: ${data}\n\n`);
  }

  #next(): string | undefined {
    if (this.#isHeartbeatDue) {
      this.#isHeartbeatDue = false;
      return JSON.stringify({ heartbeatMs: this.#options.heartbeatMs });
    }
    for (const slot of this.#due) {
      this.#due.delete(slot);
      const data = this.#take(slot);
      if (data !== undefined) return data;
    }
    if (this.#slots.size === 0) this.finish();
    return undefined;
  }

  #take(slot: Slot): string | undefined {
    const { at, watch, refusal } = slot;
    if (refusal !== undefined) return JSON.stringify(refusal);
    const update = watch?.take();
    if (update === undefined) return undefined;
    if (update.kind === 'result') return `{"at":${at},"result":${resultJson(update.result)}}`;
    if (update.kind === 'failed') this.#drop(slot);
    return JSON.stringify({ at, [update.kind]: this.#options.describe(update.error) });
  }
}
