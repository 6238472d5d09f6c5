/** Asks a router for the lanes of calls. While that fails, the calls are sent one at a time. */
import type { CallAnswer } from '../contract/browser-protocol.ts';
import type { OpenCall } from './call-order.ts';
import { backoffMs } from './transport.ts';

export interface LaneLookups {
  readonly ask: (
    input: unknown,
    token: string | undefined,
    signal: AbortSignal,
  ) => Promise<CallAnswer>;
  readonly onAnswer: () => void;
}

const CALLS_MAX = 100;
const FIRST_TIMEOUT_MS = 3000;
const RETRY_DELAY_MS_MAX = 1000;

/** Looks up the calls that still need it. Each request has calls with one token, because a lane can depend on the user. */
export function lookUpLanes(lookups: LaneLookups, calls: readonly OpenCall[]): void {
  const batches: OpenCall[][] = [];
  for (const call of calls) {
    if (call.login === undefined || call.isLookedUp === true) continue;
    call.isLookedUp = true;
    const batch = batches.at(-1);
    const fits =
      batch !== undefined &&
      batch.length < CALLS_MAX &&
      batch[0]?.login?.token === call.login.token;
    if (fits) batch.push(call);
    else batches.push([call]);
  }
  for (const batch of batches) void lookUp(lookups, batch, 0);
}

async function lookUp(
  lookups: LaneLookups,
  batch: readonly OpenCall[],
  failures: number,
): Promise<void> {
  const calls = batch.filter(({ hasEnded }) => hasEnded !== true);
  if (calls.length === 0) return;
  const answer = await lookups.ask(
    calls.map(({ name, input }) => ({ name, input })),
    calls[0]?.login?.token,
    AbortSignal.timeout(FIRST_TIMEOUT_MS * (1 + failures)),
  );
  if (!('verdict' in answer) || answer.code === 'ROLE_FUNCTION_UNKNOWN') {
    const lanes = 'result' in answer ? answer.result : undefined;
    calls.forEach((call, at) => {
      call.lookupFailure = undefined;
      if (Array.isArray(lanes)) call.lane = lanes[at] as number | null;
      else call.isUnordered = true;
    });
    lookups.onAnswer();
    return;
  }
  for (const call of calls) call.lookupFailure = answer;
  // A server may also reject a large body by closing the connection.
  const size = [0, 413].includes(answer.status) ? Math.ceil(calls.length / 2) : calls.length;
  const isTooLarge = answer.status === 413 && calls.length > 1;
  const delayMs = isTooLarge ? 0 : backoffMs(failures, RETRY_DELAY_MS_MAX);
  for (const part of [calls.slice(0, size), calls.slice(size)])
    setTimeout(() => void lookUp(lookups, part, failures + 1), delayMs);
}
