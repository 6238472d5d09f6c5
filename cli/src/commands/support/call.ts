/** Implements `tonearm call`. */

import { timerMs } from '@tonearm/runtime/internal';
import { adminRequest } from '@tonearm/runtime/internal/contract';
import { CommandError } from '../../command-error.ts';
import { callAdmin, NoResponse, Refusal } from '../../connection/admin-client.ts';
import { findTarget, type TargetOptions } from '../../connection/admin-target.ts';
import type { Console } from '../../console.ts';
import { columns } from '../../terminal/columns.ts';
import { readText } from '../../terminal/read-text.ts';

export interface CallOptions extends TargetOptions {
  readonly output: 'table' | 'json';
  readonly group?: string;
  readonly idempotencyKey?: string;
  readonly waitFor?: 'mutationJobs' | 'copies' | 'none';
  /** In seconds. */
  readonly timeout?: number;
}

const USAGE = 2;
/** The response may take this much longer than the call's own timeout. */
const REPLY_MS = 60_000;

export async function listFunctions(options: CallOptions, console: Console): Promise<void> {
  const target = await findTarget(options, process.env);
  const list = await callAdmin(target, adminRequest('listApplicationFunctions'));
  const rows = list.functions.map(({ name, kind, input, description }) => [
    name,
    kind,
    input,
    description ?? '',
  ]);
  if (options.output === 'json') console.line(JSON.stringify(list, undefined, 2));
  else
    for (const line of columns(['FUNCTION', 'KIND', 'INPUT', 'DESCRIPTION'], rows))
      console.line(line);
}

export async function callFunction(
  name: string,
  given: string | undefined,
  options: CallOptions,
  console: Console,
): Promise<void> {
  // The name goes into the audit log, so an input that was given in its place must not be sent.
  const [, role, fn] = /^([^"{[]+)[/.]([^/.]+)$/.exec(name) ?? [];
  if (fn === undefined)
    throw new CommandError(
      'name the function as ROLE/FUNCTION; without arguments, this command lists them',
      USAGE,
    );
  const { group, idempotencyKey, waitFor, timeout } = options;
  const timeoutMs = timeout === undefined ? undefined : 1000 * timeout;
  const input = given === '-' ? await readText(given) : given;
  const target = await findTarget(options, process.env);
  const request = adminRequest('runFunction', `${role}.${fn}`, {
    input,
    group,
    idempotencyKey,
    waitFor,
    timeoutMs,
  });
  try {
    const { result } = await callAdmin(target, {
      ...request,
      signal: AbortSignal.timeout(timerMs((timeoutMs ?? 0) + REPLY_MS)),
    });
    console.line(JSON.stringify(result, undefined, 2));
  } catch (error) {
    throw explained(error, given !== undefined && given !== '-' && !isJson(given));
  }
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function explained(error: unknown, lacksQuotes: boolean): unknown {
  if (error instanceof Refusal) {
    const { message, body } = error;
    if (lacksQuotes && body.field === 'input')
      return new Refusal(`${message}\nIn a shell, put single quotes around it: '"ada"'`, body);
    if (body.details !== undefined)
      return new Refusal(`${message}\n${JSON.stringify(body.details, undefined, 2)}`, body);
  }
  if (!(error instanceof NoResponse) || error.wasRefused || error.isUntrusted) return error;
  return new CommandError(
    `${error.message}\nIf a mutation reached the instance, it may have been applied. Check before you repeat it, unless it had an --idempotency-key.`,
  );
}
