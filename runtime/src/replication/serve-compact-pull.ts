/** Serves pulls in the compact encoding, from the frame of the request to that of the response without a promise. */
import { MsgpackWriter } from '../net/core/msgpack/encode.ts';
import type { DirectMethod, InternalCalls } from '../net/internal-calls.ts';
import {
  COMPACT_PULL,
  isCompactAnswer,
  readCompactRequest,
  writeCompactAnswer,
} from './core/compact-pulls.ts';
import type { PullResponder, PullServer } from './serve-pull.ts';

const FIRST_OUTPUT = 4096;

export function serveCompactPulls(
  pulls: PullServer,
  calls: Pick<InternalCalls, 'encodeOutcome'>,
): DirectMethod {
  const out = new MsgpackWriter(FIRST_OUTPUT, true);
  return {
    name: COMPACT_PULL,
    call(bytes, at, mostBytes, respond) {
      const responder: PullResponder = {
        resolve(answer, keepsSchema) {
          if (isCompactAnswer(answer, keepsSchema)) writeCompactAnswer(out, answer);
          const isCompact = out.length > 0 && out.length <= mostBytes;
          if (isCompact) respond(out.bytes.subarray(0, out.length));
          out.clear();
          if (!isCompact) respond(calls.encodeOutcome(COMPACT_PULL, { value: answer }, mostBytes));
        },
        reject: (error) => respond(calls.encodeOutcome(COMPACT_PULL, { error }, mostBytes)),
      };
      try {
        pulls.serve(readCompactRequest(bytes, at), responder);
      } catch (error) {
        responder.reject(error);
      }
    },
  };
}
