/** Starts copies of members' data directories without the operator, in every failover mode. */
import assert from 'node:assert/strict';
import { after, afterEach, before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { settled } from '../../support/clusters/settled.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { application } from './fixtures/acknowledgement-application.ts';
import { etcd, type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

type Mode = 'stateful' | 'raft' | 'eventual' | 'disabled';

const isWritable = (one: SimulatedInstance): boolean =>
  one.isRunning && one.inside?.replicaSet?.isWritable === true;
const codesAt = (one: SimulatedInstance): readonly string[] =>
  one.inside?.proof.issues().map(({ code }) => code) ?? [];
const hasBeenInSync = (one: SimulatedInstance): boolean =>
  Number.isFinite(one.inside?.replicaSet?.replication.inSyncAgoMs);
const termOf = async (one: SimulatedInstance): Promise<number | undefined> =>
  (await one.status()).replicaSet?.term;

function editServers(through: SimulatedInstance, servers: readonly object[]): Promise<Response> {
  return fetch(`${through.url}/admin/topology`, {
    method: 'PATCH',
    headers: {
      authorization: `Basic ${btoa(`admin:${COOKIE}`)}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ servers }),
  });
}

/** A replica set, its copies, and a watch for two writable processes. */
class Copies {
  set!: SimulatedSet;
  readonly overlaps = new Set<string>();
  #copies: SimulatedInstance[] = [];
  #rows = 0;

  constructor(mode: Mode, instances: number, ttlSeconds = 2) {
    let watch: NodeJS.Timeout | undefined;
    before(async () => {
      const failover =
        mode === 'stateful' ? { provider: etcd('/test/'), ttlSeconds } : { failover: { mode } };
      this.set = await startReplicaSet(application, { instances, role: 'spaces', ...failover });
      await this.set.settled();
      if (mode === 'stateful' || mode === 'raft') watch = setInterval(() => this.#look(), 20);
    });
    afterEach(async () => {
      await this.stopCopies();
      assert.deepEqual([...this.overlaps], []);
    });
    after(async () => {
      clearInterval(watch);
      await this.set.stop();
    });
  }

  /** Returns an instance with a snapshot of the original's volume. On the same machine, that looks like a restart. */
  of(original: SimulatedInstance, isSameMachine = true): SimulatedInstance {
    const copy = new SimulatedInstance({ name: `copy-${world().time.nowMs}`, application });
    copy.volume.restore(original.volume.copy());
    if (isSameMachine)
      Object.defineProperty(copy.machine, 'bootId', { value: original.machine.bootId });
    this.#copies.push(copy);
    return copy;
  }

  async stopCopies(): Promise<void> {
    for (const copy of this.#copies.splice(0)) await copy.stop();
  }

  async write(leader: SimulatedInstance, space = 'usual'): Promise<number> {
    const id = ++this.#rows;
    const client = await this.set.connect(leader);
    try {
      await client.request(requestType.REPLACE, [
        [key.SPACE_NAME, space],
        [key.TUPLE, [id]],
      ]);
      return id;
    } finally {
      client.close();
    }
  }

  others(leader: SimulatedInstance): readonly SimulatedInstance[] {
    return this.set.instances.filter((one) => one !== leader);
  }

  #look(): void {
    const writable = [...this.set.instances, ...this.#copies].filter(isWritable);
    if (writable.length > 1) this.overlaps.add(writable.map(({ name }) => name).join(' and '));
  }
}

function reportsCopies(copies: Copies): void {
  it('reports a copy of the leader while both run, and the leader keeps its term', async () => {
    const leader = await copies.set.settled();
    const [term, copy] = [await termOf(leader), copies.of(leader)];
    copy.start();
    const all = [...copies.set.instances, copy];
    await waitUntil('all report it', () =>
      all.every((one) => codesAt(one).includes('identity-shared')),
    );
    const issue = (await leader.status()).issues.find(({ topic }) => topic === 'identity');
    assert.equal(issue?.level, 'critical');
    assert.ok(issue.message.includes(`${copy.name} at ${copy.addresses}`), issue.message);
    await copies.write(leader);
    await copy.killDataProcess();
    await waitUntil(
      'the issue has ended',
      () => copies.set.instances.flatMap(codesAt).length === 0,
    );
    assert.equal(await termOf(leader), term);
  });

  it('reports no copy after restarts, or for an instance at another address', async () => {
    const member = copies.set.instances.at(-1)!;
    const seen = new Set<string>();
    const moved = copies.of(member);
    const watch = setInterval(() => {
      for (const code of [...copies.set.instances, moved].flatMap(codesAt)) seen.add(code);
    }, 250);
    for (const runs of [member, moved, member]) {
      await member.crash();
      await moved.crash();
      runs.start();
      await sleep(4000);
    }
    clearInterval(watch);
    assert.deepEqual([...seen], []);
  });
}

function keepsOneLeader(copies: Copies): void {
  it('lets no copy lead while the original restarts with the same incarnation', async () => {
    const leader = await copies.set.settled();
    const copy = copies.of(leader);
    await copies.write(leader);
    await leader.crash();
    copy.start();
    await waitUntil('the copy says why it waits', () => codesAt(copy).includes('address-unproven'));
    assert.equal(copy.inside?.replicaSet?.failover.current().kind, 'none');
    leader.start();
    await copies.write(await copies.set.settled());
    assert.equal((await leader.status()).incarnation, (await copy.status()).incarnation);
  });
}

function countsNoCopy(copies: Copies): void {
  it("counts neither the rows nor the vote of a follower's copy", async () => {
    const leader = await copies.set.settled();
    const followers = copies.others(leader);
    const copy = copies.of(followers[0]!);
    copy.start();
    await waitUntil('the copy has the rows', () => copy.inside?.replicaSet?.hasFollowed);
    for (const follower of followers) follower.pause();
    const write = copies.write(leader, 'safe').then(
      () => 'acknowledged',
      () => 'failed',
    );
    assert.notEqual(await Promise.race([write, sleep(3000)]), 'acknowledged');
    for (const follower of followers) follower.resume();
    await write;
  });

  it("lets no copy of the leader respond at a follower's address", async () => {
    const leader = await copies.set.settled();
    const [follower, third] = copies.others(leader) as [SimulatedInstance, SimulatedInstance];
    await follower.stop();
    const own = follower.volume.copy();
    follower.volume.restore(leader.volume.copy());
    follower.start();
    await copies.write(leader, 'safe');
    await sleep(2000);
    await leader.crash();
    await sleep(6000);
    assert.equal(follower.inside?.replicaSet?.failover.current().kind, 'none');
    assert.equal(isWritable(third), false, 'The copy has made a majority.');
    await follower.stop();
    follower.volume.restore(own);
    for (const one of [follower, leader]) one.start();
    await copies.write(await copies.set.settled());
  });
}

function followsWhenMoved(copies: Copies): void {
  it('lets a moved follower replicate and serve reads, without counting it as in sync', async () => {
    const leader = await copies.set.settled();
    const [follower] = copies.others(leader) as [SimulatedInstance];
    const [term, moved] = [await termOf(leader), copies.of(follower)];
    const id = await copies.write(leader);
    await follower.stop();
    moved.start();
    const { uuid } = await moved.comesTo('RolesConfigured');
    const client = await copies.set.connect(moved);
    const hasRow = async (): Promise<boolean> =>
      (
        await client.request(requestType.SELECT, [
          [key.SPACE_NAME, 'usual'],
          [key.KEY, [id]],
          [key.LIMIT, 1],
        ])
      ).length === 1;
    await waitUntil('it has the row', hasRow).finally(() => client.close());
    // The application has a synchronous space, so a set of two has no majority now.
    const write = copies.write(leader, 'safe');
    await (copies.set.instances.length > 2 ? write : assert.rejects(write, /must be in sync/));
    await sleep(3000);
    const { followers = [] } = (await leader.status()).replicaSet ?? {};
    const seen = followers.find((one) => one.uuid === uuid) ?? assert.fail();
    assert.ok(seen.idleMs >= 3000, 'The leader has counted a pull.');
    // A leader keeps a majority in its in-sync set, even if those members are down.
    assert.equal(seen.isInSync, copies.set.instances.length === 2);
    assert.equal(moved.inside?.replicaSet?.hasFollowed, true);
    assert.equal(hasBeenInSync(moved), false);
    assert.equal(await termOf(leader), term);
    await moved.stop();
    follower.start();
  });
}

/** It must be the last test of its suite, because the instances stay at their new addresses. */
function movesAll(copies: Copies): void {
  it('serves again once one edit has corrected the addresses of all instances', async () => {
    await copies.write(await copies.set.settled());
    for (const one of copies.set.instances) await one.stop();
    const moved: SimulatedInstance[] = [];
    const servers: object[] = [];
    for (const original of copies.set.instances) {
      const one = copies.of(original);
      one.start();
      moved.push(one);
      servers.push({ uuid: (await one.comesTo('RolesConfigured')).uuid, uri: one.addresses });
    }
    const response = await editServers(moved[0]!, servers);
    assert.equal(response.status, 200, await response.text());
    await copies.write(await settled('the moved replica set', moved), 'safe');
  });
}

describeSimulated('copied identities in mode stateful', () => {
  const copies = new Copies('stateful', 3);
  reportsCopies(copies);
  keepsOneLeader(copies);
  countsNoCopy(copies);
  followsWhenMoved(copies);

  it('keeps a leader on peer leases, although its copy can reach the state provider', async () => {
    const leader = await copies.set.settled();
    const [term, copy] = [await termOf(leader), copies.of(leader)];
    for (const { name } of copies.set.instances) world().network.cut(name, 'etcd');
    await waitUntil('peer leases', async () => (await leader.status()).replicaSet?.peerLeases);
    copy.start();
    await sleep(10_000);
    await copies.write(leader);
    await copy.killDataProcess();
    assert.deepEqual(
      world()
        .etcd.leases()
        .map((lease) => [lease.term, lease.released]),
      [[term, false]],
    );
    world().network.healCuts();
  });

  it('gives the address to a copy only once the original has stopped', async () => {
    const leader = await copies.set.settled();
    const [follower] = copies.others(leader) as [SimulatedInstance];
    const copy = copies.of(follower);
    copy.start();
    const { uuid } = await copy.comesTo('RolesConfigured');
    const move = (): Promise<Response> => editServers(leader, [{ uuid, uri: copy.addresses }]);
    assert.match(await (await move()).text(), /still runs at/);
    await follower.stop();
    assert.equal((await move()).status, 200);
    await copies.write(leader);
    await waitUntil('the copy is in sync', () => hasBeenInSync(copy));

    // The old directory has the old config, by which it is at the right address.
    follower.start();
    await waitUntil('it reports its twin', () => codesAt(follower).includes('identity-shared'));
    assert.equal(hasBeenInSync(follower), false);
  });
});

describeSimulated('copied identities of a single member with a long lease', () => {
  const copies = new Copies('stateful', 1, 60);
  keepsOneLeader(copies);

  it('leads again after a crash without waiting for its lease or its lock', async () => {
    const leader = await copies.set.settled();
    await leader.crash();
    leader.start();
    await waitUntil('it leads', () => isWritable(leader), 5000);
  });

  it('leaves the lease to the original if a copy on another machine gets its address', async () => {
    const leader = await copies.set.settled();
    const copy = copies.of(leader, false);
    const { network } = world();
    const ends = (['port', 'httpPort'] as const).map((port) =>
      network.forward(`127.0.0.1:${leader[port]}`, () => `127.0.0.1:${copy[port]}`),
    );
    network.resetConnections(leader.name);
    copy.start();
    await waitUntil('the copy leads', () => isWritable(copy), 200_000);
    assert.equal(leader.inside?.proof.isProven, false);
    for (const end of ends) end();
  });
});

describeSimulated('copied identities in mode raft', () => {
  const copies = new Copies('raft', 3);
  reportsCopies(copies);
  keepsOneLeader(copies);
  countsNoCopy(copies);
  followsWhenMoved(copies);
  movesAll(copies);
});

describeSimulated('a restart in mode stateful', () => {
  const copies = new Copies('stateful', 2);

  it('needs no witness although the state provider has lost its data', async () => {
    const leader = await copies.set.settled();
    for (const one of copies.set.instances) await one.crash();
    world().etcd.store.forget();
    leader.start();
    await waitUntil('it is proven', () => leader.inside?.proof.isProven);
    for (const one of copies.others(leader)) one.start();
  });

  movesAll(copies);
});

describeSimulated('the only instance of a cluster in mode raft', () => {
  const copies = new Copies('raft', 1);

  it('leads after a restart although it cannot reach its own address', async () => {
    const leader = await copies.set.settled();
    await leader.stop();
    const end = world().network.forward(`127.0.0.1:${leader.httpPort}`, () => undefined);
    leader.start();
    await waitUntil('it leads', () => isWritable(leader));
    end();
  });

  movesAll(copies);
});

describeSimulated('copied identities in a replica set that is too small for Raft', () => {
  const copies = new Copies('raft', 2);
  keepsOneLeader(copies);
  followsWhenMoved(copies);
});

for (const mode of ['eventual', 'disabled'] as const) {
  describeSimulated(`copied identities in mode ${mode}`, () => reportsCopies(new Copies(mode, 2)));
}
