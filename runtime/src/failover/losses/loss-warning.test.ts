import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../../contract/cluster-config.ts';
import { serve } from '../../net/peer-method.ts';
import { ForcedPromotions } from '../../replication/forced-promotions.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SimulatedNetwork } from '../../test-doubles/simulated/simulated-peers.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { leadershipMethods } from '../peer-methods.ts';
import { dismissLoss } from './dismiss-loss.ts';
import { LossWarning } from './loss-warning.ts';

const [A = '', B = '', SET = ''] = ['a', 'b', 'c'].map(
  (end) => `00000000-0000-4000-8000-00000000000${end}`,
);
const server = (uuid: string) => ({
  uri: `${uuid}:1`,
  http_uri: `${uuid}:2`,
  alias: uuid.slice(-1),
  replicaset_uuid: SET,
});
const topology = topologySchema.parse({
  servers: { [A]: server(A), [B]: server(B) },
  replicasets: { [SET]: { alias: 'rows', roles: [], failover_priority: [A, B] } },
  failover: { mode: 'disabled' },
});

function givenSet() {
  const [clock, random] = [new SimulatedClock(), new SeededRandom(1)];
  const network = new SimulatedNetwork({ clock, random });
  const newDisk = () => new SimulatedDisk({ clock, random, latencyMs: 0 });
  const start = async (uuid: string, volume = newDisk(), hasData = true) => {
    const [disk, peers] = [volume.mount(), network.peersFor(uuid)];
    const warning = new LossWarning({
      identity: { uuid },
      clock,
      disk,
      peers,
      storesData: () => hasData,
    });
    await warning.open(await ForcedPromotions.open(disk, undefined));
    warning.configure(topology);
    network.listen(
      `${uuid}:2`,
      new Map([serve(leadershipMethods.losses, (body) => warning.merge(body))]),
    );
    void warning.run(new AbortController().signal);
    return warning;
  };
  const settle = () => clock.advance(20_000);
  const dismiss = async (set = SET) =>
    (await Promise.all([dismissLoss(network.peersFor(A), topology, set), settle()]))[0];
  return { network, newDisk, start, settle, dismiss };
}

describe('the warning of lost writes', () => {
  it('outlasts a restart, and reaches a new member', async () => {
    const { newDisk, start, settle } = givenSet();
    const disk = newDisk();
    await (await start(A, disk)).raise(4);
    const members = [await start(A, disk), await start(B)];
    await settle();
    for (const member of members)
      assert.match(
        member.issues()[0]?.message ?? '',
        /may be missing.* "tonearm failover dismiss-loss rows"/,
      );
  });

  it('is dismissed for a member that returns later, and is raised again only by a new loss', async () => {
    const { newDisk, start, settle, dismiss } = givenSet();
    const a = await start(A);
    await a.raise(4);
    assert.deepEqual(await dismiss(), { term: 4, missed: ['b'] });
    const disk = newDisk();
    disk.plant(
      'possible-loss.json',
      new TextEncoder().encode('{"v":1,"lossTerm":4,"dismissedTerm":0}\n'),
    );
    const b = await start(B, disk);
    assert.equal(b.issues().length, 1);
    await settle();
    await a.raise(4);
    assert.deepEqual([...a.issues(), ...b.issues()], []);
    assert.deepEqual(await dismiss(), { term: null, missed: [] });
    await a.raise(5);
    assert.equal(a.issues().length, 1);
  });

  it('is not raised without data', async () => {
    const router = await givenSet().start(A, undefined, false);
    await router.raise(4);
    assert.deepEqual(router.issues(), []);
  });

  it('is not reported as dismissed by members that do not know the method, or for an unknown set', async () => {
    const { network, dismiss } = givenSet();
    network.listen(`${A}:2`, new Map());
    await assert.rejects(dismiss(), { code: 'PEER_UNREACHABLE' });
    await assert.rejects(givenSet().dismiss(A), { code: 'NOT_FOUND', field: 'replicaSetUuid' });
  });
});
