/**
 * Streams an admin operation's printed output to the HTTP client while the operation runs. The stream is
 * newline-delimited JSON, and is used only if the client's `Accept` header asks for that format.
 */
import { PassThrough } from 'node:stream';
import type { FastifyReply } from 'fastify';
import type { Origin } from '../../../admin/operations/implementation.ts';
import { bounded } from '../../../admin/run-admin-function.ts';
import { asClusterError } from '../../../net/internal-calls.ts';
import type { FailureLog } from '../../../roles/failure-log.ts';
import { callerSignal } from '../caller-signal.ts';
import { publicErrorOf } from '../public-error.ts';

const LINES = 'application/x-ndjson';

/**
 * Runs an operation that may stream its output. Once `run` has called `openOutput`, the response is a series of JSON
 * lines, and the last one holds the operation's result or error.
 */
export async function withLiveOutput(
  reply: FastifyReply,
  failures: FailureLog,
  run: (live: Pick<Origin, 'signal' | 'openOutput'>) => Promise<unknown>,
): Promise<unknown> {
  const { request } = reply;
  const signal = callerSignal(reply);
  if (request.headers.accept?.includes(LINES) !== true) return run({ signal });

  const stream = new PassThrough();
  const output = { isOpen: false };
  const write = (line: object): void => {
    if (stream.writable) stream.write(`${JSON.stringify(line)}\n`);
  };
  const openOutput = (): ((line: string) => void) => {
    output.isOpen = true;
    void reply
      .type(LINES)
      .headers({ 'cache-control': 'no-store', 'x-accel-buffering': 'no' })
      .send(stream);
    return bounded(
      (line) => write({ print: line }),
      () => stream.writableLength,
    );
  };
  try {
    const returned = await run({ signal, openOutput });
    if (!output.isOpen) return returned;
    write({ result: (returned as { readonly result: unknown }).result });
  } catch (error) {
    if (!output.isOpen) throw error;
    const { code, message } = publicErrorOf(failures, request)(asClusterError(error), error);
    write({ error: { code, message } });
  }
  stream.end();
  return reply;
}
