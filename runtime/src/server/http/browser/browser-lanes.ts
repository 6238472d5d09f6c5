/** Tells a browser which of its calls share a lane, and must therefore keep their order. A lane is a bucket. */
import { z } from 'zod';
import type { ListedQueries } from '../../../contract/browser-protocol.ts';
import { parseBody } from '../../../contract/parsing/parse-body.ts';
import { maySucceedSoon } from '../../../net/core/execution-proof.ts';
import { encode } from '../../../net/core/msgpack/encode.ts';
import { asClusterError } from '../../../net/internal-calls.ts';
import type { BrowserApi } from '../../../roles/api/define-browser-api.ts';
import type { Admit } from './admission.ts';
import { type CallOutcome, type CallServices, queriesOf } from './browser-calls.ts';

const lookupSchema = z.object({
  input: z.array(z.object({ name: z.string(), input: z.unknown().optional() })).max(100),
});

/** Returns the API by which lookups are admitted. They read no rows, so `allow` is asked only about the call itself. */
export function withoutAllow(api: BrowserApi): BrowserApi {
  const functions = new Map(api.functions);
  for (const [name, exposed] of functions)
    if (exposed.rule !== 'public')
      functions.set(name, { ...exposed, rule: { ...exposed.rule, allow: () => true } });
  return { ...api, functions };
}

/** As with calls, only a caller that has been admitted learns the names of the queries. */
export async function runLookup(
  { api, functions }: CallServices,
  admit: Admit,
  body: unknown,
): Promise<CallOutcome & ListedQueries> {
  let queries: readonly string[] | undefined;
  const laneOf = async (name: string, given: unknown): Promise<number | null> => {
    const { role, input, user, definition } = await admit(name, given);
    queries ??= queriesOf(api);
    if (definition.kind !== 'mutation') return null;
    return functions.locate({ role, name, input, user, options: { group: api.group } }).bucketId;
  };
  try {
    const lanes = await Promise.all(
      parseBody(lookupSchema, body).input.map(({ name, input }) =>
        laneOf(name, input).catch(noLane),
      ),
    );
    return { result: encode(lanes), queries };
  } catch (thrown) {
    return { thrown, verdict: 'again' };
  }
}

function noLane(thrown: unknown): null {
  if (maySucceedSoon(asClusterError(thrown))) throw thrown;
  return null;
}
