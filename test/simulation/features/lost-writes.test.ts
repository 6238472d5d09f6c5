/** A deposed leader warns of its lost rows if they may have been acknowledged, and otherwise only records an event. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventPageSchema } from '@tonearm/runtime/internal/contract';
import { defineRole } from '@tonearm/runtime/role';
import { SHORT_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { eventually } from '../../support/wait-until.ts';
import { etcd, type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import type { SimulatedInstance as Member } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const spaces = defineRole({
  name: 'spaces',
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    const shape = {
      format: [{ name: 'id', type: 'unsigned' }],
      indexes: [{ name: 'primary', parts: ['id'] }],
    } as const;
    await context.createSpace({ name: 'usual', ...shape });
    await context.createSpace({ name: 'fast', ...shape, ack: 'local' });
  },
});

const QUIET = { issues: 0, events: 1, metric: 0, files: 1 };
const WARNED = { issues: 1, events: 0, metric: 1, files: 1 };
let started = 0;

async function start(): Promise<
  { set: SimulatedSet; old: Member; next: Member } & AsyncDisposable
> {
  const set = await startReplicaSet(
    { appName: 'lost-writes', roles: [spaces] },
    {
      instances: 2,
      role: 'spaces',
      ttlSeconds: SHORT_LEASE_SECONDS,
      provider: etcd(`/${++started}/`),
    },
  );
  const old = await set.settled();
  await write(old, 'fast', 0);
  await sleep(2000);
  const next = set.instances.find((one) => one !== old)!;
  return { set, old, next, [Symbol.asyncDispose]: () => set.stop() };
}

/** Resolves with whether the write was acknowledged. */
function write(to: Member, space: string, id: number, ack?: 'local'): Promise<boolean> {
  return to
    .inside!.replicaSet!.storage.write((tx) => tx.replace(space, [id]), { ack })
    .then(
      () => true,
      () => false,
    );
}

/** Cuts the leader off, so that it can neither replicate `writing` nor evict its follower, and then kills it. */
async function killWithTail(
  old: Member,
  next: Member,
  writing: () => Promise<boolean>,
): Promise<boolean> {
  world().network.cut(old.host, world().etcd.host);
  await next.killDataProcess();
  const isAcknowledged = await Promise.race([writing(), sleep(300, false)]);
  await old.crash();
  world().network.healCuts();
  return isAcknowledged;
}

function leads(set: SimulatedSet, member: Member): Promise<unknown> {
  return set.wait('it leads', async () => member.inside?.replicaSet?.storage.isWritable);
}

async function reportOf(set: SimulatedSet, member: Member): Promise<typeof QUIET> {
  await set.settled();
  const { issues } = await member.status();
  const { body } = await member.request('GET', '/admin/events?kind=leader.rows-dropped');
  const metrics = await (await fetch(`http://127.0.0.1:${member.httpPort}/metrics`)).text();
  return {
    issues: issues.filter(({ topic }) => topic === 'lost-rows').length,
    events: eventPageSchema.parse(body).events.length,
    metric: Number(/^tonearm_lost_rows\S* (\d+)$/m.exec(metrics)?.[1]),
    files: (await member.inside!.replicaSet!.storage.copies.store.lost.files()).length,
  };
}

describeSimulated('a write that waited for the in-sync set', () => {
  it('raises no issue after a failover, nor after a restart, and can still be merged', async () => {
    await using cluster = await start();
    const { set, old, next } = cluster;
    assert.equal(await killWithTail(old, next, () => write(old, 'usual', 1)), false);
    next.start();
    await leads(set, next);
    old.start();
    assert.deepEqual(await reportOf(set, old), QUIET);
    await old.stop();
    old.start();
    assert.deepEqual(await reportOf(set, old), QUIET);
    for (const member of set.instances) assert.deepEqual((await member.status()).issues, []);
    await eventually('the merge', async () => {
      const { exitCode, problems } = await runTonearm(next, ['repair', 'merge', 'rows']);
      assert.equal(exitCode, 0, problems);
    });
    assert.deepEqual(await set.rowsAt(next, 'usual'), [[1]]);
  });

  it('raises no issue on a leader that was only cut off', async () => {
    await using cluster = await start();
    const { set, old, next } = cluster;
    for (const host of [world().etcd.host, next.host]) world().network.cut(old.host, host);
    assert.equal(await write(old, 'usual', 1), false);
    await leads(set, next);
    world().network.healCuts();
    assert.deepEqual(await reportOf(set, old), QUIET);
  });

  it('raises the issue after a forced promotion, even if a failover has followed', async () => {
    await using cluster = await start();
    const { set, old, next } = cluster;
    await next.crash();
    assert.equal(await write(old, 'usual', 1), true);
    await old.crash();
    next.start();
    await eventually('the promotion', async () => {
      const args = ['failover', 'promote', next.name, '--force', '--stopped', old.name, '--yes'];
      const { exitCode, problems } = await runTonearm(next, args);
      assert.equal(exitCode, 0, problems);
    });
    await next.killDataProcess();
    next.start();
    await leads(set, next);
    old.start();
    assert.deepEqual(await reportOf(set, old), WARNED);
  });

  it('raises the issue if a restored state provider has appointed an evicted member', async () => {
    await using cluster = await start();
    const { set, old, next } = cluster;
    const { etcd: provider } = world();
    const backup = provider.entries(`/${started}/`);
    await next.killDataProcess();
    assert.equal(await write(old, 'usual', 1), true);
    await old.crash();
    const writes = backup.map(({ key, value }) => ({ kind: 'put', key, value }) as const);
    provider.store.transact({ compare: [], writes });
    next.start();
    await leads(set, next);
    const { failover } = next.inside!.replicaSet!;
    assert.ok(failover.intactSince(failover.current().term));
    old.start();
    assert.deepEqual(await reportOf(set, old), WARNED);
  });
});

describeSimulated('a write that did not wait for the in-sync set', () => {
  for (const [what, space, ack] of [
    ['its request', 'usual', 'local'],
    ['its space', 'fast', undefined],
  ] as const) {
    it(`raises the issue until its file is removed, if ${what} has ack: local`, async () => {
      await using cluster = await start();
      const { set, old, next } = cluster;
      assert.equal(await killWithTail(old, next, () => write(old, space, 1, ack)), true);
      next.start();
      await leads(set, next);
      old.start();
      assert.deepEqual(await reportOf(set, old), WARNED);
      const { issues } = await old.status();
      old.volume.remove(/kept in (lost\/\d+\.xlog)/.exec(JSON.stringify(issues))?.[1] ?? '');
      await set.wait('the issue ends', async () => (await old.status()).issues.length === 0);
    });
  }
});
