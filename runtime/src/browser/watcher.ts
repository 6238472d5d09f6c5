/** One watch of the application, and what it has been told. It outlives the connections that serve it. */
import type { BrowserWatch, Stamp } from '../contract/browser-protocol.ts';
import { type ApiError, asApiError } from './api-error.ts';
import type { WatchOptions } from './browser-client.ts';
import { notify, throwUncaught } from './notify.ts';

/** It must not modify the result, which the connection keeps. */
export type OnResult = (result: unknown, stamp: Stamp | undefined) => void;

/** A watch that has lost its connection is stale unless the next one confirms its result within this time. */
const GRACE_MS = 2000;

export class Watcher {
  readonly asked: BrowserWatch;
  readonly #onResult: OnResult;
  readonly #options: WatchOptions;
  /** The JSON of the last result. A new connection repeats that result, which the application need not see again. */
  #last: string | undefined;
  #isStale = false;
  #grace: ReturnType<typeof setTimeout> | undefined;
  #hasEnded = false;

  constructor(asked: BrowserWatch, onResult: OnResult, options: WatchOptions) {
    this.asked = asked;
    this.#onResult = onResult;
    this.#options = options;
  }

  deliver(result: unknown, stamp: Stamp | undefined): void {
    this.#endGrace();
    const json = JSON.stringify([result, stamp]);
    if (this.#hasEnded || (json === this.#last && !this.#isStale)) return;
    this.#last = json;
    this.#isStale = false;
    notify(() => this.#onResult(result, stamp));
  }

  disconnected(): void {
    if (this.#last === undefined) return;
    const expire = (): void => this.markStale(asApiError('the watch is reconnecting.'));
    this.#grace ??= setTimeout(expire, GRACE_MS);
  }

  markStale(error: ApiError): void {
    if (this.#isStale || this.#hasEnded) return;
    this.#isStale = true;
    notify(() => this.#options.onStale?.(error));
  }

  end(error?: ApiError): void {
    this.#hasEnded = true;
    this.#endGrace();
    if (error !== undefined) notify(() => (this.#options.onError ?? throwUncaught)(error));
  }

  #endGrace(): void {
    clearTimeout(this.#grace);
    this.#grace = undefined;
  }
}
