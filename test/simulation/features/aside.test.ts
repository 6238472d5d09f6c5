/** Rows that only one copy has, and the folders in `aside/`. Without an operator, the test restarts instances itself. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { eventPageSchema, type InstanceStatus } from '@tonearm/runtime/internal/contract';
import { asideListSchema } from '../../../runtime/src/contract/admin/aside.ts';
import { RESTART_CODE } from '../../../runtime/src/launcher/held.ts';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { encode } from '../../../runtime/src/net/core/msgpack/encode.ts';
import { plantRow } from '../../../runtime/src/test-doubles/storages/plant-row.ts';
import { spaceIdOf } from '../../soak/row-checker.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { SHORT_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { exampleWithOneStorage } from '../../support/clusters/operated-cluster.ts';
import { despite } from '../../support/wait-until.ts';
import { commandsIn } from '../product/checks/printed-commands.ts';
import { runKubectl } from '../world/kubernetes/kubectl.ts';
import { notesApplication } from './fixtures/two-masters-application.ts';
import { etcd, type SimulatedSet, startReplicaSet } from './support/clusters.ts';
import { operatedCluster } from './support/operated-cluster.ts';
import type { SimulatedInstance as Member } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const WAL = 'log/0000000000000001.xlog';
const MIB = 1024 ** 2;

let set: SimulatedSet;
let started = 0;

/** Starts a replica set with ten notes, and returns the leader and the follower. */
async function start(mode?: string): Promise<[Member, Member]> {
  set = await startReplicaSet(
    notesApplication(() => undefined),
    {
      ...{ instances: 2, role: 'notes', ttlSeconds: SHORT_LEASE_SECONDS },
      ...(mode
        ? { failover: { mode, failover_timeout: 2 } }
        : { provider: etcd(`/${++started}/`) }),
    },
  );
  const leader = await set.settled();
  await write(leader, 1, 10);
  await sleep(1000);
  return [leader, set.instances.find((one) => one !== leader)!];
}

function sleep(ms: number): Promise<void> {
  return world().time.root.clock.sleep(ms);
}

/** Each note becomes a batch of the WAL. */
async function write(to: Member, first: number, last: number, ack?: 'local'): Promise<void> {
  const client = await set.connect(to);
  await spaceIdOf(client, 'notes');
  for (let id = first; id <= last; id++) {
    const note = [id, `note ${id}.`];
    if (ack === undefined)
      await client.request(requestType.REPLACE, [
        [key.SPACE_NAME, 'notes'],
        [key.TUPLE, note],
      ]);
    else await to.inside!.replicaSet!.storage.write((tx) => tx.replace('notes', note), { ack });
  }
  client.close();
}

function damageNote({ volume }: Pick<Member, 'volume'>, id: number): void {
  const bytes = volume.read(WAL)!;
  bytes[Buffer.from(bytes).indexOf(`note ${id}.`)]! ^= 1;
  volume.write(WAL, bytes);
}

async function statusOf(member: Member): Promise<InstanceStatus> {
  return (await member.request('GET', '/admin/status?extended=true')).body as InstanceStatus;
}

function reports(member: Member, code: string, text = /./): Promise<string> {
  const probe = async (): Promise<string | undefined> =>
    (await statusOf(member)).issues.find((one) => one.code === code && text.test(one.message))
      ?.message;
  return set.wait(`${member.name} reports ${code} ${text}`, despite(NOT_SERVING, probe));
}

async function codesOf(member: Member): Promise<readonly (string | undefined)[]> {
  return (await statusOf(member)).issues.map(({ code }) => code);
}

async function run(through: Member, command: string): Promise<string> {
  return outputOf(await runTonearm(through, command.split(' ')));
}

async function refusal(through: Member, command: string): Promise<string> {
  const { exitCode, problems } = await runTonearm(through, command.split(' '));
  assert.notEqual(exitCode, 0, command);
  return problems;
}

function runAsPrinted(through: Member, message: string): Promise<string> {
  return run(through, /run "tonearm ([^"]+)"/.exec(message)?.[1] ?? assert.fail(message));
}

