/** A console session on an instance. It takes lines, and runs them once they form a whole statement. */
import { randomUUID } from 'node:crypto';
import {
  type ConsoleResult,
  consoleCompletionsSchema,
  consoleResultSchema,
} from '@tonearm/runtime/contract';
import { z } from 'zod';
import { callAdmin, withQuery } from '../commands/admin-client.ts';
import type { AdminTarget } from '../commands/admin-credentials.ts';

export class RemoteSession {
  readonly #target: AdminTarget;
  readonly #colors: boolean;
  readonly #session = randomUUID();
  #unfinished = '';
  #running = new AbortController();

  constructor(target: AdminTarget, colors: boolean) {
    this.#target = target;
    this.#colors = colors;
  }

  get isUnfinished(): boolean {
    return this.#unfinished !== '';
  }

  async feed(line: string): Promise<ConsoleResult> {
    const code = this.#unfinished + line;
    this.#unfinished = '';
    if (code.trim() === '') return { kind: 'value', output: [], text: '' };
    const { signal } = this.#running;
    const body = { session: this.#session, code, colors: this.#colors };
    const call = {
      method: 'POST',
      path: '/admin/console/eval',
      answer: consoleResultSchema,
    } as const;
    try {
      const result = await callAdmin(this.#target, { ...call, body, signal });
      if (result.kind === 'incomplete') this.#unfinished = `${code}\n`;
      return result;
    } catch (error) {
      if (!signal.aborted) throw error;
      return {
        kind: 'error',
        output: [],
        text: 'Stopped waiting. The statement may still be running.',
      };
    }
  }

  /** Drops an unfinished statement, and stops waiting for a running one. */
  interrupt(): void {
    this.#unfinished = '';
    this.#running.abort();
    this.#running = new AbortController();
  }

  /** The names that `path`, such as `crud.ins`, can become. */
  async complete(path: string): Promise<readonly string[]> {
    const route = withQuery('/admin/console/completions', { session: this.#session, path });
    const call = { method: 'GET', path: route, answer: consoleCompletionsSchema } as const;
    return (await callAdmin(this.#target, call)).completions;
  }

  async close(): Promise<void> {
    const path = `/admin/console/sessions/${this.#session}`;
    // The instance may be gone, and its sessions with it.
    await callAdmin(this.#target, { method: 'DELETE', path, answer: z.unknown() }).catch(
      () => undefined,
    );
  }
}
