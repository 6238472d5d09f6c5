/**
 * Changes the failover mode, the state provider and its credentials under writes, and kills a leader in the modes without
 * a provider. No acknowledged write may be lost, except by the kill in mode `eventual`.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { EtcdStateProvider } from '../../runtime/src/state-provider/adapters/etcd/etcd-state-provider.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { ROWS } from '../soak/crash-rounds.ts';
import { type Loads, RowWriters } from '../soak/row-writers.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';
import { type EtcdCluster, findEtcd, startEtcdCluster } from '../support/servers/etcd.ts';
import { startStateboard } from '../support/servers/stateboard.ts';
import { isSoak } from '../support/soak.ts';
import { despite, waitUntil } from '../support/wait-until.ts';

const binary = findEtcd();
const skip = binary === undefined && 'etcd is not installed';
const PREFIX = '/live/';
/** Nothing listens on this port. */
const NOWHERE = 'http://127.0.0.1:1';
/** The IPROTO errors of an instance that is no longer the leader, or lost leadership during the request. */
const DEPOSED = /\berror (7|78|116):/;
const FAILOVER_SECONDS = 3;

const userOf = (username: string): object => ({ username, password: 'secret' });

const hasCaughtUp = ({ workdir }: { workdir: string }): boolean =>
  /"soundIncarnation":[1-9]/.test(readFileSync(path.join(workdir, 'data/raft.json'), 'utf8'));

