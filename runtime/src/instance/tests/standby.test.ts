/** Two sites of real instances in this process, which share a directory as their backup destination. */

import assert from 'node:assert/strict';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { z } from 'zod';
import { NodeStores } from '../../backup/adapters/node-stores.ts';
import { Archive } from '../../backup/archive.ts';
import { readHead } from '../../backup/read-evidence.ts';
import { planRestore } from '../../backup/restore/plan-restore.ts';
import {
  READ_ONLY_SECTION,
  type Sections,
  SITE_SECTION,
  STANDBY_SECTION,
} from '../../contract/cluster-config.ts';
import { type InstanceStatus, instanceStatusSchema } from '../../contract/instance-status.ts';
import {
  BACKUP_SECTION,
  RESTORED_SECTION,
  restorePlanSchema,
} from '../../contract/recovery/backup.ts';
import { siteOf, standbyOf, standbyOfSuccessor } from '../../contract/recovery/site.ts';
import { pausedBy } from '../../jobs/core/paused.ts';
import { mutation, query } from '../../roles/api/define-function.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { despite, eventually, NOT_FOUND } from '../../test-doubles/wait-until.ts';
import { firstGroups, firstSections } from '../../testing/cluster/first-config.ts';
import { OneInstance } from '../../testing/one-instance.ts';

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const contexts = new Map<string, RoleContext>();
const byId = { input: z.string(), by: (id: string) => id };
const bank = defineRole({
  name: 'bank',
  dependencies: ['crud-storage', 'crud-router'],
  init: (context) => void contexts.set(context.instance.uuid, context),
  spaces: [wallets],
  functions: {
    open: mutation({ ...byId, run: (tx, id) => void tx(wallets).replace({ id }) }),
    has: query({ ...byId, run: (tx, id) => tx(wallets).get(id) !== undefined }),
  },
});

const BUCKETS = 12;
const PATIENT = { timeoutMs: 60_000 };
const uuidOf = (site: number, part: number): string =>
  `00000000-0000-4000-8000-0000000000${site}${part}`;

/** Instances change the config too, for example to record a standby. */
const OVERLAPPING_CHANGE = /CONFIG_(LOCKED|STALE_BASE|ABORTED)|STATE_FORBIDS/;

function until<T>(check: () => Promise<T> | T, ...errors: readonly RegExp[]): Promise<T> {
  return eventually(String(check), despite(errors, check), PATIENT.timeoutMs, 50);
}

/** A cluster of two storages, and perhaps a router, with one instance each. The test does the operator's part. */
class Site {
  readonly instances: readonly OneInstance[];
  readonly number: number;
  readonly folder: string;

  private constructor(instances: readonly OneInstance[], number: number, folder: string) {
    this.instances = instances;
    this.number = number;
    this.folder = folder;
  }

