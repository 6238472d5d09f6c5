/** Runs the measured application on one router and two storage replica sets without followers, and loads its rows. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { type Client, type ClientRole, connect } from '@tonearm/runtime/client';
import { streamsOverviewSchema } from '@tonearm/runtime/internal/contract';
import type { DefinedSpace, NewRowOf } from '@tonearm/runtime/role';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { setUuid } from '../../support/clusters/first-config.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { childrenOf } from '../../support/processes.ts';
import { createToken } from '../../support/workloads/audited-calls.ts';
import * as spaces from './app/spaces.ts';
import { payments, store } from './app/store.ts';
import * as data from './data.ts';
import type { Effect, Survey } from './effect.ts';

export interface Processes {
  /** Each of these processes counts with its children. */
  readonly pids: { readonly router?: readonly number[]; readonly storage?: readonly number[] };
}

export interface Server extends Processes {
  survey(effect: Effect): Promise<Survey>;
}

export const TIMEOUT_MS = 60_000;
const LOAD_ROWS = 2000;
const ENVIRONMENT = {
  TONEARM_LOG_LEVEL: 'info',
  TONEARM_MEMTX_MEMORY: String(2 * 1024 ** 3),
  // The peers do not sync their logs either.
  TONEARM_WAL_MODE: 'write',
};

export class Bed implements Server {
  readonly cluster: LocalCluster;
  readonly client: Client;
  readonly store: ClientRole<typeof store>;
  readonly pids: Processes['pids'];
  #token: Promise<string> | undefined;
  #steps: Promise<void> | undefined;

  private constructor(cluster: LocalCluster, client: Client, started: readonly number[]) {
    this.cluster = cluster;
    this.client = client;
    this.store = client.role<typeof store>(store.name);
    const storage = cluster.storages.flat().map(({ pid }) => pid);
    // The stateboard counts with the router, which runs the failover coordinator.
    this.pids = { storage, router: started.filter((pid) => !storage.includes(pid)) };
  }

  static async start(resources: AsyncDisposableStack): Promise<Bed> {
    const earlier = childrenOf(process.pid);
    const cluster = resources.use(
      await LocalCluster.start({
        provider: 'stateboard',
        storages: [1, 1],
        bucketCount: 3000,
        application: path.join(import.meta.dirname, 'app/main.ts'),
        environment: ENVIRONMENT,
      }),
    );
    const addresses = `127.0.0.1:${cluster.router.port}`;
    const client = resources.use(
      await connect({ addresses, password: COOKIE, timeoutMs: TIMEOUT_MS }),
    );
    const started = childrenOf(process.pid).filter((pid) => !earlier.includes(pid));
    const bed = new Bed(cluster, client, started);
    await bed.#loadAll();
    return bed;
  }

  survey({ space, field }: Effect): Promise<Survey> {
    return this.store.survey({ space, field });
  }

  /** Returns an editor's API token. */
  token(): Promise<string> {
    return (this.#token ??= createToken(this.cluster.router, 'bench'));
  }

  /** Enables the role with steps, for the rest of the run. */
  enableSteps(): Promise<void> {
    return (this.#steps ??= this.cluster.editTopology(({ replicasets }) => {
      for (const set of [1, 2])
        Object.assign(replicasets[setUuid(set)] ?? {}, { roles: [store.name, payments.name] });
    }));
  }

  async configure(sections: Record<string, unknown>): Promise<void> {
    const { status, body } = await this.cluster.patch(this.cluster.router, sections);
    assert.equal(status, 200, JSON.stringify(body));
  }

  async load<S extends DefinedSpace>(space: S, rows: readonly NewRowOf<S>[]): Promise<void> {
    const typed = this.client.space(space);
    for (let from = 0; from < rows.length; from += LOAD_ROWS)
      await typed.replaceMany(rows.slice(from, from + LOAD_ROWS), { timeoutMs: TIMEOUT_MS });
  }

  async #loadAll(): Promise<void> {
    const { times, FEW, SMALL } = data;
    const tariffs = times(data.TARIFFS, (at) => ({ sku: `sku-${at}`, price: at }));
    await this.store.putTariffs(tariffs, { waitFor: 'copies' });
    await this.load(
      spaces.account,
      times(data.ACCOUNTS, (at) => data.accountOf(at, 0)),
    );
    await this.load(spaces.item, data.allItems());
    await this.load(spaces.score, data.allScores());
    await this.load(spaces.archive, data.itemsOf(SMALL));
    await this.load(
      spaces.invoice,
      data.itemsOf(SMALL).map(({ owner, n }) => data.invoiceOf(owner, n)),
    );
    await this.load(
      spaces.cart,
      times(FEW, (at) => data.cartOf(at)),
    );
    await this.load(spaces.member, data.membersOf());
    await this.cluster.wait('the streams have started', async () => {
      const overview = bodyOf(await this.cluster.router.request('GET', '/admin/streams'));
      return streamsOverviewSchema.parse(overview).streams.every((one) => one.replicaSets === 2);
    });
    for (const space of [spaces.handledAccount, spaces.consumedAccount])
      await this.load(
        space,
        times(FEW, (at) => data.accountOf(at, 0, FEW)),
      );
  }
}
