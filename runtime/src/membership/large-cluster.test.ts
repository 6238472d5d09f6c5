import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Topology, topologySchema } from '../contract/cluster-config.ts';
import { ClusterError } from '../foundation/errors.ts';
import { ClusterKeyring } from '../foundation/keyring.ts';
import { silentLogger as logger } from '../foundation/logger.ts';
import type { Datagrams } from '../net/datagrams.ts';
import { SimulatedDatagramNetwork } from '../test-doubles/simulated/simulated-datagrams.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { SimulatedClock } from '../testing/simulated-clock.ts';
import { aesGossipCipher } from './aes-gossip-cipher.ts';
import { GOSSIP_TIMES, type GossipTimes } from './core/gossip-state.ts';
import { gossipTimesOf } from './core/gossip-times.ts';
import { MembershipService } from './membership-service.ts';
import { OldPeers } from './old-peers.ts';
import { SealedDatagrams } from './sealed-datagrams.ts';

const CLUSTER = '00000000-0000-4000-8000-0000000000cc';
const uriOf = (index: number): string => `i${index}.test:1`;

function topologyOf(size: number, mode: string, timeoutSeconds: number): Topology {
  const servers = Array.from({ length: size }, (_, index): [string, object] => [
    `00000000-0000-4000-8000-${String(index).padStart(12, '0')}`,
    { uri: uriOf(index), http_uri: uriOf(index), alias: `i${index}`, replicaset_uuid: CLUSTER },
  ]);
  const provider = { kind: 'etcd', endpoints: ['http://etcd.test:2379'], prefix: '/test/' };
  const failover = { mode, failover_timeout: timeoutSeconds, state_provider: provider };
  return topologySchema.parse({ servers: Object.fromEntries(servers), failover });
}

const SLOW = gossipTimesOf(topologyOf(33, 'stateful', 30));

class World {
  readonly clock = new SimulatedClock();
  readonly random = new SeededRandom(1);
  readonly network = new SimulatedDatagramNetwork({ clock: this.clock, random: this.random });
  readonly services: MembershipService[] = [];
  readonly suspected = new Set<string>();
  /** The number of HTTP calls that asked an instance whether it encrypts its gossip. */
  questions = 0;
  readonly #uris: readonly string[];
  readonly #stop = new AbortController();

  constructor(size: number) {
    this.#uris = Array.from({ length: size }, (_, index) => uriOf(index));
  }

  /** Starts all instances. Those in `plain` gossip in plaintext, as version 0.1.0 does. */
  start(timesOf: (index: number) => GossipTimes, plain = this.#uris): this {
    const { clock, random } = this;
    for (const uri of this.#uris) {
      const datagrams = plain.includes(uri) ? this.network.bind(uri) : this.#sealed(uri, plain);
      const options = { uri, clock, random, logger, datagrams, clusterUuid: CLUSTER };
      this.services.push(new MembershipService({ ...options, incarnation: 1 }));
    }
    for (const [index, service] of this.services.entries()) {
      service.configure(this.#uris, 30_000, timesOf(index));
      service.run(this.#stop.signal).catch(() => undefined);
    }
    this.services[0]?.onChange(() => {
      for (const { uri, status } of this.services[0]?.entries() ?? [])
        if (status !== 'alive') this.suspected.add(uri);
    });
    return this;
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
  }

  #sealed(uri: string, plain: readonly string[]): Datagrams {
    const { clock, random } = this;
    const ask = async (address: string): Promise<boolean> => {
      this.questions += 1;
      await clock.sleep(5);
      if (plain.includes(address)) throw new ClusterError('NOT_FOUND');
      return true;
    };
    const oldPeers = new OldPeers({ ask, clock, logger });
    oldPeers.configure(new Map(this.#uris.filter((one) => one !== uri).map((one) => [one, one])));
    const cipher = aesGossipCipher(new ClusterKeyring('cookie'));
    const datagrams = this.network.bind(uri);
    return new SealedDatagrams({ datagrams, cipher, oldPeers, random, logger });
  }
}

describe('gossip in a large cluster', () => {
  it('slows down only with many instances, mode stateful and a long failover_timeout', () => {
    assert.deepEqual(SLOW, { periodMs: 3750, ackTimeoutMs: 750, syncPeriodMs: 37_500, helpers: 3 });
    assert.equal(gossipTimesOf(topologyOf(33, 'stateful', 600)).periodMs, 4000);
    for (const topology of [
      topologyOf(32, 'stateful', 30),
      topologyOf(33, 'stateful', 2),
      topologyOf(33, 'eventual', 30),
      topologyOf(33, 'raft', 30),
    ])
      assert.deepEqual(gossipTimesOf(topology), GOSSIP_TIMES);
  });

  it('suspects nobody when responses take seconds, unlike with the default timing', async () => {
    const suspectedWith = async (times: GossipTimes): Promise<number> => {
      using world = new World(8);
      world.network.faults = { ...world.network.faults, latencyMinMs: 600, latencyMaxMs: 1500 };
      await world.start(() => times).clock.advance(20_000);
      return world.suspected.size;
    };
    assert.ok((await suspectedWith(GOSSIP_TIMES)) > 0);
    assert.equal(await suspectedWith(SLOW), 0);
  });

  it('finds exactly the dead instance while only some instances have the slower timing', async () => {
    using world = new World(8).start((index) => (index % 2 === 0 ? SLOW : GOSSIP_TIMES));
    await world.services[7]?.close();
    await world.clock.advance(60_000);
    assert.deepEqual([...world.suspected], [uriOf(7)]);
    assert.equal(world.services[0]?.entries().at(-1)?.status, 'dead');
  });

  it('asks only a few peers whether they encrypt their gossip', async () => {
    using world = new World(24).start(() => GOSSIP_TIMES, []);
    await world.clock.advance(20_000);
    assert.ok(world.questions <= 24 * 9, `${world.questions} questions`);
    assert.equal(world.suspected.size, 0);
  });

  it('does not suspect the one instance that gossips in plaintext', async () => {
    using world = new World(20).start(() => GOSSIP_TIMES, [uriOf(19)]);
    await world.clock.advance(25_000);
    assert.equal(world.suspected.size, 0);
    for (const service of world.services)
      assert.ok(
        service.entries().every(({ status, incarnation }) => status === 'alive' && incarnation > 0),
      );
  });
});
