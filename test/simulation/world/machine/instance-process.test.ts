import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { defineRole, type RoleContext } from '@tonearm/runtime/role';
import {
  asJson,
  bodyOf,
  COOKIE,
  sendAsAdmin,
} from '../../../../runtime/src/testing/admin-request.ts';
import { firstSections } from '../../../../runtime/src/testing/cluster/first-config.ts';
import { setUuid } from '../../../support/clusters/first-config.ts';
import { waitUntil } from '../../../support/wait-until.ts';
import { inWorld, type World } from '../world.ts';
import { isLockRenewal } from './etcd.ts';
import { type InstanceProcess, startInstance } from './instance-process.ts';
import { Machine } from './machine.ts';
import { Volume } from './volume.ts';

type Place = Pick<InstanceProcess, 'name' | 'machine' | 'host' | 'volume'>;

const contexts = new WeakMap<Volume, RoleContext>();

function start(
  world: World,
  { name, machine, host, volume }: Place,
  cookie = COOKIE,
): InstanceProcess {
  const rows = defineRole({
    name: 'rows',
    async applyConfig(context, _config, { isLeader }) {
      contexts.set(volume, context);
      const format = [{ name: 'id', type: 'unsigned' }] as const;
      const indexes = [{ name: 'primary', parts: ['id'] }];
      if (isLeader) await context.createSpace({ name: 'rows', engine: 'disk', format, indexes });
    },
  });
  const environment = {
    TONEARM_ADVERTISE_URI: `${host.ip}:3301`,
    TONEARM_HTTP_HOST: '0.0.0.0',
    TONEARM_CLUSTER_COOKIE_FILE: '/secret/cookie',
  };
  const files = (file: string) => (file === '/secret/cookie' ? cookie : undefined);
  return startInstance(world, {
    name,
    machine,
    host,
    volume,
    environment,
    files,
    application: { roles: [rows] },
  });
}

function place({ time, network }: World, name: string): Place {
  return {
    name,
    machine: new Machine(time, name),
    host: network.addHost({ name }),
    volume: new Volume(time, name),
  };
}

/** Forms a replica set of three, and returns its leader. */
async function form(world: World): Promise<InstanceProcess> {
  const all = ['a', 'b', 'c'].map((name) => start(world, place(world, name)));
  await sleep(1000);
  const members = all.map(({ name, instance, settings }) => ({
    ...settings!,
    name,
    uuid: instance!.identity.uuid,
  }));
  const sections = firstSections({
    replicaSets: [
      { uuid: setUuid(0), alias: 'set', roles: ['failover-coordinator', 'rows'], members },
    ],
    failover: {
      mode: 'stateful',
      state_provider: { kind: 'etcd', endpoints: [world.etcd.endpoint], prefix: '/test/' },
    },
  });
  bodyOf(
    await sendAsAdmin('PATCH', `http://${members[0]!.httpUri}/admin/config`, asJson({ sections })),
  );
  return settle(world);
}

function leaderOf(world: World, except?: InstanceProcess): Promise<InstanceProcess> {
  return waitUntil('an instance leads', () =>
    [...world.instances].find(
      (one) => one !== except && one.process.run(() => one.instance?.replicaSet?.isWritable),
    ),
  );
}

async function settle(world: World): Promise<InstanceProcess> {
  await sleep(5000);
  return leaderOf(world);
}

const insert = ({ process, volume }: InstanceProcess, id: number) =>
  process.run(() => contexts.get(volume)!.space('rows').insert({ id }));
const count = ({ process, volume }: InstanceProcess) =>
  process.run(() => contexts.get(volume)!.space('rows').count());

const ENDS: readonly [end: (one: InstanceProcess) => unknown, code: number, isReleased: boolean][] =
  [
    [(one) => one.terminate(), 0, true],
    [(one) => one.crash(), 137, true],
    [(one) => one.kill(), 137, false],
    [(one) => one.machine.shutDown(), 0, true],
    [(one) => one.machine.cutPower(), 137, false],
  ];

async function endLeaders(world: World): Promise<readonly string[]> {
  let leader = await form(world);
  for (const [id, [end, code, isReleased]] of ENDS.entries()) {
    const { uuid } = leader.instance!.identity;
    await insert(leader, id);
    await end(leader);
    assert.equal(await leader.exited, code);
    const holds = world.etcd.leases().some(({ holder, released }) => holder === uuid && !released);
    assert.equal(holds, !isReleased, String(end));
    await leaderOf(world);
    leader.machine.boot();
    start(world, leader);
    leader = await settle(world);
  }
  for (const one of world.instances) assert.equal(await count(one), ENDS.length);
  for (const one of world.instances) one.kill();
  assert.equal(world.etcd.watches, 0);
  return world.time.lines;
}

it('fails over however the leader ends, and in the same way for the same seed', async () => {
  assert.deepEqual(await inWorld(1, endLeaders), await inWorld(1, endLeaders));
});

it('keeps the lease of a blocked leader, but not of one that is frozen or cut off from etcd', () =>
  inWorld(1, async (world) => {
    const first = await form(world);
    const loss = world.etcd.loseNext(isLockRenewal);
    first.stall(2500);
    assert.equal((await settle(world)).name, first.name);
    assert.ok(loss.isLost);
    first.pause();
    await leaderOf(world, first);
    first.resume();
    const second = await settle(world);
    world.network.cutOneWay(second.host, world.etcd.host);
    await sleep(100);
    const own = () =>
      world.etcd.leases().filter(({ holder }) => holder === second.instance!.identity.uuid);
    const before = own();
    await sleep(1000);
    assert.deepEqual([own(), before.length], [before, 1]);
  }));

it('has rows on disk that can be damaged, and exits when its disk fails', () =>
  inWorld(1, async (world) => {
    const leader = await form(world);
    const { volume } = leader;
    await insert(leader, 1);
    await waitUntil('the row is on disk', () => volume.rowCount === 1);
    volume.faults.failWrites = true;
    insert(leader, 2).catch(() => undefined);
    assert.equal(await leader.exited, 1);
    assert.match(leader.logText(), /The disk has failed \(EIO\)/);
    const damage = volume.flipRowBit(world.time.root.random);
    assert.deepEqual(volume.damage(), [damage]);
  }));

it('exits with 2 if an option is invalid', () =>
  inWorld(1, async (world) => {
    const one = start(world, place(world, 'a'), 'not a cookie');
    assert.equal(await one.exited, 2);
    assert.match(one.logText(), /the cookie in \/secret\/cookie/);
  }));
