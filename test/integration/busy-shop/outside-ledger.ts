/** A ledger outside the cluster. It is an HTTP server on loopback that records the entries that jobs send to it. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';

export class OutsideLedger {
  /** The numbers of each account's entries, in the order of their first arrival. A job may arrive more than once. */
  readonly entries = new Map<string, Set<number>>();
  /** The number of requests so far, including repeated and rejected ones. */
  requests = 0;
  /** While this is true, the ledger rejects all entries, so that their jobs stay in the cluster. */
  isDown = false;
  readonly #server = createServer((request, response) => {
    json(request).then(
      (body) => {
        const { account, number } = body as { account: string; number: number };
        this.requests += 1;
        const numbers = this.entries.get(account) ?? new Set<number>();
        if (this.isDown) response.statusCode = 503;
        else this.entries.set(account, numbers.add(number));
        response.end();
      },
      // The sender was killed in the middle of its request, and its job will run again.
      () => response.destroy(),
    );
  });

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  async start(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