  /** Starts a new cluster, or a standby of `source`. */
  static async start(
    t: TestContext,
    source?: Site,
    count = source?.instances.length ?? 2,
  ): Promise<Site> {
    const number = (source?.number ?? 0) + 1;
    const folder = source?.folder ?? mkdtempSync(path.join(tmpdir(), 'tonearm-standby-'));
    const options = { cluster_name: 'bank', cluster_uuid: uuidOf(number, 0) };
    const instances: OneInstance[] = [];
    while (instances.length < count)
      instances.push(await OneInstance.unconfigured([bank], options));
    t.after(async () => {
      for (const one of instances) await one[Symbol.asyncDispose]();
      if (source !== undefined) rmSync(folder, { recursive: true, force: true });
    });
    const site = new Site(instances, number, folder);
    const replicaSets = await Promise.all(instances.map((one, at) => site.#layoutOf(one, at + 1)));
    const layout = { replicaSets, failover: { mode: 'disabled' }, bucketCount: BUCKETS };
    const assignment = [{ replicaset_uuid: 'expelled', first: 1, last: BUCKETS }];
    const groups = { default: { ...firstGroups(layout)['default'], assignment } };
    await site.patch({
      ...firstSections(layout),
      ...(source && { ...(await site.#download()), vshard_groups: groups }),
      [BACKUP_SECTION]: { destination: site.#destination, archive_interval: 0.2 },
    });
    for (const one of instances) await one.comesTo('RolesConfigured');
    return site;
  }

  get #destination(): object {
    return { kind: 'directory', path: this.folder };
  }

  async #layoutOf(one: OneInstance, part: number) {
    const { uuid, uri } = await one.status();
    const members = [{ name: `bank-${part}-0`, uuid, uri, httpUri: new URL(one.url).host }];
    const alias = `bank-${part}`;
    const work = part > 2 ? { roles: ['crud-router'], weight: 0 } : { roles: ['bank'], weight: 1 };
    return { uuid: uuidOf(this.number, part), alias, ...work, members };
  }

  async #download(): Promise<object> {
    const source = { destination: this.#destination };
    const plan = await until(async () => {
      const request = { source, target: { isStandby: true } };
      const { body } = await this.instances[0]!.request('POST', '/admin/restore/plan', request);
      assert.ok(restorePlanSchema.safeParse(body).success, JSON.stringify(body));
      return restorePlanSchema.parse(body);
    });
    const { id, sections, standby } = plan;
    for (const [at, one] of this.instances.entries()) {
      const set = plan.sets.find(({ name }) => name === `bank-${at + 1}`);
      if (set === undefined) continue;
      await until(async () => {
        const { body } = await one.request('POST', '/admin/restore', { id, source, set });
        assert.partialDeepStrictEqual(body, { state: 'complete' });
      });
    }
    return { ...sections, [RESTORED_SECTION]: { id }, [STANDBY_SECTION]: standby };
  }

  async patch(sections: Readonly<Record<string, unknown>>): Promise<void> {
    await until(async () => {
      const { status, body } = await this.instances[0]!.patch(sections);
      if (status !== 200) throw new Error(JSON.stringify(body));
    }, OVERLAPPING_CHANGE);
    await this.#agreed();
  }

  async #agreed(): Promise<void> {
    await until(async () =>
      assert.deepEqual((await this.status(1)).config, (await this.status(0)).config),
    );
  }

  /** The path of a file makes the destination unavailable. */
  async useDestination(folder: string): Promise<void> {
    const destination = { kind: 'directory', path: folder };
    await this.patch({ [BACKUP_SECTION]: { destination, archive_interval: 0.2 } });
  }

  async sections(): Promise<Sections> {
    const { body } = await this.instances[0]!.request('GET', '/admin/cluster-config');
    return (body as { sections: Sections }).sections;
  }

  async status(at = 0): Promise<InstanceStatus> {
    const { body } = await this.instances[at]!.request('GET', '/admin/status?extended=true');
    return instanceStatusSchema.parse(body);
  }

  async context(): Promise<RoleContext> {
    return contexts.get((await this.status()).uuid)!;
  }

  async weighFirst(weight: number): Promise<void> {
    const { admin } = await this.context();
    await until(() => admin.editReplicaSet(uuidOf(this.number, 1), { weight }), OVERLAPPING_CHANGE);
  }

  archive(): Promise<Archive> {
    return Archive.open(new NodeStores(), {
      destination: { kind: 'directory', path: this.folder },
    });
  }

  async open(prefix: string): Promise<readonly string[]> {
    const ids = Array.from({ length: BUCKETS }, (_, at) => `${prefix}${at}`);
    const functions = (await this.context()).call(bank);
    await Promise.all(ids.map((id) => functions.open(id, PATIENT)));
    return ids;
  }

  async requireRows(ids: readonly string[]): Promise<void> {
    const functions = (await this.context()).call(bank);
    for (const id of ids) assert.ok(await functions.has(id, PATIENT), `${id} is missing.`);
  }

  async requireReadOnly(): Promise<void> {
    const functions = (await this.context()).call(bank);
    for (const id of ['a', 'b', 'c', 'd'])
      await assert.rejects(functions.open(id, PATIENT), { code: 'READ_ONLY' });
  }

  /** Waits until this standby reports that it has every write up to now, and returns the reported time. */
  catchUp(): Promise<string> {
    const nowMs = Date.now();
    return until(async () => {
      const { standby } = await this.status();
      const time = standby?.time ?? '';
      assert.ok(
        standby?.state === 'following' && Date.parse(time) > nowMs,
        JSON.stringify(standby),
      );
      return time;
    });
  }

  async seal(name: string): Promise<{ readonly name: string; readonly version: number }> {
    const seal = { name, version: (await this.status()).config.version + 1 };
    await this.patch({ [READ_ONLY_SECTION]: { seal } });
    return seal;
  }

  async askToPromote(promote: object): Promise<void> {
    await this.patch({ [STANDBY_SECTION]: { ...standbyOf(await this.sections()), promote } });
  }

  async promoted(): Promise<void> {
    await until(async () => assert.equal(standbyOf(await this.sections()), undefined));
    await this.#agreed();
  }

  async restart(at: number): Promise<void> {
    await this.instances[at]!.stop();
    await this.instances[at]!.run();
    await this.instances[at]!.comesTo('RolesConfigured');
  }
}

it('a standby follows rows, config and buckets, takes over with a seal, and is followed in turn', async (t) => {
  const a = await Site.start(t);
  const ids = [...(await a.open('first'))];
  const b = await Site.start(t, a);
  await a.patch({ note: { value: 1 } });
  await a.weighFirst(3);
  ids.push(...(await a.open('moving')));
  await b.restart(1);
  await until(async () => assert.equal((await b.status()).replicaSet?.bucketCount, 9));
  await b.catchUp();
  await b.requireRows(ids);
  await b.requireReadOnly();
  assert.deepEqual((await b.sections())['note'], { value: 1 });
  await until(async () => {
    const { body } = await b.instances[0]!.patch({ note: null });
    assert.match(JSON.stringify(body), /is a standby, so the section .+note/);
  });

  const broken = await a.seal('called-off');
  await a.patch({ [READ_ONLY_SECTION]: { seal: { ...broken, is_breaking: true } } });
  await until(async () => assert.equal((await a.status()).sealBreak?.state, 'broken'));
  await b.askToPromote({ seal: 'called-off' });
  await until(async () => assert.match((await b.status()).standby?.promotion ?? '', /has broken/));
  await a.patch({ [READ_ONLY_SECTION]: null });
  await b.askToPromote({ seal: 'move' });
  await a.weighFirst(0);
  ids.push(...(await a.open('last')));
  await a.seal('move');
  await b.promoted();
  await b.requireRows(ids);
  assert.equal(pausedBy(await b.sections(), 'jobs'), null);
  await a.requireReadOnly();
  ids.push(...(await b.open('promoted')));

  const successor = await until(async () => siteOf(await a.sections()).successor ?? assert.fail());
  await a.patch({
    [READ_ONLY_SECTION]: null,
    [SITE_SECTION]: null,
    [STANDBY_SECTION]: standbyOfSuccessor(successor, 'bank'),
  });
  await a.catchUp();
  await a.requireRows(ids);
  await a.askToPromote({ seal: 'back' });
  await b.seal('back');
  await a.promoted();
  ids.push(...(await a.open('back')));
  await a.requireRows(ids);
  await until(async () => assert.equal((await a.status()).archive?.verdict?.state, 'restorable'));
  const plan = await until(
    async () => planRestore(await a.archive(), {}),
    /BACKUP_DAMAGED|REQUEST_INVALID/,
  );
  assert.equal(plan.clusterUuid, uuidOf(1, 0));
});

it('a standby reports a gap, is promoted only with the loss accepted, and stops the lost site', async (t) => {
  const a = await Site.start(t);
  const b = await Site.start(t, a);
  const ids = await a.open('kept');
  const time = await b.catchUp();
  await until(async () => assert.equal(siteOf(await a.sections()).has_standby, true));

  await b.instances[0]!.stop();
  const wal = path.join(a.folder, 'wal', uuidOf(1, 0), uuidOf(1, 1));
  const chunks = (): string[] => readdirSync(wal).filter((name) => name.endsWith('.wal'));
  const applied = chunks();
  await a.open('lost');
  const lostMs = Date.now();
  await until(async () => {
    const { head } = await readHead(await a.archive(), uuidOf(1, 0), uuidOf(1, 1));
    assert.ok((head?.untilMs ?? 0) > lostMs);
  });
  for (const one of a.instances) await one.stop();
  for (const name of chunks().filter((one) => !applied.includes(one))) rmSync(path.join(wal, name));
  await b.restart(0);
  await until(async () => {
    const { standby } = await b.status();
    assert.match(`${standby?.state} ${standby?.message}`, /^failed .* has a gap/);
  });

  await b.askToPromote({ accept_loss_after: new Date().toISOString() });
  await until(async () => assert.match((await b.status()).standby?.promotion ?? '', /only known/));
  await b.requireReadOnly();
  await b.useDestination(path.join(wal, 'head'));
  await b.askToPromote({ accept_loss_after: time, ignore_destination: true });
  await b.promoted();
  await b.useDestination(a.folder);
  await until(
    () => readFileSync(path.join(a.folder, 'sites', uuidOf(1, 0), '1', 'takeover')),
    NOT_FOUND,
  );
  await b.requireRows([...ids, ...(await b.open('promoted'))]);
  assert.equal(pausedBy(await b.sections(), 'jobs'), 'restore');

  await a.instances[0]!.run();
  await until(async () =>
    assert.match(JSON.stringify((await a.status()).issues), /has taken over/),
  );
  await a.instances[1]!.run();
  for (const one of a.instances) await one.comesTo('RolesConfigured');
  await a.requireReadOnly();
  await until(async () => assert.ok(siteOf(await a.sections()).successor));
});

it('a standby takes over only once a replica set without a WAL has recorded that it is empty', async (t) => {
  const a = await Site.start(t, undefined, 3);
  const b = await Site.start(t, a);
  const ids = await a.open('first');
  await b.catchUp();
  const obstacle = path.join(a.folder, 'sites', uuidOf(1, 0), 'empty');
  writeFileSync(obstacle, '');
  await b.askToPromote({ seal: 'move' });
  await a.seal('move');
  await until(async () =>
    assert.match((await b.status()).standby?.promotion ?? '', /not sealed the WAL of bank-3/),
  );
  rmSync(obstacle);
  await b.promoted();
  await b.requireRows(ids);
});

it('a standby warns while its source cannot see what it writes, as with a replicated bucket', async (t) => {
  const a = await Site.start(t);
  const b = await Site.start(t, a);
  await b.catchUp();
  const replica = mkdtempSync(path.join(tmpdir(), 'tonearm-replica-'));
  t.after(() => rmSync(replica, { recursive: true }));
  for (const name of readdirSync(a.folder).filter((one) => one !== 'sites'))
    symlinkSync(path.join(a.folder, name), path.join(replica, name));
  const issues = async (): Promise<string> => JSON.stringify((await b.status()).issues);

  await b.useDestination(replica);
  await b.catchUp();
  rmSync(path.join(a.folder, 'sites'), { recursive: true });
  await until(async () => assert.match(await issues(), /has not noticed this standby/));
  await b.useDestination(a.folder);
  await until(async () => assert.doesNotMatch(await issues(), /standby/));
});
