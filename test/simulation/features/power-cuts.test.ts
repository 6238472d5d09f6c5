/** A power cut loses no acknowledged write and raises no issue, unless a member does not really sync. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { defineRole } from '@tonearm/runtime/role';
import { SHORT_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { eventually } from '../../support/wait-until.ts';
import { etcd, type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import type { SimulatedInstance as Member } from './support/simulated-instance.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const rows = defineRole({
  name: 'rows',
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'rows',
      format: [{ name: 'id', type: 'unsigned' }],
      indexes: [{ name: 'primary', parts: ['id'] }],
    });
  },
});

type Mode = 'stateful' | 'raft' | 'disabled' | 'eventual';
let started = 0;

class Cluster implements AsyncDisposable {
  readonly set: SimulatedSet;
  readonly acknowledged: number[] = [];
  #next = 0;

  private constructor(set: SimulatedSet) {
    this.set = set;
  }

  static async start(mode: Mode, instances: number): Promise<Cluster> {
    const failover =
      mode === 'stateful' ? { provider: etcd(`/${++started}/`) } : { failover: { mode } };
    const cluster = new Cluster(
      await startReplicaSet(
        { appName: 'power-cuts', roles: [rows] },
        { instances, role: 'rows', ttlSeconds: SHORT_LEASE_SECONDS, ...failover },
      ),
    );
    await cluster.write(await cluster.set.settled());
    await sleep(4000);
    return cluster;
  }

  async members(): Promise<readonly [leader: Member, ...followers: Member[]]> {
    const leader = await this.set.settled();
    return [leader, ...this.set.instances.filter((one) => one !== leader)];
  }

  async write(leader: Member, ack?: 'local'): Promise<void> {
    const id = ++this.#next;
    await leader.inside!.replicaSet!.storage.write((tx) => tx.insert('rows', [id]), { ack });
    this.acknowledged.push(id);
  }

  /** Cuts the power of all members during a write that `hung` have not synced, and that they lose. */
  async cutPower(leader: Member, hung: readonly Member[]): Promise<void> {
    for (const { volume } of hung) volume.hang('syncs');
    this.write(leader).catch(() => undefined);
    await sleep(100);
    for (const { machine, volume } of this.set.instances) {
      for (const file of volume.disk.files.values()) file.truncate(file.durable);
      machine.cutPower();
      volume.heal();
      machine.boot();
    }
    // Without this, a member that is not started yet would count as crashed.
    for (const member of this.set.instances) await member.crash();
  }

  /** The others return only when one of `first` leads. */
  async restart(...first: readonly Member[]): Promise<void> {
    for (const member of first) member.start();
    await this.set.wait('one of them leads', async () =>
      first.some((one) => one.inside?.replicaSet?.storage.isWritable),
    );
    for (const member of this.set.instances) if (!member.isRunning) member.start();
  }

  async missing(): Promise<readonly number[]> {
    const found = (await this.set.rowsAt(await this.set.settled(), 'rows')).flat();
    return this.acknowledged.filter((id) => !found.includes(id));
  }

  async warnings(): Promise<readonly string[]> {
    const statuses = await Promise.all(this.set.instances.map((one) => one.status()));
    const messages = statuses.flatMap(({ issues }) => issues.map(({ message }) => message));
    return messages.filter((message) => !message.startsWith('With failover mode eventual'));
  }

  async requireWhole(): Promise<void> {
    assert.deepEqual(await this.missing(), []);
    await eventually('no issue is left', async () => assert.deepEqual(await this.warnings(), []));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.set.stop();
  }
}

async function lostFilesOf({ inside }: Member): Promise<number> {
  return (await inside!.replicaSet!.storage.copies.store.lost.files()).length;
}

async function restartInMode(member: Member, mode: string): Promise<void> {
  await member.stop();
  member.application = { ...member.application, options: { wal_mode: mode } };
  member.start();
}

