/** Tests the listener over real sockets, with pipelined requests and clients that disconnect early. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import fastify, { type FastifyInstance } from 'fastify';
import { silentLogger } from '../../foundation/logger.ts';
import { TcpConnection } from '../../net/adapters/tcp-connection.ts';
import { HttpListener } from './http-listener.ts';

const HOST = '127.0.0.1';

async function echoApp(onClose = (): void => undefined): Promise<FastifyInstance> {
  const app = fastify();
  app.post('/echo', async ({ body }) => `<${String(body)}>`);
  app.addHook('onClose', async () => onClose());
  await app.ready();
  return app;
}

async function serve(test: TestContext, app: FastifyInstance): Promise<[HttpListener, number]> {
  const listener = new HttpListener(silentLogger);
  listener.swap(app);
  test.after(() => listener.close(1000));
  return [listener, await listener.listen(HOST, 0)];
}

function post(body: string, more = ''): string {
  const headers = `host: x\r\ncontent-type: text/plain\r\ncontent-length: ${body.length}\r\n${more}`;
  return `POST /echo HTTP/1.1\r\n${headers}\r\n${body}`;
}

describe('the HTTP listener', () => {
  it('responds to pipelined requests in order, each with its own body', async (test) => {
    const [, port] = await serve(test, await echoApp());
    const socket = connect(port, HOST);
    socket.write(post('a') + post('b') + post('c', 'connection: close\r\n'));
    assert.deepEqual((await text(socket)).match(/<.>/g), ['<a>', '<b>', '<c>']);
  });

  it('keeps that order across batches', async (test) => {
    const [, port] = await serve(test, await echoApp());
    const bodies = Array.from({ length: 50 }, (_, at) => String(at));
    const socket = connect(port, HOST);
    socket.write(bodies.map((body) => post(body)).join('') + post('', 'connection: close\r\n'));
    assert.deepEqual((await text(socket)).match(/(?<=<)\d+(?=>)/g), bodies);
  });

  it("sends the calls of a batch's handlers before the tick ends", async (test) => {
    const events: string[] = [];
    const toStorage = new TcpConnection(new Socket(), false);
    toStorage.isDialed = true;
    toStorage.start({ wake: () => events.push('sent') } as never);
    const app = fastify();
    app.post('/echo', async () => {
      const ended = new Promise((resolve) => setImmediate(() => resolve(events.push('ended'))));
      events.push('called');
      toStorage.wakeSoon();
      await ended;
      return '';
    });
    await app.ready();
    const [, port] = await serve(test, app);
    const socket = connect(port, HOST);
    socket.write(post('a') + post('b', 'connection: close\r\n'));
    await text(socket);
    assert.deepEqual(events.slice(0, 4), ['called', 'called', 'sent', 'ended']);
  });

  it('responds to a client that half-closes after its request', async (test) => {
    const [, port] = await serve(test, await echoApp());
    assert.match(await text(connect(port, HOST).end(post('a'))), /<a>$/);
  });

  it('drains a connection in use by announcing its end, and closes an idle one', async (test) => {
    const [listener, port] = await serve(test, await echoApp());
    const [busy, idle, peer] = [connect(port, HOST), connect(port, HOST), connect(port, HOST)];
    test.after(() => peer.destroy());
    const ask = async (socket: typeof busy, request: string): Promise<string> => {
      socket.write(request);
      return String((await once(socket, 'data'))[0]);
    };
    const probe = 'GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n';
    await Promise.all([ask(busy, post('a')), ask(idle, post('a')), ask(peer, probe)]);
    const closed = Promise.all([once(busy, 'close'), once(idle, 'close')]);
    const drained = listener.drain(60_000);
    // A client that sends one request a second is still using its connection.
    await sleep(1000);
    assert.match(await ask(busy, post('b')), /^HTTP\/1.1 200.*connection: close.*<b>$/is);
    await Promise.all([drained, closed]);
    assert.match(await ask(peer, probe), /connection: keep-alive/i);
  });

  it('stops draining at its limit when a request never ends', async (test) => {
    const [listener, port] = await serve(test, await echoApp());
    const socket = connect(port, HOST);
    socket.write(post('a') + post('never').slice(0, -1));
    await once(socket, 'data');
    await listener.drain(50);
    assert.equal(socket.destroyed, false);
    socket.destroy();
  });

  it('closes a replaced application, even if a client disconnected before its response', async (test) => {
    const closed = new AbortController();
    const isClosed = once(closed.signal, 'abort');
    const [listener, port] = await serve(test, await echoApp(() => closed.abort()));
    const socket = connect(port, HOST);
    socket.write(post('a'), () => socket.resetAndDestroy());
    await once(socket, 'close');
    await text(connect(port, HOST).end(post('b')));
    listener.swap(await echoApp());
    await isClosed;
  });
});
