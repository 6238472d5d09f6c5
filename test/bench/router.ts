/** Starts the example application with a router and one storage, and sends it crud calls on the binary port. */

import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import { LocalCluster, type LocalClusterOptions } from '../support/clusters/local-cluster.ts';
import { COOKIE } from '../support/clusters/local-instance.ts';
import { startStateboard } from '../support/servers/stateboard.ts';
import { despite, waitUntil } from '../support/wait-until.ts';
import type { Address, Operation } from './client.ts';
import type { Session } from './session.ts';

const BUCKETS = 3000;
const LOAD = { connections: 16, depth: 16 };

export interface RouterLoad {
  readonly kind: 'get' | 'insert';
  readonly connections: number;
  readonly depth: number;
}

export class Router {
  readonly #session: Session;
  readonly #address: Address;
  #next = 0;

  private constructor(session: Session, cluster: LocalCluster) {
    this.#session = session;
    this.#address = { port: cluster.router.port, user: 'admin', password: COOKIE };
  }

  /** Starts the cluster and loads its rows. */
  static async start(
    session: Session,
    running: AsyncDisposableStack,
    { environment }: Pick<LocalClusterOptions, 'environment'> = {},
  ): Promise<Router> {
    const stateboard = running.adopt(await startStateboard(), (started) => started.stop());
    const starting = LocalCluster.start({
      provider: stateboard.provider('/sharding'),
      storages: [1],
      fencingTtlSeconds: SHORT_LEASE_SECONDS,
      bucketCount: BUCKETS,
      environment: { TONEARM_MEMTX_MEMORY: String(4 * 1024 ** 3), ...environment },
    });
    const cluster = running.adopt(await starting, (started) => started.stop());
    await cluster.settled(0);
    const router = new Router(session, cluster);
    await waitUntil(
      'the router knows the space',
      despite([/answers to .* are wrong/], () => router.#insert(1).then(() => true)),
    );
    await router.#insert(session.options.rows - router.#next);
    return router;
  }

  /** Resolves with the requests per second. */
  async measure({ kind, connections, depth }: RouterLoad): Promise<number> {
    const { client, options } = this.#session;
    const operation: Operation = kind === 'get' ? 'crud-get' : 'crud-insert';
    const keys = { keys: options.rows, next: this.#next };
    const load = { operation, connections, depth, ...keys, seconds: options.seconds };
    const { next, opsPerSecond } = await client.run(this.#address, load);
    this.#next = next;
    return opsPerSecond;
  }

  async #insert(count: number): Promise<void> {
    const { client } = this.#session;
    const load = { operation: 'crud-insert' as const, ...LOAD, count, next: this.#next };
    this.#next = (await client.run(this.#address, load)).next;
  }
}
