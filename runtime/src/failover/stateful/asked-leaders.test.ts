import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../../contract/cluster-config.ts';
import { SimulatedNetwork } from '../../test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { leadershipMethods } from '../peer-methods.ts';
import { AskedLeaders } from './asked-leaders.ts';

const uuidOf = (last: string): string => `00000000-0000-4000-8000-0000000000${last}`;
const [ROUTERS, STORAGES] = [uuidOf('aa'), uuidOf('bb')];
const [ROUTER, FOLLOWER, LEADER] = [uuidOf('01'), uuidOf('02'), uuidOf('03')];
const server = (uuid: string, set: string): object => ({
  uri: 'host:1',
  http_uri: `${uuid}:1`,
  alias: uuid,
  replicaset_uuid: set,
});
const topology = topologySchema.parse({
  servers: {
    [ROUTER]: server(ROUTER, ROUTERS),
    [FOLLOWER]: server(FOLLOWER, STORAGES),
    [LEADER]: server(LEADER, STORAGES),
  },
  replicasets: {
    [ROUTERS]: { alias: 'routers', roles: [], failover_priority: [ROUTER] },
    [STORAGES]: { alias: 'storages', roles: [], failover_priority: [FOLLOWER, LEADER] },
  },
});

function start() {
  const clock = new SimulatedClock();
  const network = new SimulatedNetwork({ clock, random: new SeededRandom(1) });
  const state = { isRead: false, questions: 0, changes: 0 };
  const listen = (uuid: string, leads?: number): void => {
    const report = async (): Promise<object> => {
      state.questions += 1;
      return leads === undefined ? {} : { leads };
    };
    network.listen(`${uuid}:1`, new Map([[leadershipMethods.report.name, report]]));
  };
  const asked = new AskedLeaders({
    clock,
    ttlMs: 2000,
    peers: network.peersFor(`${ROUTER}:1`),
    replicaSetUuid: ROUTERS,
    topology: () => topology,
    hasReadAppointments: () => state.isRead,
    onLeadersChange: () => {
      state.changes += 1;
    },
  });
  return { clock, state, listen, asked, ended: asked.run(new AbortController().signal) };
}

describe('a router that starts without the state provider', () => {
  it('asks until it has found the leader, and trusts the appointments once it has read them', async () => {
    const { clock, state, listen, asked, ended } = start();
    listen(FOLLOWER);
    await clock.advance(10_000);
    assert.equal(asked.get(STORAGES), undefined);
    listen(LEADER, 3);
    await clock.advance(10_000);
    assert.deepEqual([asked.get(STORAGES), state.changes], [{ uuid: LEADER, term: 3 }, 1]);
    const { questions } = state;
    await clock.advance(10_000);
    assert.equal(state.questions, questions);
    state.isRead = true;
    assert.equal(asked.get(STORAGES), undefined);
    await clock.advance(10_000);
    await ended;
  });

  it('asks nobody if it has read the appointments in time', async () => {
    const { clock, state, listen, ended } = start();
    listen(LEADER, 3);
    state.isRead = true;
    await clock.advance(10_000);
    await ended;
    assert.equal(state.questions, 0);
  });
});

describe('an instance of a large cluster that cannot read the appointments', () => {
  it('asks only for the leaders that it has looked up', async () => {
    const clock = new SimulatedClock();
    const sets = Array.from({ length: 40 }, (_, index) => uuidOf(String(10 + index)));
    const large = topologySchema.parse({
      servers: Object.fromEntries(sets.map((set) => [set, server(set, set)])),
      replicasets: Object.fromEntries(
        sets.map((set) => [set, { alias: set, roles: [], failover_priority: [set] }]),
      ),
    });
    const called: string[] = [];
    const asked = new AskedLeaders({
      clock,
      ttlMs: 2000,
      peers: { call: async (address) => ({ leads: called.push(address) }) },
      replicaSetUuid: ROUTERS,
      topology: () => large,
      hasReadAppointments: () => false,
      onLeadersChange: () => undefined,
    });
    const stop = new AbortController();
    const ended = asked.run(stop.signal);
    await clock.advance(20_000);
    assert.equal(called.length, 0);
    const wanted = uuidOf('33');
    assert.equal(asked.get(wanted), undefined);
    await clock.advance(20_000);
    assert.deepEqual([asked.get(wanted), called], [{ uuid: wanted, term: 1 }, [`${wanted}:1`]]);
    stop.abort();
    await ended;
  });
});
