/** An HTTP proxy on loopback that serves an instance under a path prefix, which it strips as an ingress does. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface PrefixProxy extends Disposable {
  /** The proxy's address, with the prefix. */
  readonly url: string;
}

export async function startPrefixProxy(target: string, prefix: string): Promise<PrefixProxy> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url = '' } = incoming;
    if (!url.startsWith(`${prefix}/`)) return void outgoing.writeHead(404).end();
    const forwarded = request(
      `${target}${url.slice(prefix.length)}`,
      { method, headers },
      (response) => response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(forwarded).on('error', () => outgoing.destroy());
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  proxy.unref();
  const { port } = proxy.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}${prefix}`,
    [Symbol.dispose]: () => proxy.close().closeAllConnections(),
  };
}