async function restarts(member: Member): Promise<void> {
  await set.wait(`${member.name} exits`, () => member.exitCode !== undefined);
  assert.equal(member.exitCode, RESTART_CODE, member.log());
  member.start();
  await member.comesTo('RolesConfigured');
}

async function isRebuilt(member: Member): Promise<void> {
  await restarts(member);
  await set.wait('the rebuild ends', async () => (await statusOf(member)).repair === undefined);
  await set.settled();
}

async function foldersOf(member: Member) {
  const listed = await run(member, `repair list-aside ${member.name} -o json`);
  return asideListSchema.parse(JSON.parse(listed)).folders;
}

async function configure(member: Member, settings: object): Promise<void> {
  const sections = { 'tonearm.repair': settings };
  assert.equal((await member.request('PATCH', '/admin/config', { sections })).status, 200);
}

function leads(member: Member): Promise<unknown> {
  return set.wait(`${member.name} leads`, async () => (await set.settled()) === member);
}

async function countNotes(): Promise<number> {
  return (await set.rowsAt(await set.settled(), 'notes')).length;
}

/** Gives `old` the notes 11 to 30, which `next` lacks. It leaves `old` paused, and `next` leading with note 100. */
async function depose(old: Member, next: Member, meanwhile?: () => Promise<void>): Promise<void> {
  world().network.cut(old.host, next.host);
  next.pause();
  await write(old, 11, 30);
  await meanwhile?.();
  old.pause();
  next.resume();
  await set.wait('the follower leads', async () => (await next.status()).replicaSet?.writable);
  await write(next, 100, 100);
  world().network.healCuts();
}

describeSimulated('a deposed leader in mode eventual', () => {
  it('saves the rows of a damaged WAL from its memory, and needs no rebuild', async () => {
    const [old, next] = await start('eventual');
    await depose(old, next);
    damageNote(old, 28);
    old.resume();
    await reports(old, 'lost-rows', /^20 rows/);
    await leads(old);
    await run(old, 'repair merge rows');
    assert.deepEqual([await countNotes(), await foldersOf(old)], [31, []]);
    await set.stop();
  });

  for (const isRunning of [true, false]) {
    const when = isRunning ? 'while it runs' : 'at its start';
    it(`asks if it finds damage ${when}, saves the other rows, and counts the rest`, async () => {
      const [old, next] = await start('eventual');
      await depose(old, next, () => sleep(4000));
      damageNote(old, 28);
      if (isRunning) {
        const { log } = old.inside!.replicaSet!.storage.copies.store;
        for (let round = 0; round < 200; round++) log.ageCache();
        old.resume();
      } else {
        await old.crash();
        old.start();
      }
      const question = await reports(old, 'copy-damaged', /In failover mode eventual/);
      if (isRunning) assert.match(question, /19 are saved in lost\/, and 1 could not/);
      await runAsPrinted(next, question);
      await isRebuilt(old);
      await old.stop();
      old.start();
      await reports(old, 'lost-rows', /^19 rows/);
      await leads(old);
      // The rows after the gap may depend on it, so they are conflicts.
      await run(old, 'repair merge rows');
      assert.equal(await countNotes(), 28);
      assert.match(await run(next, 'failover status'), /1 rows of a deposed leader/);
      assert.match(await refusal(next, `repair delete-aside ${old.name} 0001-rebuild`), /lacks/);
      const dismissed = await runAsPrinted(next, await reports(old, 'unsaved-rows'));
      assert.match(dismissed, /1 unsaved rows is cleared/);
      await old.stop();
      old.start();
      await old.comesTo('RolesConfigured');
      assert.ok(!(await codesOf(old)).includes('unsaved-rows'));
      await set.stop();
    });
  }

  it('counts the rows that it had trimmed, and waits for a person while repairs are off', async () => {
    const [old, next] = await start('eventual');
    await configure(old, { enabled: false });
    await depose(old, next, async () => {
      const { log } = old.inside!.replicaSet!.storage.copies.store;
      // This truncates nothing, and only begins a new segment.
      await log.truncate(log.end.sequence);
      await write(old, 31, 35);
      assert.equal((await old.request('POST', '/admin/snapshot')).status, 200);
      await log.trim(log.end.sequence);
      for (let round = 0; round < 200; round++) log.ageCache();
    });
    old.resume();
    await reports(old, 'copy-damaged', /has diverged.* 5 are saved .* 20 could not .* turned off/);
    await configure(next, { enabled: true });
    await isRebuilt(old);
    await reports(old, 'unsaved-rows', /^20 rows/);
    const [{ cause, uniqueRows } = {}] = await foldersOf(old);
    assert.deepEqual([cause, uniqueRows], ['diverged', 25]);
    await set.stop();
  });
});

