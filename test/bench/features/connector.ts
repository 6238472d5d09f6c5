/** Calls functions as a Tarantool connector does, on Tonearm and on Tarantool alike. */
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { Value } from '../../../runtime/src/net/core/values/values.ts';
import type { IprotoClient } from '../../support/clients/iproto-client.ts';

/** Resolves with the function's first result. An error's `code` is its message, which is all that Tarantool sends. */
export type Connector = (name: string, ...args: unknown[]) => Promise<unknown>;

export function connectorOf(client: IprotoClient): Connector {
  // `request` would keep a reaction for each call until the connection ends, and a run makes millions.
  return (name, ...args) =>
    new Promise((resolve, reject) => {
      const body = [
        [key.FUNCTION_NAME, name],
        [key.TUPLE, args as Value],
      ] as const;
      client.send(requestType.CALL, body, (reply) => {
        if (reply.error === 0) resolve(reply.data()[0]);
        else reject(Object.assign(new Error(reply.message), { code: reply.message }));
      });
    });
}
