/**
 * Asks a router for the lanes of calls. While that fails, the calls are sent one at a time.
 *
 * Lookups go in rounds that do not overlap. A request for each call would halve what a browser's six HTTP/1.1 connections carry.
 */
import type { CallAnswer } from '../contract/browser-protocol.ts';
import type { OpenCall } from './call-order.ts';
import { retryDelayMs } from './transport.ts';

type Ask = (input: unknown, token: string | undefined, signal: AbortSignal) => Promise<CallAnswer>;

const CALLS_MAX = 100;
/** Inputs of this total length fit the default limit on a body. */
const LENGTH_MAX = 30_000;
const FIRST_TIMEOUT_MS = 3000;
const RETRY_DELAY_MS_MAX = 1000;

export class LaneLookups {
  readonly #ask: Ask;
  readonly #onChange: () => void;
  #isBusy = false;
  #failures = 0;
  #size = CALLS_MAX;

  constructor(ask: Ask, onChange: () => void) {
    this.#ask = ask;
    this.#onChange = onChange;
  }

  /** Looks up the calls that still need it, unless a round is in progress. `onChange` follows each round. */
  async run(calls: readonly OpenCall[]): Promise<void> {
    const batches = this.#isBusy ? [] : batchesOf(calls, this.#size);
    if (batches.length === 0) return;
    this.#isBusy = true;
    const answered = await Promise.all(batches.map((batch) => this.#lookUp(batch)));
    if (answered.every(Boolean)) [this.#failures, this.#size] = [0, CALLS_MAX];
    else
      await new Promise((resolve) =>
        setTimeout(resolve, retryDelayMs(this.#failures++, RETRY_DELAY_MS_MAX)),
      );
    this.#isBusy = false;
    this.#onChange();
  }

  async #lookUp(calls: readonly OpenCall[]): Promise<boolean> {
    const timeout = AbortSignal.timeout(FIRST_TIMEOUT_MS * Math.min(1 + this.#failures, 3));
    const input = calls.map(({ name, input }) => ({ name, input }));
    const answer = await this.#ask(input, calls[0]?.login?.token, timeout);
    if ('verdict' in answer) {
      for (const call of calls) call.lookupFailure = answer;
      if (answer.status === 413) this.#size = Math.ceil(calls.length / 4);
      return false;
    }
    const lanes = answer.result as readonly (number | null)[];
    calls.forEach((call, at) => {
      call.lookupFailure = undefined;
      call.lane = lanes[at] ?? null;
    });
    this.#onChange();
    return true;
  }
}

/** Each batch has calls with one token, because a lane can depend on the user. */
function batchesOf(calls: readonly OpenCall[], size: number): OpenCall[][] {
  const batches: OpenCall[][] = [];
  let length = 0;
  for (const call of calls) {
    if (!call.login || call.lane !== undefined) continue;
    const batch = batches.at(-1) ?? [];
    const login = batch[0]?.login;
    const own = JSON.stringify(call.input).length;
    const hasRoom = batch.length < size && length + own <= LENGTH_MAX;
    const fits = hasRoom && login !== undefined && login.token === call.login.token;
    length = fits ? length + own : own;
    if (fits) batch.push(call);
    else batches.push([call]);
  }
  return batches;
}