describe('a running cluster', { skip }, () => {
  const running = new AsyncDisposableStack();
  let etcd: EtcdCluster;
  let set: ReplicaSet;
  let writers: RowWriters;

  const etcdAt = (endpoints: readonly string[], more: object = {}) => ({
    kind: 'etcd' as const,
    endpoints: [...endpoints],
    prefix: PREFIX,
    ...more,
  });
  const patch = (failover: object) =>
    set.instances[0]!.request('PATCH', '/admin/failover', failover);

  before(async () => {
    etcd = running.adopt(await startEtcdCluster(binary!, 1), (cluster) => cluster.stop());
    const provider = etcdAt(etcd.endpoints);
    // The instances get a proxy that does not exist, so the test would fail if they used it to reach etcd.
    const environment = { https_proxy: NOWHERE, no_proxy: '' };
    const options = { instances: 3, application: ROWS, role: 'soak.rows', provider, environment };
    set = running.adopt(await ReplicaSet.start({ ...options, ttlSeconds: 2 }), (started) =>
      started.stop(),
    );
    writers = new RowWriters(set, new SeededRandom(1));
    await waitUntil('all know that all can change the provider', async () => {
      const replies = await Promise.all(
        set.instances.map((instance) => instance.request('GET', '/admin/status?extended=true')),
      );
      return replies.every(({ body }) =>
        (body as { clusterCapabilities: string[] }).clusterCapabilities.includes('provider-change'),
      );
    });
  });
  after(() => running.disposeAsync());

  async function change(failover: object): Promise<void> {
    const { status, body } = await patch(failover);
    assert.equal(status, 200, JSON.stringify(body));
    // The test waits for each instance by sending it an empty config change, which returns only after the instance has
    // applied all earlier changes.
    for (const instance of set.instances) {
      await instance.request('PATCH', '/admin/config', { sections: {} });
    }
  }

  /** The check is retried, because a new failover mode may cause a switchover, during which reads are rejected. */
  async function finish(load: Loads): Promise<void> {
    await load.finish();
    const { violations } = await waitUntil(
      'the rows can be read',
      despite([DEPOSED], () => writers.check()),
    );
    assert.deepEqual(violations, []);
  }

  /** A load ends at its first rejection, so it starts again if it meets the switchover of the previous change. */
  function startLoad(): Promise<Loads> {
    return waitUntil('a leader accepts the load', async () => {
      const load = await writers.load(await set.settled(), 'steady');
      await waitUntil('it writes', () => load.acknowledgements > 20 || load.refusals.length > 0);
      if (load.acknowledgements > 20) return load;
      for (const refusal of load.refusals) assert.match(refusal, DEPOSED);
      await finish(load);
      return undefined;
    });
  }

  async function underWrites(work: () => Promise<void>): Promise<Loads> {
    const load = await startLoad();
    await work();
    await finish(load);
    return load;
  }

  async function assertUndisturbed(work: () => Promise<void>): Promise<void> {
    const leader = await set.settled();
    const term = (await leader.status()).replicaSet?.term;
    const load = await underWrites(work);
    assert.deepEqual([load.refusals, load.surprises], [[], []]);
    const view = (await leader.status()).replicaSet;
    assert.deepEqual([view?.term, view?.writable, view?.peerLeases], [term, true, false]);
  }

  it('rejects a provider that cannot be reached', async () => {
    await assertUndisturbed(async () => {
      const { body } = await patch({ state_provider: etcdAt([NOWHERE]) });
      assert.match(JSON.stringify(body), /new state provider cannot be used/);
    });
  });

  it('keeps its leader when the endpoints change', async () => {
    await assertUndisturbed(() => change({ state_provider: etcdAt([NOWHERE, ...etcd.endpoints]) }));
  });

  it('accepts new credentials after the old ones were revoked', async () => {
    const admin = new Etcd3({ hosts: [...etcd.endpoints] });
    const role = await admin.role('shop').create();
    await role.grant({ permission: 'Readwrite', range: admin.range({ prefix: PREFIX }) });
    for (const name of ['one', 'two'])
      await (await admin.user(name).create('secret')).addRole(role);
    admin.close();
    await underWrites(async () => {
      await etcd.enableAuthentication('root-secret');
      await change({ state_provider: etcdAt(etcd.endpoints, userOf('one')) });
    });
  });

  it('keeps its leader when the credentials are rotated', async () => {
    await assertUndisturbed(async () => {
      await change({ state_provider: etcdAt(etcd.endpoints, userOf('two')) });
      const auth = { username: 'root', password: 'root-secret' };
      const root = new Etcd3({ hosts: [...etcd.endpoints], auth });
      await root.user('one').delete();
      root.close();
      // The wait is longer than the lease TTL, which forces the leader to renew its lease with the new credentials.
      await sleep(3000);
      await change({ immunity_timeout: 14 });
    });
    // etcd 3.6 shows its status only to root. The health check of another user must not report that as an outage.
    const client = new EtcdStateProvider(etcdAt(etcd.endpoints, userOf('two')));
    assert.deepEqual(await client.check({ timeoutMs: 10_000 }), []);
    await client.close();
  });

  it('moves to another provider, and away from one that is gone', async () => {
    const board = await startStateboard();
    await underWrites(() => change({ state_provider: board.provider('/moved/') })).finally(() =>
      board.stop('SIGKILL'),
    );
    etcd = running.adopt(await startEtcdCluster(binary!, 1), (cluster) => cluster.stop());
    await underWrites(() => change({ state_provider: etcdAt(etcd.endpoints) }));
  });

  it('switches through every failover mode, and in a soak between every pair of modes', async () => {
    const [s, r, e, d] = ['stateful', 'raft', 'eventual', 'disabled'];
    for (const mode of [r, e, d, s, ...(isSoak ? [e, r, d, e, s, d, r, s] : [])]) {
      await underWrites(() => change({ mode })).catch((cause: unknown) => {
        throw new Error(`on the change to ${mode}`, { cause });
      });
    }
  });

  /** Kills the leader under writes, checks its successor's rows, writes there, and lets the old leader return. */
  async function killLeader(mode: 'raft' | 'eventual'): Promise<void> {
    await underWrites(() => change({ mode, failover_timeout: FAILOVER_SECONDS }));
    if (mode === 'eventual')
      await set.wait(
        'the first of the priority leads',
        async () => (await set.settled()) === set.instances[0],
      );
    // Until a heartbeat has confirmed that the members have caught up, an election needs the vote of the leader too.
    else await set.wait('all members have caught up', () => set.instances.every(hasCaughtUp));
    const load = await startLoad();
    const old = await set.leader();
    assert.deepEqual(load.refusals, []);
    await old.crash();
    await load.finish();
    // The leader acknowledges alone in this mode, so only the rows of earlier loads, which all members had, must survive.
    if (mode === 'eventual') writers.forgetAcknowledgements();
    const successor = await set.leader();
    const { rows, violations } = await writers.read(successor);
    assert.deepEqual([...violations, ...writers.settle(rows).violations], []);
    const next = await writers.load(successor, 'steady');
    await set.wait('the successor acknowledges writes', () => next.acknowledgements > 20);
    old.start();
    await finish(next);
    assert.deepEqual([load.surprises, next.surprises], [[], []]);
  }

  it('replaces a leader that is killed in mode raft, and loses no acknowledged write', () =>
    killLeader('raft'));

  it('replaces a leader that is killed in mode eventual, and all members end with the same rows', () =>
    killLeader('eventual'));
});
