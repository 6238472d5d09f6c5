/** `fetch` over a connection that it cannot make itself, such as a Unix socket. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import path from 'node:path';
import { type Duplex, Readable } from 'node:stream';
import { shortPathTo } from '@tonearm/runtime/host';

export type Send = (route: string, init: RequestInit) => Promise<Response>;

export function sendOverSocket(file: string): Send {
  return sendOver(async () => {
    using short = shortPathTo(path.dirname(file), path.basename(file));
    const socket = connect(path.join(short.folder, path.basename(file)));
    await once(socket, 'connect');
    return socket;
  });
}

/** Opens a connection for each request. Bodies must be strings. */
export function sendOver(open: () => Promise<Duplex>): Send {
  return async (route, { method, headers, body, signal }) => {
    const connection = await open();
    const sent = request({
      method,
      path: route,
      headers: { ...Object.fromEntries(new Headers(headers)), host: 'localhost' },
      signal: signal ?? undefined,
      createConnection: () => connection,
    });
    sent.end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    // From here on, reading the body reports it.
    sent.on('error', () => undefined);
    const status = response.statusCode ?? 500;
    const stream = status === 204 ? null : (Readable.toWeb(response) as ReadableStream);
    return new Response(stream, {
      status,
      headers: { 'content-type': response.headers['content-type'] ?? '' },
    });
  };
}
