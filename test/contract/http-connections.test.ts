/** Tests the HTTP client of instances against real servers on loopback. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import {
  type AddressInfo,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import {
  bodyOf,
  CONNECT_TIMEOUT,
  HttpConnections,
  type HttpConnectionsOptions,
} from '../../runtime/src/foundation/node/http-connections.ts';
import { HttpPeers } from '../../runtime/src/net/adapters/http-peers.ts';
import { createCa, issue } from '../support/certificates.ts';

const TLS = {};

async function listen(t: TestContext, server: Server) {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { sockets, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

function open(t: TestContext, options: Partial<HttpConnectionsOptions> = {}) {
  const connections = new HttpConnections({ connectTimeoutMs: 20_000, ...options });
  t.after(() => connections.close());
  const send = (url: string, signal = new AbortController().signal) =>
    connections.request(url, { method: 'GET', signal });
  const get = async (url: string) => String(await bodyOf(await send(url)));
  return { connections, send, get };
}

describe('the HTTP client of an instance', () => {
  it('reuses a connection, and closes it after its last response when it is replaced', async (t) => {
    const server = createServer((request, response) => {
      if (request.url === '/held') server.emit('held', response);
      else response.end('ok');
    });
    server.keepAliveTimeout = 600_000;
    const { sockets, address } = await listen(t, server);
    const { connections, get } = open(t);
    await get(`http://${address}/`);
    const held = get(`http://${address}/held`);
    const [response] = (await once(server, 'held')) as [ServerResponse];
    assert.equal(sockets.length, 1);
    await get(`http://${address}/`);
    const [busy, idle] = sockets.map((socket) => once(socket, 'close'));
    connections.closeWhenIdle();
    await idle;
    response.end('late');
    assert.equal(await held, 'late');
    await busy;
    await assert.rejects(get(`http://${address}/`), /closed/);
  });

  it("fails with the signal's reason before and after the headers, and for a cut body", async (t) => {
    const server = createServer((request, response) => {
      if (request.url !== '/silent') response.setHeader('content-length', 9).write('part');
    });
    const { sockets, address } = await listen(t, server);
    const { send } = open(t);
    await assert.rejects(send(`http://${address}/silent`, AbortSignal.timeout(20)), {
      name: 'TimeoutError',
    });
    const [stop, reason] = [new AbortController(), new Error('enough')];
    const aborted = bodyOf(await send(`http://${address}/`, stop.signal));
    stop.abort(reason);
    await assert.rejects(aborted, reason);
    const cut = bodyOf(await send(`http://${address}/`));
    sockets.at(-1)!.destroy();
    await assert.rejects(cut, { code: 'ECONNRESET' });
  });

  it('gives up on a name lookup or a handshake that hangs, which counts as not sent', async (t) => {
    const hanging = open(t, { connectTimeoutMs: 20, lookup: () => undefined });
    await assert.rejects(hanging.get('http://peer.invalid/'), { code: CONNECT_TIMEOUT });
    const { address } = await listen(t, createTcpServer());
    const peers = new HttpPeers({ authorization: '', connectTimeoutMs: 20, tls: () => TLS });
    t.after(() => peers.close());
    await assert.rejects(peers.call(address, 'any', {}, { timeoutMs: 20_000 }), {
      kind: 'not-sent',
    });
  });

  it('verifies the server, and reads its certificates again for each connection', async (t) => {
    const [bundle, stranger] = [await issue(await createCa()), await issue(await createCa())];
    let requests = 0;
    const server = createHttpsServer({ ...bundle, requestCert: true }, (_request, response) => {
      response.setHeader('connection', 'close').end(String(++requests));
    });
    const { address } = await listen(t, server);
    let tls: object = { ...bundle, ca: stranger.ca };
    const { get } = open(t, { tls: () => tls });
    await assert.rejects(get(`https://${address}/`), /certificate/);
    tls = { ...bundle, servername: 'other.invalid' };
    await assert.rejects(get(`https://${address}/`), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
    tls = bundle;
    assert.equal(await get(`https://${address}/`), '1');
    tls = { ...stranger, ca: bundle.ca };
    await assert.rejects(get(`https://${address}/`), { code: /^(ECONNRESET|EPIPE|ERR_SSL_)/ });
    assert.equal(requests, 1);
  });
});
