/** Tests that an erasure outlasts failovers, bucket moves and merges, and can be repeated after a restore. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { API_GROUP_VERSION as apiVersion } from '@tonearm/operator/internal/api';
import { connect } from '@tonearm/runtime/client';
import { clusterConfigSchema, topologySchema } from '@tonearm/runtime/internal/contract';
import {
  defineRole,
  defineSpace,
  job,
  mutation,
  mutationJob,
  query,
  type Transaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { EarlySecret } from '../../../runtime/src/admin/keys/erasure/early-secret.ts';
import { Intents } from '../../../runtime/src/functions/steps/intents.ts';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { eventually } from '../../support/wait-until.ts';
import { startCluster } from './support/clusters.ts';
import { operatedCluster, SimulatedOperatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const BUCKETS = 30;
const WAIT_MS = 60_000;
const directory = '/backups';
const KEYS = Array.from({ length: 300 }, (_, number) => `k${number}`);
const keysIn = (bucketId: number): string[] =>
  KEYS.filter((key) => bucketIdStrCrc32([key], BUCKETS) === bucketId);
/** Ann and Amy share a bucket of the replica set `a`. Bob's is on `b`. */
const [ANN = '', AMY = ''] = keysIn(1);
const [BOB = ''] = keysIn(BUCKETS);

