/** Tests peer connections against a real binary protocol server. */

import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Topology } from '../../contract/cluster-config.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { IprotoLimits } from '../../server/iproto/iproto-context.ts';
import { IprotoServer } from '../../server/iproto/iproto-server.ts';
import { usersOf } from '../../server/iproto/iproto-users.ts';
import { servedBy } from '../../server/iproto/procedures.ts';
import { failureLog } from '../../test-doubles/failure-log.ts';
import { ReferenceIprotoStorage } from '../../test-doubles/reference-engine/reference-iproto-storage.ts';
import { MemoryNetwork } from '../../test-doubles/simulated/memory-network.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { encodeInternal } from '../core/internal-codec.ts';
import { EncodedValue } from '../core/values/encoded-value.ts';
import { PeerError } from '../peers.ts';
import { BinaryPeers } from './binary-peers.ts';
import { InstanceConnections } from './instance-connections.ts';
import { PeerConnectionPool } from './peer-connection-pool.ts';

interface World {
  readonly clock: SimulatedClock;
  readonly network: MemoryNetwork;
  readonly server: IprotoServer;
  readonly links: PeerConnectionPool;
  readonly ask: (method: string) => Promise<unknown>;
}

async function start(limits: Partial<IprotoLimits> = {}): Promise<World> {
  const clock = new SimulatedClock();
  const network = new MemoryNetwork();
  const server = new IprotoServer({
    failures: failureLog(),
    clock,
    limits,
    logger: silentLogger,
    listener: network.host('a'),
    storage: new ReferenceIprotoStorage(),
    procedureOf: servedBy(() => assert.fail('peers call no functions of clients')),
    callInternally: (method, _body, responder) => {
      const answer = new EncodedValue(encodeInternal({ ok: true, value: 'answered' }).slice());
      if (method === 'slow') void clock.sleep(100).then(() => responder.respond(answer));
      else responder.respond(answer);
    },
    users: usersOf({ clusterCookie: 'c', guestAccess: 'none' }),
    instance: { uuid: 'a', replicaSetUuid: 'the-set', id: 1 },
  });
  await server.listen();
  const links = new PeerConnectionPool({ dialer: network, cookie: 'c', clock });
  const peers = new BinaryPeers(links);
  const ask = (method: string): Promise<unknown> =>
    peers
      .call('a', method, {}, { timeoutMs: 500 })
      .catch((error: unknown) => (error instanceof PeerError ? error.kind : error));
  return { clock, network, server, links, ask };
}

describe('a peer connection', () => {
  it('does not count against the limit on client connections', async () => {
    const { clock, network, server, links, ask } = await start({ connections: 1 });
    const asked = ask('quick');
    for (let step = 0; step < 20; step++) await clock.advance(1);
    assert.equal(await asked, 'answered');
    const nothing = (): void => undefined;
    const client = { received: nothing, drained: nothing, wake: nothing, closed: nothing };
    for (let count = 0; count < 2; count++) network.dial('a', client);
    await clock.advance(10);
    assert.equal(server.connections, 2, 'the link and one of two clients');
    links.close();
    await clock.advance(10);
    network.dial('a', client);
    await clock.advance(10);
    assert.equal(server.connections, 1, 'a link that has gone makes no room');
  });

  it('is closed when a follower no longer pulls over it', async () => {
    const { clock, network, server } = await start();
    const topology = { servers: { a: { uri: 'a', http_uri: 'a' } } } as unknown as Topology;
    const http = { call: () => Promise.resolve('answered') };
    const { pulls } = new InstanceConnections({
      dialer: network,
      cookie: 'c',
      clock,
      http,
      topology: () => topology,
    });
    await pulls.call('a', 'quick', {}, { timeoutMs: 500 });
    for (let step = 0; step < 20; step++) await clock.advance(1);
    assert.equal(server.connections, 1);
    for (let step = 0; step < 40; step++) await clock.advance(100);
    assert.equal(server.connections, 0);
  });

  it('writes an urgent call before it returns, and others at the end of the tick', async (t) => {
    const { clock, network, links, ask } = await start();
    const dial = t.mock.method(network, 'dial');
    const first = ask('quick');
    for (let step = 0; step < 20; step++) await clock.advance(1);
    await first;
    const { mock } = t.mock.method(dial.mock.calls[0]?.result ?? assert.fail(), 'send');
    const calls = [ask('quick')];
    assert.equal(mock.callCount(), 0);
    calls.push(new BinaryPeers(links).call('a', 'quick', {}, { timeoutMs: 500, isUrgent: true }));
    assert.equal(mock.callCount(), 1);
    assert.deepEqual(await Promise.all(calls), ['answered', 'answered']);
  });
});

describe('a peer connection to an instance that stops', () => {
  it('leaves no outcome unknown: sent requests get replies, and no more are sent', async () => {
    const { clock, server, ask } = await start();
    const before = ask('slow');
    for (let step = 0; step < 20; step++) await clock.advance(1);
    let isClosed = false;
    void server.close(2000).then(() => {
      isClosed = true;
    });
    const meanwhile = ask('quick');
    await clock.advance(10);
    const after = ask('quick');
    for (let step = 0; step < 60; step++) await clock.advance(10);
    assert.deepEqual(await Promise.all([before, meanwhile, after]), [
      'answered',
      'answered',
      'not-sent',
    ]);
    assert.equal(isClosed, true);
  });
});