describeSimulated('a folder in aside/', () => {
  it('gives up the local writes of a crashed leader for a merge, after an automatic rebuild', async () => {
    const [old, next] = await start();
    world().network.cut(old.host, next.host);
    await write(old, 11, 15, 'local');
    await old.crash();
    await set.wait('the follower leads', async () => (await next.status()).replicaSet?.writable);
    world().network.healCuts();
    damageNote(old, 5);
    old.start();
    await isRebuilt(old);
    await reports(old, 'lost-rows', /^5 rows/);
    await run(next, 'repair merge rows');
    assert.equal(await countNotes(), 15);
    assert.ok(!(await codesOf(old)).includes('unsaved-rows'));
    await set.wait('it is redundant', async () => (await foldersOf(old))[0]?.isRedundant);
    await set.stop();
  });

  it('is named by alarms, and deleted when room is short only if it is redundant', async () => {
    const [leader, follower] = await start();
    const rebuild = async (): Promise<void> => {
      await run(leader, `repair rebuild ${follower.name}`);
      await isRebuilt(follower);
    };
    await rebuild();
    // This is what an older release leaves.
    follower.volume.remove('aside/0001-rebuild/about.json');
    for (let time = 0; time < 2; time++) await rebuild();
    for (const number of [2, 3])
      follower.volume.write(`aside/000${number}-rebuild/snapshot/large`, new Uint8Array(8 * MIB));
    const listed = await foldersOf(follower);
    const { position } = (await follower.status()).replicaSet!;
    assert.deepEqual(
      listed.map(({ name, cause, isRedundant, lastRow }) => [name, cause, isRedundant, lastRow]),
      [
        ['0001-rebuild', 'unknown', false, position],
        ['0002-rebuild', 'requested', true, position],
        ['0003-rebuild', 'requested', true, position],
      ],
    );
    const named = `${follower.name} 0002-rebuild`;
    assert.match(await refusal(leader, `repair put-back ${named}`), /leads the replica set/);
    for (const name of ['..', '../log', '.', 'aside/', '0002-rebuild/log', '/log', 'moving']) {
      const said = await refusal(leader, `repair delete-aside ${follower.name} ${name} --force`);
      assert.match(said, /has no folder .* Choose from 0001-rebuild/);
    }

    follower.volume.fill(200 * MIB);
    await reports(follower, 'capacity-low', /17 MiB in aside\/, and "tonearm repair list-aside/);
    await sleep(10_000);
    const names = async (): Promise<string> =>
      (await foldersOf(follower)).map(({ name }) => name.slice(0, 4)).join();
    assert.equal(await names(), '0001,0002,0003');
    await configure(leader, { enabled: true, prune_aside: true });
    await sleep(10_000);
    assert.equal(await names(), '0001,0003');
    follower.volume.fill(100 * MIB);
    await sleep(10_000);
    assert.equal(await names(), '0001');

    await runAsPrinted(
      leader,
      await refusal(leader, `repair delete-aside ${follower.name} 0001-rebuild`),
    );
    assert.match(await run(leader, 'repair list-aside'), /No folder/);
    const { events } = eventPageSchema.parse((await leader.request('GET', '/admin/events')).body);
    assert.ok(events.some((event) => /deleteAside|aside\/delete/.test(JSON.stringify(event))));

    const { engine } = follower.inside!.replicaSet!.storage.copies.store;
    plantRow(engine, 'notes', encode([1, 'other']));
    assert.equal((await runTonearm(leader, ['verify'])).exitCode, 1);
    await rebuild();
    await sleep(10_000);
    const [{ cause, uniqueRows, isRedundant } = {}] = await foldersOf(follower);
    assert.deepEqual([cause, uniqueRows, isRedundant], ['copies-differ', 0, false]);
    await set.stop();
  });

  it('keeps an empty member from leading in mode eventual, and is put back', async () => {
    const [leader, follower] = await start('eventual');
    await run(leader, `repair rebuild ${follower.name}`);
    await leader.crash();
    await restarts(follower);
    await sleep(10_000);
    assert.equal((await follower.status()).replicaSet?.writable, false);
    await runAsPrinted(follower, await reports(follower, 'copy-damaged', /aside\/0001-rebuild/));
    await restarts(follower);
    await set.wait('it leads', async () => (await follower.status()).replicaSet?.writable);
    assert.equal((await set.rowsAt(follower, 'notes')).length, 10);
    await set.stop();
  });

  it('is named before a forced promotion, and its member is not shown as in sync', async () => {
    const [leader, follower] = await start();
    await run(leader, `repair rebuild ${follower.name}`);
    await leader.crash();
    await restarts(follower);
    const vacancy = await reports(follower, 'leader-missing', /put-back \S+ 0001-rebuild.*--force/);
    const isOut = new RegExp(`${follower.name} is not in sync`);
    assert.match(await run(follower, 'failover status'), isOut);
    await runAsPrinted(follower, vacancy);
    await restarts(follower);
    assert.match(await run(follower, 'failover status'), isOut);
    const force = await reports(follower, 'leader-missing', /^(?!.*aside)/);
    await runAsPrinted(follower, force.replace('--force', '--force --yes'));
    await set.wait('it leads', async () => (await follower.status()).replicaSet?.writable);
    assert.equal((await set.rowsAt(follower, 'notes')).length, 10);
    await reports(follower, 'forced-promotion', /^Acknowledged rows may have been given up/);
    assert.match(await refusal(follower, `repair rebuild ${leader.name}`), /is not ready/);
    await set.stop();
  });

  it('is announced as the last copy by a forced reseed', async () => {
    const [leader, follower] = await start();
    await leader.crash();
    const said = await run(follower, `repair rebuild ${follower.name} --force`);
    assert.match(said, /This was the last copy/);
    await restarts(follower);
    assert.match((await foldersOf(follower))[0]?.reason ?? '', /forced on the last copy/);
    await set.stop();
  });
});

for (const fault of ['a damaged WAL', 'an empty volume']) {
  describeSimulated(`a rebuild whose leader returns with ${fault}`, () => {
    const up = operatedCluster();
    const kubectl = (command: string) => runKubectl({ world: world(), kube: up.kube }, command);
    const storageOf = (pod: string) => up.kube.processOf(pod)?.instance?.replicaSet?.storage;
    const stalled = (text: RegExp): Promise<string> =>
      up.wait(`Stalled says ${text}`, async () => {
        const message = await up.condition('Stalled');
        return text.test(message) && message;
      });

    it('is undone with the commands that Stalled prints', async () => {
      const backup = '  backup: { destination: { directory: /backups } }\n';
      await up.launch(exampleWithOneStorage().replace('3000', '30') + backup);
      const pods = ['employees-storage-1-0', 'employees-storage-1-1'];
      const leader = pods.find((pod) => storageOf(pod)?.isWritable)!;
      const follower = pods.find((pod) => pod !== leader)!;
      await sleep(4000);
      const end = storageOf(leader)!.position;
      await kubectl(`kubectl tonearm repair rebuild -n default ${follower}`);
      const volume = up.kube.volumeOf(leader)!;
      up.kube.processOf(leader)!.kill();
      if (fault === 'an empty volume') volume.lose();
      else volume.write(WAL, volume.read(WAL)!.with(100, 0xff));

      const advice = await stalled(/put-back/);
      assert.ok(
        advice.includes(`aside/0001-rebuild, which ends with row ${end.sequence} `),
        advice,
      );
      assert.equal(commandsIn(advice).length, 1, advice);
      assert.match(await up.condition('Degraded'), /put-back/);
      await kubectl(commandsIn(advice)[0]!);
      await kubectl(commandsIn(await stalled(/--force|accept-data-loss/))[0]!);
      await up.wait('both members have the rows', () =>
        pods.every(
          (pod) => storageOf(pod)?.term.isInSync && storageOf(pod)?.copies.store.history.has(end),
        ),
      );
    });
  });
}