const visits = defineSpace({
  name: 'visit',
  fields: { user_id: 'string', number: 'unsigned' },
  primaryKey: ['user_id', 'number'],
  shardingKey: ['user_id'],
});
const invoices = defineSpace({
  name: 'invoice',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const remind = job({ name: 'remind', run: () => undefined });
const byUser = { input: z.string(), by: (user: string) => user };
const addVisit = (tx: Transaction, user_id: string) =>
  tx(visits).insert({ user_id, number: tx(visits).count() });
const visitStep = mutation({ ...byUser, run: addVisit });
const credit = mutationJob({ name: 'credit', ...byUser, run: () => undefined });
const pair = { input: z.object({ user: z.string(), other: z.string() }), by: 'user' } as const;
const people = defineRole({
  name: 'people',
  dependencies: ['crud-storage', 'crud-router'],
  spaces: [visits, invoices],
  jobs: [credit, remind],
  steps: { visitStep },
  functions: {
    visit: mutation({ ...byUser, run: addVisit }),
    count: query({ ...byUser, run: (tx) => tx(visits).count() }),
    erase: mutation({ ...byUser, run: (tx) => tx.erase([visits]) }),
    pay: mutation({
      ...pair,
      run: (tx, { other }) => tx.enqueue(credit, other, { delayMs: 3_600_000 }),
    }),
    bill: mutation({
      ...byUser,
      run(tx, id) {
        tx(invoices).insert({ id });
        return tx.enqueue(remind, undefined, { delayMs: 3_600_000 });
      },
    }),
    invite: mutation({ ...pair, run: (tx, { other }) => tx.call(visitStep, other) }),
  },
});
const application = { appName: 'people', roles: [people] };

async function openSite(t: TestContext) {
  const cluster = await startCluster(application, {
    replicaSets: [
      { name: 'router', roles: ['failover-coordinator'] },
      ...['a', 'b'].map((name) => ({ name, roles: ['people'], instances: 2 })),
    ],
    failover: 'stateful',
    bucketCount: BUCKETS,
    config: {
      'tonearm.backup': {
        destination: { kind: 'directory', path: directory },
        archive_interval: 1,
      },
    },
  });
  const { addresses, password } = cluster;
  const client = await connect({ addresses, password, timeoutMs: WAIT_MS });
  t.after(async () => {
    await client.close();
    await cluster.stop();
  });
  const role = client.role<typeof people>('people');
  for (const user of [ANN, AMY, BOB]) await role.visit(user, { idempotencyKey: 'first' });
  const run = (...args: string[]) => runTonearm(cluster, args);
  return {
    ...{ cluster, role, run },
    tonearm: async (...args: string[]): Promise<string> => outputOf(await run(...args)),
    refusal: async (...args: string[]): Promise<string> => {
      const { exitCode, problems } = await run(...args);
      assert.notEqual(exitCode, 0);
      return problems;
    },
  };
}

/** Returns the present time once the archive has it. */
async function archivedTime(): Promise<string> {
  await sleep(100);
  const time = new Date().toISOString();
  await sleep(5000);
  return time;
}

describeSimulated('an erased key', () => {
  it('stays erased through a leader kill and a bucket move, until an admin insists', async (t) => {
    const { cluster, role, tonearm, refusal } = await openSite(t);
    await tonearm('backup', 'create');
    const before = await archivedTime();
    assert.match(await refusal('key', 'erase', ANN), /visit +1\nStored results: 1\n[^]*--yes/);
    assert.match(await tonearm('key', 'erase', ANN, '--dry-run'), /would be erased/);
    assert.equal(await role.count(ANN), 1);
    assert.match(await tonearm('key', 'erase', ANN, '--yes'), /was erased\.\n.*\nvisit +1\n/);

    const killed = await cluster.killLeader('a');
    killed.start();
    await cluster.waitUntilHealthy();
    const { sections } = clusterConfigSchema.parse(
      bodyOf(await cluster.request('GET', '/admin/cluster-config?secrets=shown')),
    );
    const topology = topologySchema.parse(sections['topology']);
    Object.values(topology.replicasets).find(({ alias }) => alias === 'a')!.weight = 0;
    await cluster.patchConfig({ topology });
    await eventually('the bucket has moved', async () =>
      assert.match(await tonearm('key', 'show', ANN), /on b\.\n[^]*Erased from visit at 20/),
    );

    await assert.rejects(role.visit(ANN, { idempotencyKey: 'first' }), { code: 'KEY_ERASED' });
    assert.equal((await role.visit(AMY, { idempotencyKey: 'first' })).number, 0);
    const restore = ['key', 'restore', ANN, '--dry-run', '--time'];
    assert.match(await refusal(...restore, before), /was erased at 20.*--force/);
    assert.match(await refusal('key', 'export', ANN, '--time', before), /was erased at/);
    assert.match(await tonearm(...restore, before, '--force'), /visit +1 +0 +0/);
    assert.match(await tonearm('key', 'restore', AMY, '--time', before), /already has the rows/);
    assert.match(await tonearm('events', '-o', 'json'), /"force": "true"/);

    // Whoever gets the key next can be restored as usual.
    await role.visit(ANN);
    const later = await archivedTime();
    await role.visit(ANN);
    assert.match(await tonearm(...restore, later), /visit +0 +0 +1/);
  });
});

describeSimulated('a key', () => {
  it('is erased once by a mutation whose leader dies at any moment', async (t) => {
    const { cluster, role } = await openSite(t);
    for (const delayMs of [0, 1, 2, 4]) {
      await role.visit(ANN);
      const [rows, leader] = [await role.count(ANN), await cluster.leader('a')];
      const erasing = role.erase(ANN);
      await sleep(delayMs);
      await leader.kill();
      assert.deepEqual([await erasing, await role.count(ANN), await role.count(AMY)], [rows, 0, 1]);
      leader.start();
      await cluster.waitUntilHealthy();
    }
  });
});

describeSimulated('the first erasure, where a change of the config needs every instance,', () => {
  /** Without `isNew`, the cluster starts without the secret, as if an earlier release or the operator had created it. */
  async function openPair(t: TestContext, isNew: boolean) {
    if (!isNew) t.mock.method(EarlySecret.prototype, 'addTo', (sections: object) => sections);
    const cluster = await startCluster(application, {
      replicaSets: [{ name: 'a', roles: ['people'], instances: 2 }],
      failover: 'disabled',
      bucketCount: BUCKETS,
    });
    const [leader, follower] = [cluster.instance('a-0'), cluster.instance('a-1')];
    const { password } = cluster;
    const client = await connect({ addresses: `localhost:${leader.port}`, password });
    t.after(async () => {
      await client.close();
      await cluster.stop();
    });
    const role = client.role<typeof people>('people');
    const loseFollower = async (): Promise<void> => {
      await follower.kill();
      await role.visit(ANN, { timeoutMs: WAIT_MS });
    };
    return { role, follower, loseFollower };
  }

  it('works in a new cluster while a follower is down', async (t) => {
    const { role, loseFollower } = await openPair(t, true);
    await loseFollower();
    assert.equal(await role.erase(ANN), 1);
  });

  it('works in an older cluster that has been complete for a while', async (t) => {
    const { role, loseFollower } = await openPair(t, false);
    await sleep(100_000);
    await loseFollower();
    assert.equal(await role.erase(ANN), 1);
  });

  it('otherwise names the instance that it waits for, and says that nothing was erased', async (t) => {
    const { role, follower, loseFollower } = await openPair(t, false);
    await loseFollower();
    await assert.rejects(role.erase(ANN, { timeoutMs: WAIT_MS }), {
      message: /^Nothing was written.*Nothing was erased.*a-1/,
    });
    follower.start();
    assert.equal(await role.erase(ANN, { timeoutMs: WAIT_MS }), 1);
  });
});

describeSimulated('a key with rows in a bucket of another replica set', () => {
  it('loses them although the leader there dies', async (t) => {
    const { cluster, role, tonearm } = await openSite(t);
    const crud = async (name: string, body: object): Promise<unknown> =>
      bodyOf(
        await cluster.instance('a-0').request('POST', `/crud/${name}`, { space: 'visit', ...body }),
      );
    const opts = { bucket_id: BUCKETS };
    await crud('insert_object', { object: { user_id: ANN, number: 9 }, opts });
    const leader = await cluster.leader('b');
    const erasing = tonearm('key', 'erase', ANN, '--yes');
    await leader.kill();
    assert.match(await erasing, /visit +2\nOf these, in other buckets than the key's own: 1\n/);
    leader.start();
    await cluster.waitUntilHealthy();
    assert.deepEqual([await crud('len', {}), await role.count(BOB)], [{ value: 2 }, 1]);
  });
});

describeSimulated('a busy key', () => {
  it('is not erased while it has a lock, or a job on another replica set', async (t) => {
    const { role, tonearm, refusal } = await openSite(t);
    const lost = t.mock.method(Intents.prototype, 'apply', async () => false);
    await role.invite({ user: ANN, other: BOB });
    assert.match(await refusal('key', 'erase', BOB, '--yes'), /people\.invite has locked/);
    lost.mock.restore();
    await role.pay({ user: ANN, other: BOB });
    const [, id = ''] = /ID (\w+-\w+-\w+)/.exec(await refusal('key', 'erase', BOB, '--yes')) ?? [];
    await tonearm('job', 'retry', '--id', id);
    await sleep(3000);
    assert.match(await tonearm('key', 'erase', BOB, '--yes'), /visit +2\n/);
  });
});

describeSimulated('a key that is erased after a forced promotion', () => {
  it('does not get its lost rows back from a merge', async (t) => {
    const { cluster, role, tonearm, run } = await openSite(t);
    const leader = await cluster.leader('a');
    const follower = cluster.replicaSet('a').find((one) => one !== leader)!;
    await follower.kill();
    for (const user of [ANN, AMY]) await role.visit(user);
    const timer = await role.bill(ANN);
    await leader.kill();
    follower.start();
    await sleep(5000);
    const promote = ['promote', follower.name, '--force', '--stopped', leader.name, '--yes'];
    await eventually('the promotion', async () =>
      assert.equal((await run('failover', ...promote)).exitCode, 0),
    );
    leader.start();
    await sleep(10_000);
    await tonearm('key', 'erase', ANN, '--yes');
    await run('repair', 'merge', 'a');
    assert.match(await tonearm('repair', 'conflicts', 'a'), /a key that has been erased/);
    await run('repair', 'resolve', 'a', '--all', '--side', 'lost', '--yes');
    assert.deepEqual([await role.count(ANN), await role.count(AMY)], [0, 2]);
    assert.match(await tonearm('job', 'cancel', '--id', timer), /Deleted 1 job/);
  });
});

describeSimulated('a replica set that is restored between two erasures', () => {
  it('remembers the first, and has the rows of the second until that is repeated', async (t) => {
    const { cluster, role, tonearm, refusal } = await openSite(t);
    await tonearm('backup', 'create');
    const before = await archivedTime();
    await tonearm('key', 'erase', ANN, '--yes');
    await archivedTime();
    await role.erase(AMY);
    const lost = cluster.replicaSet('a');
    await Promise.all(lost.map((one) => one.kill()));
    for (const one of lost) {
      one.volume.lose();
      one.start();
    }
    for (const one of lost) await one.comesTo('Unconfigured');
    await tonearm('backup', 'restore-replica-set', 'a', '--yes');

    assert.deepEqual([await role.count(ANN), await role.count(AMY)], [0, 1]);
    await assert.rejects(role.visit(ANN, { idempotencyKey: 'first' }), { code: 'KEY_ERASED' });
    assert.match(await tonearm('key', 'erase', AMY, '--yes'), /visit +1\nStored results: [12]\n/);
    for (const key of [ANN, AMY])
      assert.match(await refusal('key', 'restore', key, '--time', before, '--yes'), /was erased/);
  });
});

function manifestOf(name: string, more = {}): string {
  const replicaSets = [
    { name: 'router', initialReplicas: 1, roles: ['failover-coordinator'] },
    { name: 'storage', count: 2, initialReplicas: 1, roles: ['people'], volume: { size: '1Gi' } },
  ];
  const backup = { destination: { directory }, archiveIntervalSeconds: 1 };
  const spec = { image: 'people', bucketCount: BUCKETS, backup, replicaSets, ...more };
  return JSON.stringify({ apiVersion, kind: 'Cluster', metadata: { name }, spec });
}

describeSimulated('a cluster that is restored between two erasures', () => {
  const source = operatedCluster(() => application, 'people');

  it('remembers the first, and has the rows of the second until that is repeated', async () => {
    const erase = (key: string) => ['key', 'erase', key, '--space', 'visit', '--yes'];
    await source.launch(manifestOf('people'));
    await using client = await source.connect();
    for (const user of [ANN, BOB]) await client.role<typeof people>('people').visit(user);
    await source.tonearm('backup', 'create');
    const before = await archivedTime();
    await source.tonearm(...erase(ANN));
    const time = await archivedTime();
    await source.tonearm(...erase(BOB));
    await archivedTime();

    await using clone = new SimulatedOperatedCluster('clone');
    clone.runOn(source.kube);
    const restore = { source: { directory }, cluster: 'people', time };
    await clone.launch(manifestOf('clone', { bootstrap: { mode: 'Restore', restore } }));
    assert.match(await clone.tonearm('key', 'show', ANN), /Erased from visit/);
    assert.doesNotMatch(await clone.tonearm('key', 'show', BOB), /Erased/);
    assert.match(await clone.tonearm(...erase(ANN)), /visit +0\n/);
    assert.match(await clone.tonearm(...erase(BOB)), /visit +1\n/);
    await clone.tonearm('job', 'resume');
    for (const key of [ANN, BOB])
      await assert.rejects(clone.tonearm('key', 'export', key, '--time', before), /was erased/);
    await clone.editSpec({ hibernate: true });
  });
});

describeSimulated('a standby', () => {
  const source = operatedCluster(() => application, 'people');

  it("follows its source's first erasure, and keeps it after a promotion", async () => {
    const once = { idempotencyKey: 'first' };
    await source.launch(manifestOf('people'));
    await using client = await source.connect();
    for (const user of [ANN, AMY]) await client.role<typeof people>('people').visit(user, once);
    await source.tonearm('backup', 'create');
    const before = await archivedTime();
    await using standby = new SimulatedOperatedCluster('far');
    standby.runOn(source.kube);
    source.kube.apply(JSON.parse(manifestOf('far', { standby: {} })) as object);
    await standby.reaches('Following', 'Following');
    await assert.rejects(standby.tonearm('key', 'erase', ANN, '--yes'), /standby/);

    await source.tonearm('key', 'erase', ANN, '--yes');
    await eventually('the standby has the erasure', async () =>
      assert.match(await standby.tonearm('key', 'show', ANN), /user_id +0 [^]*Erased from visit/),
    );
    await assert.rejects(standby.tonearm('key', 'export', ANN, '--time', before), /was erased/);

    await standby.editSpec({ standby: { promote: { acceptLossAfter: before } } });
    await standby.reaches('Archiving', 'WalArchived');
    await using promoted = await standby.connect();
    const role = promoted.role<typeof people>('people');
    await assert.rejects(role.visit(ANN, once), { code: 'KEY_ERASED' });
    assert.equal((await role.visit(AMY, once)).number, 0);
    await assert.rejects(standby.tonearm('key', 'export', ANN, '--time', before), /was erased/);
    assert.equal(await role.erase(AMY), 1);
    await standby.editSpec({ hibernate: true });
  });
});