describeSimulated('a power cut of all members', () => {
  for (const [mode, instances] of [
    ['stateful', 2],
    ['disabled', 2],
    ['raft', 3],
  ] as const) {
    it(`raises no issue on a follower that was ahead of its leader's disk, in mode ${mode}`, async () => {
      await using cluster = await Cluster.start(mode, instances);
      const [leader, ahead, ...others] = await cluster.members();
      await cluster.cutPower(leader, [leader, ...others]);
      await cluster.restart(leader, ...others);
      await cluster.requireWhole();
      assert.equal(await lostFilesOf(ahead!), 1);
    });
  }

  for (const [mode, instances] of [
    ['stateful', 2],
    ['raft', 3],
  ] as const) {
    it(`raises no issue on a leader that alone had synced a row, in mode ${mode}`, async () => {
      await using cluster = await Cluster.start(mode, instances);
      const [leader, ...followers] = await cluster.members();
      await cluster.cutPower(leader, followers);
      await cluster.restart(...followers);
      await cluster.requireWhole();
      assert.equal(await lostFilesOf(leader), 1);
    });
  }

  for (const mode of ['eventual', 'disabled'] as const) {
    it(`keeps what the leader alone has acknowledged if all return, in mode ${mode}`, async () => {
      await using cluster = await Cluster.start(mode, 2);
      const [leader, follower] = await cluster.members();
      follower!.volume.hang('syncs');
      await cluster.write(leader, 'local');
      await cluster.cutPower(leader, [leader]);
      await cluster.restart(leader, follower!);
      await cluster.requireWhole();
    });
  }

  it('does not let a leader resume once it has asked a follower that is ahead to lead', async () => {
    await using cluster = await Cluster.start('disabled', 2);
    const [leader, ahead] = await cluster.members();
    await cluster.cutPower(leader, [leader]);
    // The former leader dies before it hears that its request was granted.
    ahead!.start();
    leader.start();
    while (!ahead!.inside?.replicaSet?.storage.isWritable) await sleep(1);
    await leader.crash();
    await cluster.write(ahead!);
    await ahead!.crash();
    leader.start();
    await sleep(60_000);
    assert.equal(leader.inside?.replicaSet?.storage.isWritable, false);
    ahead!.start();
    await cluster.requireWhole();
  });

  it('warns of a write with ack: local if a follower that lacks it returns first', async () => {
    await using cluster = await Cluster.start('stateful', 2);
    const [leader, follower] = await cluster.members();
    follower!.volume.hang('syncs');
    await cluster.write(leader, 'local');
    await cluster.cutPower(leader, [leader]);
    await cluster.restart(follower!);
    assert.deepEqual(await cluster.missing(), [2]);
    assert.match((await cluster.warnings()).join(), /1 rows of term \d+ are not in the data/);
  });

  it('lets only the member that syncs lead, if the other has wal_mode write', async () => {
    await using cluster = await Cluster.start('stateful', 2);
    await restartInMode((await cluster.members())[1]!, 'write');
    const [leader, cache] = await cluster.members();
    await cluster.write(leader);
    await cluster.cutPower(leader, []);
    cache!.start();
    await sleep(10_000);
    assert.equal(cache!.inside?.replicaSet?.storage.isWritable, false);
    await cluster.restart(leader);
    await cluster.requireWhole();
  });

  it('warns of missing writes if all members have wal_mode write', async () => {
    await using cluster = await Cluster.start('stateful', 2);
    for (const member of (await cluster.members()).toReversed()) {
      await restartInMode(member, 'write');
      await cluster.set.settled();
    }
    const [leader] = await cluster.members();
    await cluster.write(leader);
    await cluster.cutPower(leader, []);
    await cluster.restart(...cluster.set.instances);
    assert.deepEqual(await cluster.missing(), [2, 3]);
    await eventually('the warning', async () =>
      assert.match((await cluster.warnings()).join(), /dismiss-loss/),
    );
  });

  for (const [mode, instances] of [
    ['stateful', 2],
    ['raft', 3],
    ['disabled', 1],
  ] as const) {
    it(`comes back and warns if every disk has lied about a sync, in mode ${mode}`, async () => {
      await using cluster = await Cluster.start(mode, instances);
      const [leader] = await cluster.members();
      const segments = cluster.set.instances.map(({ volume }) => {
        const { path, bytes } = volume.files().findLast((one) => one.path.endsWith('.xlog'))!;
        return { volume, path, bytes };
      });
      await cluster.write(leader);
      await sleep(4000);
      await cluster.cutPower(leader, []);
      for (const { volume, path, bytes } of segments)
        volume.write(path, volume.read(path)!.subarray(0, bytes));
      await cluster.restart(...cluster.set.instances);
      assert.deepEqual((await cluster.missing()).slice(0, 1), [2]);
      await eventually('the warning', async () =>
        assert.match((await cluster.warnings()).join(), /dismiss-loss/),
      );
    });
  }
});

describeSimulated("a follower that is ahead of its leader's hung disk", () => {
  for (const [mode, instances] of [
    ['eventual', 2],
    ['raft', 3],
  ] as const) {
    it(`takes over, in mode ${mode}`, async () => {
      await using cluster = await Cluster.start(mode, instances);
      const [leader, ...followers] = await cluster.members();
      leader.volume.hang('syncs');
      cluster.write(leader).catch(() => undefined);
      await sleep(60_000);
      const successor = followers.find((one) => one.inside!.replicaSet!.storage.isWritable);
      leader.volume.heal();
      await cluster.write(successor ?? assert.fail('Nobody has taken over.'));
      assert.deepEqual(await cluster.missing(), []);
    });
  }
});

describeSimulated('a leader that returns on an older volume, in mode disabled', () => {
  it('makes a restarted follower warn of the acknowledged rows that it gives up', async () => {
    await using cluster = await Cluster.start('disabled', 2);
    const [leader, follower] = await cluster.members();
    const older = leader.volume.copy();
    await cluster.write(leader);
    await sleep(5000);
    await cluster.cutPower(leader, []);
    leader.volume.restore(older);
    await cluster.restart(leader);
    assert.deepEqual((await cluster.missing()).slice(0, 1), [2]);
    const { issues } = await follower!.status();
    assert.ok(issues.some(({ topic }) => topic === 'lost-rows'));
  });
});
