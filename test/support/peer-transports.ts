/** Sets up the two transports for peer calls, HTTP and peer connections, each with a real server. */

import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../runtime/src/foundation/logger.ts';
import { HttpPeers } from '../../runtime/src/net/adapters/http-peers.ts';
import { TcpDialer } from '../../runtime/src/net/adapters/tcp-dialer.ts';
import { BinaryPeers } from '../../runtime/src/net/connections/binary-peers.ts';
import { PeerConnectionPool } from '../../runtime/src/net/connections/peer-connection-pool.ts';
import { InternalCalls } from '../../runtime/src/net/internal-calls.ts';
import type { InternalHandler, InternalHandlers, Peers } from '../../runtime/src/net/peers.ts';
import { HttpListener } from '../../runtime/src/server/adapters/http-listener.ts';
import { IprotoListener } from '../../runtime/src/server/adapters/iproto-listener.ts';
import { buildHttpApp } from '../../runtime/src/server/http/http-app.ts';
import { internalRoutes } from '../../runtime/src/server/http/internal-routes.ts';
import { IprotoServer } from '../../runtime/src/server/iproto/iproto-server.ts';
import { usersOf } from '../../runtime/src/server/iproto/iproto-users.ts';
import { servedBy } from '../../runtime/src/server/iproto/procedures.ts';
import { failureLog } from '../../runtime/src/test-doubles/failure-log.ts';
import { identifyByHeader } from '../../runtime/src/test-doubles/protocol/identify-by-header.ts';
import { ReferenceIprotoStorage } from '../../runtime/src/test-doubles/reference-engine/reference-iproto-storage.ts';

const logger = silentLogger;
const host = '127.0.0.1';
const calls = (handlers: InternalHandlers): InternalCalls =>
  new InternalCalls({ handlers: () => handlers, logger });

export interface PeersSetUp {
  /** Starts a server with these methods, on `port` or on a free port. */
  serve(
    handlers: ReadonlyMap<string, InternalHandler>,
    port?: number,
  ): Promise<{ readonly port: number; readonly close: () => Promise<void> }>;
  /** Opens a client with the server's cluster cookie, or with a different one. */
  open(cookie: 'same' | 'other'): { readonly peers: Peers; readonly close: () => Promise<void> };
}

export const overHttp: PeersSetUp = {
  async serve(handlers, port = 0) {
    const listener = new HttpListener(logger);
    listener.swap(
      await buildHttpApp({
        failures: failureLog(logger),
        open: [],
        application: [],
        identify: identifyByHeader('same'),
        guarded: [internalRoutes(calls(handlers))],
      }),
    );
    return { port: await listener.listen(host, port), close: () => listener.close(10) };
  },
  open(authorization) {
    const peers = new HttpPeers({ authorization });
    return { peers, close: () => peers.close() };
  },
};

export const overPeerConnections: PeersSetUp = {
  async serve(handlers, port = 0) {
    const server = new IprotoServer({
      failures: failureLog(logger),
      storage: new ReferenceIprotoStorage(),
      listener: new IprotoListener({ host, port, logger }),
      procedureOf: servedBy(async () => undefined),
      callInternally: calls(handlers).start,
      users: usersOf({ clusterCookie: 'same', guestAccess: 'none' }),
      instance: { uuid: 'i', replicaSetUuid: 'r', id: 1 },
      logger,
      clock: systemClock,
    });
    return { port: await server.listen(), close: () => server.close(10) };
  },
  open(cookie) {
    const connections = new PeerConnectionPool({
      dialer: new TcpDialer(),
      cookie,
      clock: systemClock,
    });
    return { peers: new BinaryPeers(connections), close: async () => connections.close() };
  },
};
