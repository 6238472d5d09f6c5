/** Runs the real replication services over real HTTP and peer connections, through slow and faulty proxies. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Topology, topologySchema } from '../../../runtime/src/contract/cluster-config.ts';
import type { Seat } from '../../../runtime/src/contract/provider-records.ts';
import { systemClock } from '../../../runtime/src/foundation/clock.ts';
import { silentLogger } from '../../../runtime/src/foundation/logger.ts';
import { TcpDialer } from '../../../runtime/src/net/adapters/tcp-dialer.ts';
import { InstancePeers } from '../../../runtime/src/net/connections/instance-peers.ts';
import { PeerConnectionPool } from '../../../runtime/src/net/connections/peer-connection-pool.ts';
import type { Peers } from '../../../runtime/src/net/peers.ts';
import type { Leadership, LeadershipPort } from '../../../runtime/src/replication/leadership.ts';
import { ReplicationService } from '../../../runtime/src/replication/replication-service.ts';
import { StorageService } from '../../../runtime/src/replication/storage-service.ts';
import type { Reader } from '../../../runtime/src/storage/core/engine.ts';
import { SimulatedDisk } from '../../../runtime/src/test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import { BadWire, GOOD_WIRE, type WireFaults } from '../../support/faults/bad-wire.ts';
import { overHttp, overPeerConnections, type PeersSetUp } from '../../support/peer-transports.ts';
import { waitUntil } from '../../support/wait-until.ts';

const REPLICA_SET = uuidOf(0);
const LEADER: Seat = { uuid: uuidOf(1), incarnation: 1 };
const TIMEOUT_MS = 300;

function uuidOf(number: number): string {
  return `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
}

function topologyOf(leader: { readonly uri: string; readonly http_uri: string }): Topology {
  return topologySchema.parse({
    servers: { [LEADER.uuid]: { ...leader, alias: 'leader', replicaset_uuid: REPLICA_SET } },
    replicasets: { [REPLICA_SET]: { alias: 'set', failover_priority: [] } },
  });
}

class Given implements LeadershipPort {
  readonly #current: Leadership;

  constructor(current: Leadership) {
    this.#current = current;
  }

  current(): Leadership {
    return this.#current;
  }

  onChange(): () => void {
    return () => undefined;
  }

  async proposeInSync(): Promise<'unknown'> {
    return 'unknown';
  }
}

class Served {
  readonly storage: StorageService;
  readonly leadership: LeadershipPort;
  readonly fatal: unknown[] = [];

  constructor(uuid: string) {
    const leads = uuid === LEADER.uuid;
    this.leadership = new Given(
      leads
        ? { kind: 'leader', term: 1, deadlineMs: Number.POSITIVE_INFINITY, inSync: [LEADER] }
        : { kind: 'follower', term: 1, leader: LEADER.uuid },
    );
    const random = new SeededRandom(1);
    const disk = new SimulatedDisk({ clock: systemClock, random, latencyMs: 0 });
    this.storage = new StorageService({
      disk: disk.mount(),
      clock: systemClock,
      logger: silentLogger,
      identity: { uuid, logIncarnation: 1, incarnation: 1 },
      replicaSetUuid: REPLICA_SET,
      leadership: this.leadership,
      logMode: 'write',
      fatal: (error) => this.fatal.push(error),
      // Small limits cause many small responses, and soon make a new follower need a snapshot instead of the WAL.
      limits: {
        segmentBytes: 20_000,
        recentBytes: 5000,
        pullBytes: 3000,
        joinLogBytes: 30_000,
        snapshotLogBytes: 20_000,
        snapshotCheckMs: 100,
      },
    });
  }

  rows(): Promise<readonly unknown[]> {
    const all = (reader: Reader): readonly unknown[] =>
      reader.space('rows') === undefined ? [] : reader.select('rows', []);
    return this.storage.read(all, { consistency: 'local' });
  }
}

const ALL_OF_IT: WireFaults = { delayMs: 10, singleBytes: 300, breaks: 0.1, stalls: 0.05 };
const kinds: Readonly<Record<string, WireFaults>> = {
  slow: { ...GOOD_WIRE, delayMs: 20 },
  'in single bytes': { ...GOOD_WIRE, singleBytes: 700 },
  'breaking in the middle': { ...GOOD_WIRE, breaks: 0.15 },
  'standing still': { ...GOOD_WIRE, stalls: 0.15 },
  'all of it': ALL_OF_IT,
};

describe('followers on faulty connections', () => {
  const running = new AsyncDisposableStack();
  const leader = new Served(LEADER.uuid);
  const ports = new Map<PeersSetUp, number>();
  let next = 1;

  const write = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left--) {
      const id = next++;
      await leader.storage.write((tx) => {
        tx.replace('rows', [id % 500, `${id} ${'x'.repeat(id % 90)}`]);
        if (id % 3 === 0) tx.delete('rows', [(id * 7) % 500]);
      });
    }
  };

  const connect = async (
    transport: PeersSetUp,
    random: SeededRandom,
  ): Promise<{ readonly wire: BadWire; readonly peers: Peers }> => {
    const wire = running.use(await BadWire.to(ports.get(transport) ?? 0, random));
    const { peers, close } = transport.open('same');
    running.defer(close);
    return { wire, peers };
  };

  const overBoth = (
    http: { readonly wire: BadWire; readonly peers: Peers },
    connection: BadWire,
  ): Peers => {
    const links = new PeerConnectionPool({
      dialer: new TcpDialer(),
      cookie: 'same',
      clock: systemClock,
    });
    running.defer(() => links.close());
    const topology = topologyOf({ uri: connection.address, http_uri: http.wire.address });
    return new InstancePeers({ links, http: http.peers, topology: () => topology });
  };

  const follow = async (
    number: number,
    transport: PeersSetUp,
  ): Promise<readonly [Served, readonly BadWire[]]> => {
    const random = new SeededRandom(number);
    const http = await connect(overHttp, random);
    const connection =
      transport === overPeerConnections ? await connect(overPeerConnections, random) : undefined;
    const peers = connection === undefined ? http.peers : overBoth(http, connection.wire);
    const follower = new Served(uuidOf(number));
    await follower.storage.open();
    running.defer(() => follower.storage.close());
    const replication = new ReplicationService({
      storage: follower.storage,
      leadership: follower.leadership,
      peers,
      clock: systemClock,
      logger: silentLogger,
      addressOf: () => http.wire.address,
      limits: { timeoutMs: TIMEOUT_MS, waitMs: 50, lastBackoffMs: 50 },
    });
    const ended = new AbortController();
    const task = replication.run(ended.signal);
    running.defer(async () => {
      ended.abort();
      await task;
    });
    return [follower, connection === undefined ? [http.wire] : [connection.wire, http.wire]];
  };

  const equal = async (follower: Served): Promise<void> => {
    await waitUntil('it has the rows of its leader', () => {
      const [own, wanted] = [follower.storage.position, leader.storage.position];
      return own.sequence === wanted.sequence;
    });
    assert.deepEqual(await follower.rows(), await leader.rows());
    assert.deepEqual(follower.storage.position, leader.storage.position);
    assert.deepEqual([...follower.fatal, ...leader.fatal], []);
  };

  before(async () => {
    for (const transport of [overHttp, overPeerConnections]) {
      const { port, close } = await transport.serve(leader.storage.handlers());
      running.defer(close);
      ports.set(transport, port);
    }
    await leader.storage.open();
    running.defer(() => leader.storage.close());
    await waitUntil('it leads', () => leader.storage.isWritable);
    await leader.storage.write((tx) => {
      const format = [
        { name: 'id', type: 'unsigned' as const },
        { name: 'text', type: 'string' as const },
      ];
      tx.createSpace('rows', { format });
      tx.createIndex('rows', { name: 'primary', parts: ['id'] });
    });
  });
  after(() => running.disposeAsync());

  // Without a peer connection, rows are pulled over HTTP.
  const cases = [
    { what: 'HTTP on a wire that is all of it', faults: ALL_OF_IT, transport: overHttp },
    ...Object.entries(kinds).map(([name, faults]) => {
      return { what: `links on a wire that is ${name}`, faults, transport: overPeerConnections };
    }),
  ];
  for (const [index, { what, faults, transport }] of cases.entries()) {
    it(`catch up with their leader over ${what}`, async () => {
      await write(100);
      const [follower, wires] = await follow(index + 2, transport);
      const set = (next: WireFaults): void => {
        for (const wire of wires) wire.faults = next;
      };
      const seen = (fault: 'breaks' | 'stalls'): number => wires[0]?.counts[fault] ?? 0;
      set(faults);
      for (let round = 0; round < 5; round++) {
        await write(30);
        await sleep(60);
      }
      if (faults.breaks > 0) await waitUntil('the break is reported', () => seen('breaks') > 3);
      if (faults.stalls > 0) await waitUntil('the stall is reported', () => seen('stalls') > 1);
      await equal(follower);
      set(GOOD_WIRE);
      await write(50);
      await equal(follower);
    });
  }

  it('join from a snapshot whose transfer keeps breaking', async () => {
    await write(500);
    await waitUntil('a snapshot is taken', () =>
      leader.storage.copies.snapshot(new AbortController().signal),
    );
    const [follower, [wire]] = await follow(99, overHttp);
    assert.ok(wire);
    wire.faults = { delayMs: 3, singleBytes: 100, breaks: 0.1, stalls: 0.03 };
    await write(200);
    await equal(follower);
    assert.ok(wire.counts.breaks + wire.counts.stalls > 0, 'the wire was bad');
  });
});
