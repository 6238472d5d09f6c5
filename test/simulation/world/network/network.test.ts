import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, Socket } from 'node:net';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { TcpDialer } from '../../../../runtime/src/net/adapters/tcp-dialer.ts';
import { UdpDatagrams } from '../../../../runtime/src/net/adapters/udp-datagrams.ts';
import type { VirtualProcess } from '../process.ts';
import { inVirtualTime } from '../virtual-time.ts';
import { httpRequest } from './http-client.ts';
import { Network } from './network.ts';

/** Runs a test with a process at the name `server.test`, on the node `node`, that echoes on port 7. */
function test(
  title: string,
  story: (network: Network, server: VirtualProcess) => Promise<void>,
): void {
  it(title, () =>
    inVirtualTime(1, async (time) => {
      using network = Network.start(time);
      const host = network.addHost({ name: 'server', node: 'node' });
      const server = time.spawn({ name: 'server' });
      host.attach(server);
      network.dns.set('server.test', [host.ip]);
      server.run(() => createServer((socket) => socket.pipe(socket)).listen(7));
      await story(network, server);
    }),
  );
}

function dial(address = 'server.test:7'): { seen: string[]; send(text: string): void } {
  const seen: string[] = [];
  const connection = new TcpDialer().dial(address, {
    received: (bytes, start, end) => seen.push(Buffer.from(bytes.subarray(start, end)).toString()),
    closed: (why = 'closed') => seen.push(why),
    drained: () => undefined,
    wake: () => undefined,
  });
  return { seen, send: (text) => connection.send(Buffer.from(text), 0, text.length) };
}

test('keeps bytes in order across a partition, and closes with the process', async (network, server) => {
  const client = dial();
  for (const letter of 'abcdefgh') {
    if (letter === 'e') await sleep(50).then(() => network.cutOneWay('node', '*'));
    client.send(letter);
    await sleep(1);
  }
  await sleep(3000);
  assert.equal(client.seen.join(''), 'abcd');
  network.healCuts();
  await sleep(4000);
  server.kill();
  const late = dial();
  await sleep(50);
  assert.deepEqual([client.seen.join(''), late.seen], ['abcdefghclosed', ['ECONNREFUSED']]);
  assert.equal(network.socketsOf('*'), 0);
});

test('is silent after a power cut, until keep-alive gives up or the node is back', async (network, server) => {
  const [idle, busy] = [dial(), dial()];
  await sleep(50);
  network.setPower('node', false);
  server.kill();
  busy.send('a');
  await sleep(20_000);
  assert.deepEqual([idle.seen, busy.seen], [['ETIMEDOUT'], []]);
  network.setPower('node', true);
  await sleep(20_000);
  assert.deepEqual(busy.seen, ['ECONNRESET']);
});

test('accepts for a paused process, and holds back its sender', async (_network, server) => {
  server.pause();
  const socket = connect(7, 'server.test').end(Buffer.alloc(5_000_000));
  await once(socket, 'connect');
  await sleep(1000);
  assert.ok(socket.writableLength > 0);
  server.resume();
  assert.equal(Buffer.concat(await socket.toArray()).length, 5_000_000);
});

test('streams HTTP responses, and closes a server with idle connections', async (network, server) => {
  const http = createHttpServer((request, response) => {
    request.pipe(response, { end: false });
    setTimeout(() => response.end('!'), 1000);
  });
  server.run(() => http.listen(80));
  const { body } = await fetch('http://server.test/', { method: 'PUT', body: 'a' });
  const chunks: string[] = [];
  for await (const chunk of body!.pipeThrough(new TextDecoderStream())) chunks.push(chunk);
  assert.deepEqual(chunks, ['a', '!']);
  await assert.rejects(httpRequest('http://server.test/', { timeoutMs: 500 }), /timeout/);
  assert.equal((await httpRequest('http://server.test/')).text, '!');
  await once(http.close(), 'close');
  await sleep(50);
  assert.equal(network.socketsOf('*'), 0);
});

test('carries datagrams, fails lookups, and opens no real socket', async (network, server) => {
  const bind = () => UdpDatagrams.bind({ host: '127.0.0.1', port: 9 });
  const [near, far] = [await bind(), await server.run(bind)];
  const seen: string[] = [];
  far.onDatagram((_bytes, from) => seen.push(from));
  await near.send('server.test:9', Uint8Array.of(1));
  network.cutOneWay('outside', 'server');
  await near.send('server.test:9', Uint8Array.of(2));
  await assert.rejects(bind(), /another process is using it/);
  await assert.rejects(httpRequest('http://other.test/'), { code: 'ENOTFOUND' });
  network.dns.failFor('*');
  await assert.rejects(httpRequest('http://server.test/'), { code: 'EAI_AGAIN' });
  assert.deepEqual(seen, ['127.0.0.1:9']);
  assert.throws(() => new Socket().connect(0, '127.0.0.1'), /no real socket/);
});
