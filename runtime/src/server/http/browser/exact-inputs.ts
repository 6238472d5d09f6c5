/** Rejects the inputs of a browser API in which a number would be rounded. */
import { hasRounded, rejectRoundedIn, STORED } from '../../../contract/parsing/rounded-numbers.ts';
import type { BrowserApi } from '../../../roles/api/define-browser-api.ts';

/** `call` is the body of a call, or one of the watches of a request. */
export function requireExactCall(api: BrowserApi, name: string, call: unknown): void {
  if (!hasRounded(call)) return;
  const schema = api.functions.get(name)?.definition.input;
  rejectRoundedIn(schema, call, 'input', STORED);
}

/** `body` opens or changes a stream. */
export function requireExactWatches(api: BrowserApi, body: unknown): void {
  if (!hasRounded(body)) return;
  for (const watch of [body['watches'], body['start']].flat())
    if (hasRounded(watch)) requireExactCall(api, String(watch['name']), watch);
}
