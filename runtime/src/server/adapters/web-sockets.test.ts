/** Tests `@fastify/websocket` in the roles of one real instance. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import websocket from '@fastify/websocket';
import { defineRole, needs } from '../../roles/api/index.ts';
import { type StartedInstance, startInstance } from '../../testing/index.ts';

const echoRole = (name: string) =>
  defineRole({
    name,
    init: ({ http }) =>
      http.register(async (app) => {
        await app.register(websocket);
        app.get(`/${name}`, { websocket: true }, (socket) => {
          socket.on('message', (data: Buffer) => socket.send(`${name}: ${data.toString()}`));
        });
        app.get(`/${name}/private`, { websocket: true, ...needs('read') }, (socket) =>
          socket.send('secret'),
        );
        app.post(`/${name}/plain`, async ({ body }) => body);
      }),
  });

describe('WebSockets', () => {
  let instance: StartedInstance;
  before(async () => {
    instance = await startInstance({ roles: [echoRole('one'), echoRole('two')] });
  });
  after(() => instance.stop());

  async function open(path: string): Promise<WebSocket> {
    const socket = new WebSocket(instance.url.replace('http', 'ws') + path);
    await once(socket, 'open');
    return socket;
  }

  /** Resolves only when the server has closed the connection. */
  function exchange(start: string, headers: readonly string[], body = ''): Promise<string> {
    const socket = connect(Number(new URL(instance.url).port), '127.0.0.1');
    socket.write([`${start} HTTP/1.1`, 'host: x', ...headers, '', body].join('\r\n'));
    return text(socket);
  }

  it('reach the routes of each role', async () => {
    for (const name of ['one', 'two']) {
      const socket = await open(`/${name}`);
      socket.send('hello');
      assert.partialDeepStrictEqual(
        (await once(socket, 'message')).map(({ data }: MessageEvent) => data as string),
        [`${name}: hello`],
      );
      socket.close();
    }
  });

  it('need the right of their route, and are disconnected after a refusal', async () => {
    const upgrade = [
      'connection: upgrade',
      'upgrade: websocket',
      'sec-websocket-version: 13',
      `sec-websocket-key: ${Buffer.alloc(16).toString('base64')}`,
    ];
    for (const path of ['/admin/config', '/one/private', '/two/private'])
      assert.match(await exchange(`GET ${path}`, upgrade), /^HTTP\/1.1 401 /);
    assert.match(await exchange('GET /nowhere', upgrade), /^HTTP\/1.1 404 /);
  });

  it('leave other upgrades to the ordinary routes', async () => {
    const headers = [
      'connection: upgrade, close',
      'upgrade: h2c',
      'content-type: text/plain',
      'content-length: 2',
    ];
    assert.match(await exchange('POST /one/plain', headers, 'hi'), /^HTTP\/1.1 200 [^]*hi$/);
  });

  it('are closed as "going away" when the instance stops', async () => {
    const closed = once(await open('/one'), 'close');
    await instance.stop();
    assert.equal(((await closed) as [{ code: number }])[0].code, 1001);
  });
});
