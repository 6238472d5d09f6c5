/** Sets up an IPROTO server with in-memory connections and one space, and builds requests for it. */

import type { FailedLogins } from '../../auth/failed-logins.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { IprotoLimits } from '../../server/iproto/iproto-context.ts';
import { IprotoServer } from '../../server/iproto/iproto-server.ts';
import { usersOf } from '../../server/iproto/iproto-users.ts';
import { type CallFunction, type ProcedureOf, servedBy } from '../../server/iproto/procedures.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { failureLog } from '../failure-log.ts';
import { ReferenceIprotoStorage } from '../reference-engine/reference-iproto-storage.ts';
import { type MemoryConnection, MemoryListener } from '../simulated/memory-listener.ts';
import { type Fields, type ReceivedReply, requestFrame } from './iproto-frames.ts';

interface World {
  readonly server: IprotoServer;
  readonly storage: ReferenceIprotoStorage;
  readonly listener: MemoryListener;
  readonly clock: SimulatedClock;
  readonly connection: MemoryConnection;
}

interface WorldOptions {
  readonly call?: CallFunction;
  /** Takes the place of `call`. */
  readonly procedureOf?: ProcedureOf;
  readonly limits?: Partial<IprotoLimits>;
  readonly guestMay?: boolean;
  readonly failures?: FailedLogins;
}

export const SPACE = 512;

export async function world(options: WorldOptions = {}): Promise<World> {
  const storage = new ReferenceIprotoStorage();
  storage.change((transaction) => {
    transaction.createSpace('numbers', {
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'text', type: 'string', isNullable: true },
      ],
    });
    transaction.createIndex('numbers', { name: 'primary', parts: ['id'] });
  });
  const listener = new MemoryListener();
  const clock = new SimulatedClock();
  const guestAccess = options.guestMay === false ? 'none' : 'write';
  const server = new IprotoServer({
    failures: failureLog(),
    storage,
    listener,
    clock,
    logger: silentLogger,
    procedureOf: options.procedureOf ?? servedBy(options.call ?? (async () => undefined)),
    users: usersOf({ clusterCookie: 'secret', guestAccess, failures: options.failures }),
    instance: { uuid: 'the-instance', replicaSetUuid: 'the-set', id: 1 },
    ...(options.limits === undefined ? {} : { limits: options.limits }),
  });
  await server.listen();
  return { server, storage, listener, clock, connection: listener.connect() };
}

const writing =
  (type: number) =>
  (sync: number, tuple: Value, more: Fields = []): Uint8Array =>
    requestFrame(
      type,
      sync,
      [
        [key.SPACE_ID, SPACE],
        [key.TUPLE, tuple],
      ],
      more,
    );

export const insert = writing(requestType.INSERT);
export const replace = writing(requestType.REPLACE);

export const select = (sync: number, id: Value, more: Fields = []): Uint8Array =>
  requestFrame(
    requestType.SELECT,
    sync,
    [
      [key.SPACE_ID, SPACE],
      [key.LIMIT, 10],
      [key.KEY, id],
    ],
    more,
  );

export const ping = (sync: number): Uint8Array => requestFrame(requestType.PING, sync, []);
export const inStream = (id: number): Fields => [[key.STREAM_ID, id]];
export const call = (sync: number, name: string, more: Fields = []): Uint8Array =>
  requestFrame(requestType.CALL, sync, [[key.FUNCTION_NAME, name]], more);

/** Reduces each reply to its sync number and either its data or its error number. */
export function summary(replies: readonly ReceivedReply[]): readonly unknown[] {
  return replies.map(({ code, sync, body }) => [
    sync,
    code === 0 ? (body[String(key.DATA)] ?? 'ok') : `error ${code & 0x7fff}`,
  ]);
}

export const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
