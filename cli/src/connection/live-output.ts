import { createInterface } from 'node:readline';
import {
  type AdminRequest,
  adminCallLineSchema,
  type Json,
} from '@tonearm/runtime/internal/contract';
import { CommandError } from '../command-error.ts';
import { refusal, requireRelease, send } from './admin-client.ts';
import type { AdminTarget } from './admin-credentials.ts';

const USAGE = 2;

/** Calls an operation that prints lines while it runs, without a timeout. `name` stands for it in an error. */
export async function callWithOutput(
  target: AdminTarget,
  { method, path, body, headers, since }: AdminRequest<unknown>,
  name: string,
  onPrint: (line: string) => void,
): Promise<Json> {
  await requireRelease(target, since);
  const response = await send(target, path, {
    method,
    headers: {
      ...headers,
      authorization: target.authorization,
      'content-type': 'application/json',
      accept: 'application/x-ndjson',
    },
    body: JSON.stringify(body),
  });
  if (!response.ok) {
    const { message } = refusal(
      target.url + path,
      response.status,
      await response.json().catch(() => undefined),
    );
    throw new CommandError(message, response.status === 400 ? USAGE : 1);
  }
  for await (const text of createInterface(response.body)) {
    if (text === '') continue;
    const line = adminCallLineSchema.parse(JSON.parse(text));
    if ('result' in line) return line.result;
    if ('error' in line) throw new CommandError(`${line.error.message} (${line.error.code})`);
    onPrint(line.print);
  }
  throw new CommandError(`the connection closed before ${name} returned`);
}
