/**
 * Runs a browser's call of a function, and tells the browser what a failure means for its retries.
 *
 * A storage finds a receipt by the attempt's ID alone, and a browser chooses that ID. The router therefore replaces it
 * with a hash that covers the API, the user and the function. No choice of ID can then reach anybody else's receipt.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { BrowserCall, ListedQueries, Verdict } from '../../../contract/browser-protocol.ts';
import { parseBody } from '../../../contract/parsing/parse-body.ts';
import { WAIT_FOR } from '../../../contract/wait-for.ts';
import { isOwnError } from '../../../foundation/app-error.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { ClusterError, obstacleOf } from '../../../foundation/errors.ts';
import { BROWSER_TIMEOUT_MS_MAX, isFresh } from '../../../functions/core/attempt-times.ts';
import { readCallOptions } from '../../../functions/core/call-options.ts';
import { turnSchema } from '../../../functions/core/messages.ts';
import type { FunctionCall } from '../../../functions/router/function-call.ts';
import type { FunctionRouter } from '../../../functions/router/function-router.ts';
import { requireQuery } from '../../../live/core/watch-rules.ts';
import { maySucceedSoon } from '../../../net/core/execution-proof.ts';
import { asClusterError } from '../../../net/internal-calls.ts';
import type { BrowserApi } from '../../../roles/api/define-browser-api.ts';
import type { Admit, Admitted } from './admission.ts';
import { requireExactCall } from './exact-inputs.ts';

const callSchema = z.strictObject({
  input: z.unknown().optional(),
  options: z
    .strictObject({
      timeoutMs: z.number().positive().max(BROWSER_TIMEOUT_MS_MAX).optional(),
      idempotencyKey: z.string().optional(),
      waitFor: z.enum(WAIT_FOR).optional(),
    })
    .optional(),
  attempt: z
    .object({
      id: z.string().min(16).max(64),
      isRepeat: z.boolean(),
      sentAt: z.number(),
      isQuery: z.boolean().optional(),
      isPreload: z.boolean().optional(),
      needsQueries: z.boolean().optional(),
      turn: turnSchema.optional(),
      follows: z.string().optional(),
    })
    .optional(),
}) satisfies z.ZodType<BrowserCall>;

export interface CallServices {
  readonly api: BrowserApi;
  readonly functions: Pick<FunctionRouter, 'call' | 'locate'>;
  readonly clock: Clock;
}

export type CallOutcome =
  | { readonly result: Uint8Array; readonly lane?: number | undefined }
  | {
      readonly thrown: unknown;
      readonly verdict: Verdict;
      readonly clock?: number;
      readonly lane?: number | undefined;
    };

export async function runCall(
  { api, functions, clock }: CallServices,
  admit: Admit,
  name: string,
  body: unknown,
): Promise<CallOutcome & ListedQueries> {
  let call: FunctionCall;
  let isMutation: boolean;
  let queries: readonly string[] | undefined;
  try {
    const given = parseBody(callSchema, body);
    requireExactCall(api, name, body);
    const { id, isQuery, needsQueries } = given.attempt ?? {};
    const admitted = await admit(name, given.input, id);
    call = scopedCall(api, admitted, given);
    isMutation = admitted.definition.kind === 'mutation';
    if (needsQueries === true) queries = queriesOf(api);
    if (isMutation && isQuery === true) {
      const message = `${name} is a mutation, but was called as a query. Nothing was applied. Try again.`;
      return {
        thrown: new ClusterError('SCHEMA_STALE', { message }),
        verdict: 'again',
        queries: queriesOf(api),
      };
    }
    // An attempt that was delayed on its way could arrive after the receipt of another attempt has expired.
    const nowMs = clock.wallMs();
    if (isMutation && given.attempt !== undefined && !isFresh(given.attempt.sentAt, nowMs)) {
      const message =
        "attempt.sentAt is too far from the router's clock. Nothing was applied. Correct it by the field clock, and try again.";
      const thrown = new ClusterError('REQUEST_EXPIRED', { message });
      return { thrown, verdict: 'again', clock: nowMs };
    }
  } catch (thrown) {
    return { thrown, verdict: maySucceedSoon(asClusterError(thrown)) ? 'again' : 'refused' };
  }
  return { ...(await send(functions, call, isMutation)), queries };
}

async function send(
  functions: CallServices['functions'],
  call: FunctionCall,
  isMutation: boolean,
): Promise<CallOutcome> {
  try {
    const result = await functions.call(call);
    return { result, lane: call.attempt?.bucketId };
  } catch (thrown) {
    const verdict = verdictOf(asClusterError(thrown), isMutation);
    return { thrown, verdict, lane: call.attempt?.bucketId };
  }
}

export function queriesOf({ functions }: BrowserApi): readonly string[] {
  return [...functions].flatMap(([name, { definition }]) =>
    definition.kind === 'mutation' ? [] : name,
  );
}

function scopedCall(
  api: BrowserApi,
  { role, name, input, user, rule, definition, endUser }: Admitted,
  { options = {}, attempt }: z.output<typeof callSchema>,
): FunctionCall {
  readCallOptions(options, definition.kind);
  const needsLeader = attempt?.isPreload === true;
  if (needsLeader) requireQuery(name, definition.kind);
  const key = options.idempotencyKey;
  if (key !== undefined && endUser === undefined)
    throw new ClusterError('REQUEST_INVALID', {
      field: 'idempotencyKey',
      message: `idempotencyKey cannot be used with ${name}: it is public, so all callers would share their keys.`,
    });
  const idempotencyKey = key === undefined ? undefined : hashOf(api.name, key);
  return {
    role,
    name,
    input,
    user,
    rule,
    needsLeader,
    options: { ...options, idempotencyKey, group: api.group },
    attempt: attempt && {
      id: hashOf(api.name, user, name, attempt.id),
      isRepeat: attempt.isRepeat,
      turn: attempt.turn && {
        ...attempt.turn,
        followsOwnUser: hasSameUser(api, name, attempt.follows),
      },
    },
  };
}

/** Returns whether two functions run as the same user when they are called with the same token. */
function hasSameUser({ functions }: BrowserApi, name: string, other: string | undefined): boolean {
  const isPublic = (one: string): boolean => functions.get(one)?.rule === 'public';
  return other !== undefined && isPublic(name) === isPublic(other);
}

function hashOf(...parts: readonly string[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 32);
}

/**
 * Judges an error of the function router. A mutation that has not reached its storage counts as unknown, because
 * browsers and proxies resend requests by themselves, so an unmarked copy of this attempt may have run.
 */
function verdictOf(error: ClusterError, isMutation: boolean): Verdict {
  if (error.effect === 'applied') return 'final';
  if (isOwnError(error, 'OUTCOME_UNKNOWN') || maySucceedSoon(error))
    return isMutation ? 'unknown' : 'again';
  if (isOwnError(error, 'OUT_OF_ORDER')) return 'again';
  // A call that has met another obstacle has no receipt, so it says nothing about the other attempts.
  return obstacleOf(error) === undefined ? 'final' : 'refused';
}
