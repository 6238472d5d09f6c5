import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type Topology, topologySchema } from '../../runtime/src/contract/cluster-config.ts';
import { CoordinatorService } from '../../runtime/src/failover/coordinator/coordinator-service.ts';
import { FailoverService } from '../../runtime/src/failover/failover-service.ts';
import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../runtime/src/foundation/logger.ts';
import { systemRandom } from '../../runtime/src/foundation/random.ts';
import { EtcdStateProvider } from '../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import type { StateProvider } from '../../runtime/src/state-provider/state-provider.ts';
import { SimulatedDisk } from '../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import { SimulatedNetwork } from '../../runtime/src/test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ModelStorage } from '../support/model-storage.ts';
import { findEtcd, type RealEtcd, startEtcd } from '../support/servers/etcd.ts';
import { waitUntil } from '../support/wait-until.ts';

const binary = findEtcd();
const absent =
  binary === undefined && 'no etcd: install etcd-server, or set ETCD_BIN to its binary';

const CLUSTER = '00000000-0000-4000-8000-00000000000c';
const SET = '00000000-0000-4000-8000-0000000000aa';
const [A, B] = ['00000000-0000-4000-8000-000000000001', '00000000-0000-4000-8000-000000000002'];
const TTL_SECONDS = 1;

function topology(endpoint: string): Topology {
  const server = (uuid: string) => ({
    uri: 'host:1',
    http_uri: `${uuid}:1`,
    alias: uuid,
    replicaset_uuid: SET,
  });
  return topologySchema.parse({
    servers: { [A]: server(A), [B]: server(B) },
    replicasets: {
      [SET]: { alias: 'set', roles: ['failover-coordinator'], failover_priority: [A, B] },
    },
    failover: {
      mode: 'stateful',
      fencing_ttl: TTL_SECONDS,
      state_provider: { kind: 'etcd', endpoints: [endpoint], prefix: '/leadership/' },
    },
  });
}

class Instance {
  readonly uuid: string;
  readonly failover: FailoverService;
  readonly coordinator: CoordinatorService;
  readonly providers: StateProvider[] = [];
  readonly storage = new ModelStorage({ entries: [], promisedTerm: 0 });
  readonly #network: SimulatedNetwork;

  constructor(uuid: string, network: SimulatedNetwork, endpoint: string) {
    this.uuid = uuid;
    this.#network = network;
    const shared = {
      identity: {
        v: 1 as const,
        uuid,
        clusterUuid: CLUSTER,
        bootId: 'boot',
        incarnation: 1,
        logIncarnation: 1,
      },
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      peers: network.peersFor(`${uuid}:1`),
      openProvider: () => {
        const provider = new EtcdStateProvider({ endpoints: [endpoint], prefix: '/leadership/' });
        this.providers.push(provider);
        return provider;
      },
      onFatal: (_: string, error: unknown) => {
        throw error;
      },
    };
    const disk = new SimulatedDisk({ clock: systemClock, random: new SeededRandom(1) });
    this.failover = new FailoverService({
      ...shared,
      disk: disk.mount(),
      storage: this.storage,
      onHeld: () => undefined,
    });
    this.coordinator = new CoordinatorService({ ...shared, onLockHeld: () => undefined });
  }

  async start(config: Topology): Promise<void> {
    await this.failover.open();
    this.#network.listen(
      `${this.uuid}:1`,
      new Map([
        ...this.failover.handlers(),
        ['status', async () => ({ uuid: this.uuid, replicaSet: this.storage.report() })],
      ]),
    );
    await this.failover.configure(config);
  }

  get leads(): boolean {
    const current = this.failover.current();
    return current.kind === 'leader' && current.deadlineMs > systemClock.monotonicMs();
  }

  /** Simulates the death of the instance's process, which stops responding without releasing any lease or lock. */
  async vanish(): Promise<void> {
    this.#network.close(`${this.uuid}:1`);
    for (const provider of this.providers) await provider.close();
  }
}

function until(condition: () => boolean): Promise<boolean> {
  return waitUntil(String(condition), condition, 15_000, 10);
}

describe('leadership on a real etcd', { skip: absent }, () => {
  let etcd: RealEtcd;
  let instances: readonly [Instance, Instance];
  let coordinator: CoordinatorService;

  before(async () => {
    etcd = await startEtcd(binary!);
    const network = new SimulatedNetwork({ clock: systemClock, random: new SeededRandom(1) });
    instances = [new Instance(A, network, etcd.endpoint), new Instance(B, network, etcd.endpoint)];
    for (const instance of instances) await instance.start(topology(etcd.endpoint));
    coordinator = instances[1].coordinator;
    await coordinator.configure(topology(etcd.endpoint));
  });
  after(async () => {
    await coordinator.close();
    for (const { failover } of instances) await failover.close();
    await etcd.stop();
  });

  it('appoints the instance with the highest priority, and all instances see it', async () => {
    const [a, b] = instances;
    await until(() => a.leads && b.failover.leaderOf(SET)?.uuid === A);
    assert.deepEqual(b.failover.leaderOf(SET), { uuid: A, term: 1 });
    assert.equal(
      await a.failover.proposeInSync(
        [A, B].map((uuid) => ({ uuid, incarnation: 1 })),
        'test',
      ),
      'stored',
    );
  });

  it('waits for a new in-sync member immediately, but reports it as stored only once it is', async () => {
    const [{ failover }] = instances;
    const seats = [A, B].map((uuid) => ({ uuid, incarnation: 1 }));
    await failover.proposeInSync(seats.slice(0, 1), 'test');
    const seen = new Set<string>();
    const stopListening = failover.onChange(() => {
      const now = failover.current();
      if (now.kind === 'leader') seen.add(`${now.storedInSync?.length} of ${now.inSync.length}`);
    });
    await failover.proposeInSync(seats, 'test');
    stopListening();
    assert.deepEqual([...seen].slice(-2), ['1 of 2', '2 of 2']);
  });

  it('switches over without waiting for the lease to expire', async () => {
    const [a, b] = instances;
    assert.deepEqual(await a.failover.switchOver(B, 'test'), { uuid: B, term: 2 });
    await until(() => b.leads);
    assert.deepEqual(await b.failover.switchOver(A, 'test'), { uuid: A, term: 3 });
    await until(() => a.leads && !b.leads);
  });

  it('replaces a dead leader only after its lease has expired', async () => {
    const [a, b] = instances;
    const current = a.failover.current();
    assert.ok(current.kind === 'leader');
    await a.vanish();
    await until(() => b.leads);
    const last = a.failover.current();
    assert.ok(last.kind !== 'leader' || last.deadlineMs < systemClock.monotonicMs());
    assert.deepEqual(b.failover.leaderOf(SET), { uuid: B, term: 4 });
  });
});
