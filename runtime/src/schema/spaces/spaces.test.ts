/** Tests `DeclaredSpaces` and `SchemaPeers` on replica sets that are plain engines, without a network. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runInThisContext } from 'node:vm';
import type { Topology } from '../../contract/cluster-config.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { systemClock as clock } from '../../foundation/clock.ts';
import { silentLogger as logger } from '../../foundation/logger.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { defineMigration, type Migration } from '../../roles/api/define-migration.ts';
import { type DeclaredSpace, defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { SpaceDeclaration } from '../../roles/api/spaces/space-declaration.ts';
import { createSpace, openSpace } from '../../sharding/spaces/space-access.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
  toBucketTuple,
} from '../../storage/core/buckets/bucket-row.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { MigrationService } from '../migrations/migration-service.ts';
import { readSchemaState } from './core/schema-state.ts';
import type { SpaceShape } from './core/space-shape.ts';
import { DeclaredSpaces } from './declared-spaces.ts';
import { SchemaPeers } from './schema-peers.ts';
import { SpaceAdditions } from './space-additions.ts';

const text = { type: 'string', isNullable: true } as const;
const fields = { id: 'unsigned', city: 'string', amount: 'integer', note: text } as const;
const base = {
  name: 'item',
  fields,
  primaryKey: ['id'],
  shardingKey: ['id'],
  indexes: { city: ['city'] },
} as const;

function item(change: Partial<SpaceDeclaration> = {}): DeclaredSpace {
  return defineSpace({ ...base, ...change } as typeof base);
}

const instance = { uuid: 'a', name: 'a', replicaSetUuid: 'a' };

/**
 * One replica set, backed by a plain engine. `lead` runs the same schema steps as a new leader does, in the same order.
 */
class ReplicaSet {
  readonly storage = new EngineStorage();
  other: ReplicaSet | undefined;
  /** Whether an instance of 0.6.0 is a member of the cluster. */
  isUpgrading = false;
  peers = this.#services([], []).peers;

  async lead(
    spaces: readonly DeclaredSpace[],
    ...migrations: readonly Migration[]
  ): Promise<DeclaredSpaces> {
    const { peers, declared, migrator } = this.#services(spaces, migrations);
    this.peers = peers;
    await peers.inherit();
    await migrator.prepare();
    await declared.prepare();
    await migrator.apply(new AbortController().signal);
    await declared.apply(true);
    return declared;
  }

  /** Returns why a follower with this code would reject the declaration. */
  refusal(space: DeclaredSpace, ...migrations: readonly Migration[]): Promise<string | undefined> {
    return this.#services([space], migrations).declared.check([space]);
  }

  async withBucket(): Promise<this> {
    await createSpace(this.storage, {
      name: BUCKET_SPACE,
      format: bucketFormat,
      indexes: bucketIndexes,
    });
    await this.storage.write((transaction) =>
      transaction.insert(
        BUCKET_SPACE,
        toBucketTuple({ id: 1, status: 'active', generation: 1, peer: null, transfer: null }),
      ),
    );
    return this;
  }

  async shapes(): Promise<readonly SpaceShape[]> {
    return (await this.storage.read(readSchemaState)).spaces;
  }

  #services(spaces: readonly DeclaredSpace[], migrations: readonly Migration[]) {
    const call: Peers['call'] = async (_address, method, body) => {
      if (this.other === undefined) throw new PeerError('not-sent', 'it is down');
      return decode(encode((await this.other.peers.handlers().get(method)?.(body)) as Value));
    };
    const topology = { servers: { b: { uri: 'b' } }, replicasets: {} } as unknown as Topology;
    const leaders = { topology: () => topology, leaderOf: () => ({ uuid: 'b' }), peers: { call } };
    const common = {
      storage: this.storage,
      leaders,
      clock,
      logger,
      instance,
      migrations,
      isServing: () => true,
      builds: new Exclusive(),
    };
    const peers = new SchemaPeers({
      ...common,
      placement: () => ({
        isStorage: true,
        storages: ['b'],
        isBootstrapped: true,
        isFounder: true,
      }),
      heir: () => ({
        migrations: migrations.map(({ name }) => name),
        described: [],
        declared: spaces.map(({ name }) => name),
      }),
    });
    const additions = new SpaceAdditions({
      ...common,
      replicaSetUuid: 'a',
      align: () => peers.align(),
    });
    const declared = new DeclaredSpaces({
      ...common,
      additions,
      capabilities: { has: () => !this.isUpgrading, isKnownToLack: () => this.isUpgrading },
      declared: () => spaces,
      hasFollowed: () => true,
      onRefusal: () => undefined,
    });
    return {
      peers,
      declared,
      migrator: new MigrationService({ ...common, configVersion: () => 1 }),
    };
  }
}

async function setWith(space = item(), ...migrations: readonly Migration[]): Promise<ReplicaSet> {
  const set = new ReplicaSet();
  await set.lead([space], ...migrations);
  return set.withBucket();
}

const migration = (up: Migration['up'], name = '0007-change'): Migration => ({ name, up });
const dropCity = migration((context) => context.dropIndex('item', 'city'));
const { note: _note, ...withoutNote } = fields;

describe('a declared total', () => {
  const total = { by: ['id', 'note'], sum: ['amount'] } as const;
  const summed = item({ totals: { notes: total } });
  const totalsOf = async (set: ReplicaSet) =>
    (await set.shapes())[0]?.totals?.map(({ name }) => name);
  const sumsOf = (set: ReplicaSet, name = 'item.notes') =>
    set.storage.read((reader) =>
      reader.select(name, []).map(([id, , , amount]) => [id, Number(amount)]),
    );
  async function filled(space: DeclaredSpace): Promise<ReplicaSet> {
    const set = await setWith(space);
    await openSpace(set.storage, 'item').insert({ bucket_id: 1, id: 7, city: 'a', amount: 5 });
    return set;
  }

  it('is built over the rows, spreads to other storages, and outlasts a rollback', async () => {
    const [set, other] = [await filled(item()), await filled(item())];
    assert.doesNotMatch(JSON.stringify(await set.storage.read(readSchemaState)), /total/);
    await set.lead([summed]);
    other.other = set;
    await other.peers.align();
    assert.match((await set.lead([item()])).issues()[0]?.message ?? '', /total "notes" is by/);
    for (const each of [set, other]) assert.deepEqual(await sumsOf(each), [[7, 5]]);
  });

  it('waits for the end of an upgrade, and says so', async () => {
    for (const set of [new ReplicaSet(), await filled(item())]) {
      set.isUpgrading = true;
      const declared = await set.lead([summed]);
      assert.match(
        declared.issues()[0]?.message ?? '',
        /"item.notes". Finish the upgrade from 0.6.0/,
      );
      assert.doesNotMatch(JSON.stringify(await set.storage.read(readSchemaState)), /total/);
      set.isUpgrading = false;
      await declared.apply(true);
      assert.deepEqual([declared.issues(), await totalsOf(set)], [[], ['notes']]);
    }
  });

  it('is removed or changed by the migration that the message suggests', async () => {
    const drop = migration((context) => context.dropTotal('item', 'notes'));
    const changes: readonly Partial<SpaceDeclaration>[] = [
      {},
      { totals: { notes: { ...total, indexes: { top: ['amount'] } } } },
      { fields: { ...fields, amount: 'number' } },
    ];
    for (const next of changes.map(item)) {
      const set = await filled(summed);
      assert.match(
        (await set.refusal(next)) ?? '',
        /\{ await context.dropTotal\('item', 'notes'\); \}/,
      );
      assert.equal(await set.refusal(next, drop), undefined);
      assert.deepEqual((await set.lead([next], drop)).issues(), []);
      await set.lead([summed]);
      assert.deepEqual(await set.shapes(), await (await setWith(next)).shapes());
    }
  });

  it('follows renamed, nullable and new fields, a copy of its space, and a new name', async () => {
    const set = await filled(summed);
    const { amount: _amount, ...others } = fields;
    const cents = { type: 'integer', isNullable: true, storedAs: 'amount' } as const;
    const more = { ...others, cents, fee: { type: 'unsigned', default: 3 } } as const;
    const totals = {
      notes: { ...total, sum: ['cents'] },
      fees: { ...total, sum: ['fee'] },
    } as const;
    await set.lead([item({ fields: more, totals })]);
    assert.deepEqual([await sumsOf(set), await sumsOf(set, 'item.fees')], [[[7, 5]], [[7, 3]]]);
    const copied = item({ fields: more, totals, isSync: true });
    const remake = migration(async (context) => {
      await context.remakeSpace(copied, (row) => ({ ...row, cents: 6 }));
      assert.deepEqual(await sumsOf(set), [[7, 6]], 'readers have no pause');
    });
    assert.deepEqual((await set.lead([copied], remake)).issues(), []);
    const rename = migration((context) => context.renameSpace('item', 'thing'), '0008-rename');
    await set.lead([item({ name: 'thing', fields: more, totals, isSync: true })], remake, rename);
    assert.deepEqual(await sumsOf(set, 'thing.notes'), [[7, 6]]);
  });
});

describe('a changed declaration', () => {
  const incompatible: Record<string, readonly [Partial<SpaceDeclaration>, RegExp]> = {
    'a required field': [
      { fields: { ...fields, more: 'string' } },
      /"more" is absent.*remakeSpace/,
    ],
    'a removed field': [
      { fields: withoutNote },
      /"note" is nullable string.*\(\{ note, \.\.\.row \}\)/,
    ],
    'a renamed field': [{ fields: { ...withoutNote, comment: text } }, /"note".*remakeSpace/],
    'a narrower type': [
      { fields: { ...fields, amount: 'unsigned' } },
      /"amount" is integer.*unsigned/,
    ],
    'a field that is no longer nullable': [
      { fields: { ...fields, note: 'string' } },
      /"note".*remakeSpace/,
    ],
    'a wider primary key': [{ fields: { ...fields, id: 'integer' } }, /"id".*remakeSpace/],
    'another primary key': [{ primaryKey: ['id', 'city'] }, /primary key.*remakeSpace/],
    'another acknowledgement': [{ isSync: true }, /isSync is false.*remakeSpace/],
    'a wider indexed field': [{ fields: { ...fields, city: text } }, /dropIndex\('item', 'city'\)/],
    'a changed index': [{ indexes: { city: ['city', 'amount'] } }, /dropIndex\('item', 'city'\)/],
    'a removed index': [{ indexes: {} }, /dropIndex\('item', 'city'\)/],
  };
  for (const [what, [change, message]] of Object.entries(incompatible)) {
    it(`with ${what} is rejected until the code has the migration that the message suggests`, async () => {
      const [set, next] = [await setWith(), item(change)];
      const before = await set.shapes();
      const refusal = (await set.refusal(next)) ?? '';
      assert.match(refusal, message);
      await assert.rejects(set.lead([next]), { code: 'SCHEMA_CONFLICT', message: refusal });
      assert.deepEqual(await set.shapes(), before);
      const unrelated = migration((context) => context.changeRows('item', () => undefined));
      assert.match(
        (await set.refusal(next, unrelated)) ?? '',
        /remains after "0007-change".*'0008-change-item'/,
      );
      const fitting = refusal.includes('dropIndex')
        ? dropCity
        : migration((context) => context.remakeSpace(next, (row) => row));
      assert.equal(await set.refusal(next, fitting), undefined);
      assert.deepEqual((await set.lead([next], fitting)).issues(), []);
      const after = await set.shapes();
      assert.deepEqual(after, await (await setWith(next)).shapes());
      await set.lead([item()]);
      assert.deepEqual(await set.shapes(), after, 'old code leaves the migrated space alone');
    });
  }

  it('with a different sharding key is rejected, whatever the migration', async () => {
    const next = item({ primaryKey: ['id', 'city'], shardingKey: ['city'] });
    const remake = migration((context) => context.remakeSpace(next, (row) => row));
    assert.match(
      (await (await setWith()).refusal(next, remake)) ?? '',
      /sharding key is \(id\).*a new name/,
    );
  });

  it('counts as older code if it only lacks automatic additions, and is rejected if it also adds something', async () => {
    const set = await setWith();
    const [withA, withBoth] = [
      item({ fields: { ...fields, a: text } }),
      item({ fields: { ...fields, a: text, b: text } }),
    ];
    await set.lead([withBoth]);
    for (const older of [item(), withA])
      assert.match((await set.lead([older])).issues()[0]?.message ?? '', /newer than the code/);
    assert.match(
      (await set.refusal(item({ fields: { ...fields, c: text } }))) ?? '',
      /"a" is nullable string/,
    );
  });

  it('gets its fields before a migration, and its indexes afterwards', async () => {
    const set = await setWith();
    const rows = openSpace(set.storage, 'item');
    for (const id of [1, 2]) await rows.insert({ bucket_id: 1, id, city: 'Ulm', amount: 5 });
    const amount = { parts: ['amount'], unique: 'per-replica-set' } as const;
    const next = item({ fields: { ...fields, old: text }, indexes: { ...base.indexes, amount } });
    await set.lead(
      [next],
      migration((context) => context.changeRows('item', ({ id }) => ({ amount: id, old: '5' }))),
    );
    assert.equal((await rows.get([2], 'amount'))?.['old'], '5');
  });

  it('adds an index with a path', async () => {
    const tags = { type: 'array', of: 'string', isNullable: true } as const;
    const tagged = item({
      fields: { ...fields, tags },
      indexes: { ...base.indexes, tag: ['tags[*]'] },
    });
    const set = await setWith();
    await set.lead([tagged]);
    assert.deepEqual((await set.shapes())[0]?.indexes.at(-1)?.parts, [
      { field: 'tags', type: 'string', isNullable: false, path: '[*]' },
    ]);
  });

  it('creates a reference space at once, even with waitsForUpgrade', async () => {
    const set = await setWith();
    const rate = item({ name: 'rate', shardingKey: 'everywhere', waitsForUpgrade: true });
    await set.lead([item(), rate]);
    assert.deepEqual(
      (await set.shapes()).map(({ name }) => name),
      ['item', 'rate'],
    );
  });

  it('takes over a space that createSpace has made', async () => {
    const set = new ReplicaSet();
    const [bucket, ...others] = item().format;
    await createSpace(set.storage, { ...item(), format: [...others, bucket!] });
    await set.lead([item({ fields: { ...fields, more: text } })]);
    assert.deepEqual((await set.shapes())[0]?.format.map(({ name }) => name).slice(-2), [
      'bucket_id',
      'more',
    ]);
  });

  it('is left to the leader if its migration reads rows, and is rejected if the migration fails there', async () => {
    const [set, next] = [await setWith(), item({ indexes: {} })];
    const failing = migration(async (context) => {
      if ((await context.space('item').count()) === 0) throw new Error('no rows');
    });
    assert.equal(await set.refusal(next, failing), undefined);
    await assert.rejects(set.lead([next], failing), /Migration "0007-change" failed/);
    assert.equal(await set.refusal(next, dropCity), undefined);
    await set.lead([next], dropCity);
  });
});

describe('a new field with a constant default', () => {
  const withPoints = (points: unknown = 5): SpaceDeclaration['fields'] => ({
    ...fields,
    points: { type: 'unsigned', default: points },
  });
  const next = item({ fields: withPoints() });
  const pointsOf = async (set: ReplicaSet): Promise<unknown> =>
    (await openSpace(set.storage, 'item').get([1]))?.['points'];
  async function withRow(): Promise<ReplicaSet> {
    const set = await setWith();
    await openSpace(set.storage, 'item').insert({
      bucket_id: 1,
      id: 1,
      city: 'Ulm',
      amount: 7,
      note: 'a',
    });
    return set;
  }

  it('is added online, keeps its first default in older rows, and reaches other replica sets', async () => {
    const [set, other, added] = [await withRow(), await setWith(), new ReplicaSet()];
    const later = item({ fields: withPoints(9) });
    for (const space of [next, item(), later]) await set.lead([space]);
    assert.equal(await pointsOf(set), 5);
    [other.other, added.other, set.other] = [set, set, other];
    assert.equal(await set.peers.isSpreading(['item']), true);
    for (const each of [other, added]) {
      await each.lead([later]);
      assert.deepEqual(await each.shapes(), await set.shapes());
    }
    assert.equal(await set.peers.isSpreading(['item']), false);
  });

  it('needs a migration to be indexed or to become nullable, which stores its values', async () => {
    const set = await withRow();
    const indexed = item({
      fields: withPoints(9),
      indexes: { ...base.indexes, points: ['points'] },
    });
    for (const space of [indexed, item({ fields: withPoints(() => 5) })])
      assert.match((await set.refusal(space)) ?? '', /"points" is absent.*remakeSpace/);
    await set.lead([next]);
    for (const space of [
      indexed,
      item({ fields: { ...fields, points: { type: 'unsigned', isNullable: true } } }),
    ])
      assert.match((await set.refusal(space)) ?? '', /5 in older rows.*remakeSpace/);
    await set.lead(
      [indexed],
      migration((context) => context.remakeSpace(indexed, (row) => row)),
    );
    assert.equal(
      (await openSpace(set.storage, 'item').select({ index: 'points', key: [5] })).length,
      1,
    );
  });

  it('exists for changeRows, and is left to remakeSpace', async () => {
    const ups: Migration['up'][] = [
      (context) => context.changeRows('item', ({ amount }) => ({ points: amount })),
      (context) => context.remakeSpace(next, (row) => ({ points: row['amount'], ...row })),
    ];
    for (const up of ups) {
      const set = await withRow();
      await set.lead([next], migration(up));
      assert.equal(await pointsOf(set), 7);
    }
  });
});

describe('the migration that is printed for a field that disappears', () => {
  async function printedFor(set: ReplicaSet, space: DeclaredSpace): Promise<[string, Migration]> {
    const refusal = (await set.refusal(space)) ?? '';
    const source = refusal.slice(refusal.indexOf('defineMigration('));
    const made: unknown = runInThisContext(`(defineMigration, itemSpace) => ${source}`);
    return [refusal, (made as (...args: unknown[]) => Migration)(defineMigration, space)];
  }

  it('carries its values over to the one new field, after offering storedAs', async () => {
    const [set, next] = [
      await setWith(),
      item({ fields: { ...withoutNote, 'a remark': { type: 'string', default: '' } } }),
    ];
    await openSpace(set.storage, 'item').insert({
      bucket_id: 1,
      id: 1,
      city: 'Ulm',
      amount: 7,
      note: 'a',
    });
    const [refusal, printed] = await printedFor(set, next);
    assert.match(refusal, /add storedAs: 'note'.*isRetired.*defineMigration/);
    await set.lead([next], printed);
    assert.equal((await openSpace(set.storage, 'item').get([1]))?.['a remark'], 'a');
  });

  it('comes after advice that names the edit which needs no migration', async () => {
    const set = await setWith();
    const misspelled = item({ fields: { ...withoutNote, remark: { ...text, storedAs: 'nite' } } });
    assert.match(
      (await set.refusal(misspelled)) ?? '',
      /"remark" has storedAs: 'nite', but.*change that to storedAs: 'note'.*remark: value/,
    );
    const { id, ...others } = fields;
    const rekeyed = item({
      fields: { key: id, ...others },
      primaryKey: ['key'],
      shardingKey: ['key'],
    });
    assert.match((await set.refusal(rekeyed)) ?? '', /add storedAs: 'id'/);
    const required = item({ fields: { ...fields, count: 'unsigned' } });
    assert.match((await set.refusal(required)) ?? '', /nullable, or has a constant default/);
  });

  it('does not carry over the values of another field that has taken its name', async () => {
    const set = await setWith();
    const { city: _city, ...others } = withoutNote;
    const shifted = {
      ...others,
      note: { type: 'string', storedAs: 'city' },
      remark: text,
    } as const;
    const next = item({ fields: shifted, indexes: {} });
    const [refusal, printed] = await printedFor(set, next);
    assert.match(refusal, /\(\{ \.\.\.row \}\) =>/);
    assert.match((await set.refusal(next, printed)) ?? '', /deletes the values of note/);
  });

  it('is rejected by a follower until it is completed, if its values have no certain place', async () => {
    for (const more of [
      {},
      { a: text, b: text },
      { count: { type: 'unsigned', default: 0 } },
    ] as const) {
      const [set, next] = [await setWith(), item({ fields: { ...withoutNote, ...more } })];
      const [refusal, printed] = await printedFor(set, next);
      assert.match(refusal, /isRetired: true/);
      assert.match(
        (await set.refusal(next, printed)) ?? '',
        /is not complete.*deletes the values of note/,
      );
    }
  });
});

describe('two replica sets', () => {
  const withA = item({ fields: { ...fields, a: text }, indexes: { ...base.indexes, a: ['a'] } });
  const withBoth = item({
    fields: { b: text, ...fields, a: text },
    indexes: { ...base.indexes, a: ['a'] },
  });

  it('keep one field order when one of them skips a release', async () => {
    const [one, two] = [await setWith(), await setWith()];
    await one.lead([withA]);
    two.other = one;
    for (const set of [two, one]) await set.lead([withBoth]);
    assert.deepEqual(await two.shapes(), await one.shapes());
  });

  it('converge under old code, as after a restore of a backup from the middle of a rollout', async () => {
    const [one, two] = [await setWith(), await setWith()];
    await one.lead([withA]);
    two.other = one;
    await two.peers.align();
    assert.deepEqual(await two.shapes(), await one.shapes());
    await two.lead([item()]);
  });

  it('exchange no definitions while their migrations differ', async () => {
    const [one, two] = [await setWith(), await setWith()];
    await one.lead([withA]);
    await two.lead([item({ indexes: {} })], dropCity);
    two.other = one;
    await two.peers.align();
    assert.equal((await two.shapes())[0]?.indexes.length, 2);
  });

  it('report a difference that they cannot resolve', async () => {
    const [one, two] = [await setWith(withA), await setWith(withBoth)];
    two.other = one;
    await two.peers.align();
    assert.match(
      two.peers.issues()[0]?.message ?? '',
      /"item" differs from that of replica set b.*another order/,
    );
  });

  it('become equal if one started without the other and has no buckets', async () => {
    const [one, added] = [await setWith(), new ReplicaSet()];
    for (const set of [one, added]) await set.lead([withBoth]);
    assert.notDeepEqual(await added.shapes(), await one.shapes());
    added.other = one;
    await added.peers.align();
    assert.deepEqual(await added.shapes(), await one.shapes());
    await added.lead([item()]);
  });

  const plan = (price: 'string' | 'unsigned'): DeclaredSpace =>
    defineSpace({
      name: 'plan',
      fields: { id: 'string', price },
      primaryKey: ['id'],
      shardingKey: 'none',
    });
  const seed = (price: unknown): Migration =>
    migration((context) => context.space('plan').replace({ id: 'basic', price }), '0001-seed');
  const cents = migration((context) =>
    context.remakeSpace(plan('unsigned'), (row) => ({ ...row, price: Number(row['price']) * 100 })),
  );
  const plansOf = (set: ReplicaSet): Promise<unknown> => openSpace(set.storage, 'plan').select();

  it('have the same seed rows, although the seed does not fit the current space', async () => {
    let older = await setWith(plan('string'), seed('10'));
    await older.lead([plan('unsigned')], seed('10'), cents);
    for (let generation = 0; generation < 2; generation++) {
      const added = new ReplicaSet();
      added.other = older;
      await added.lead([plan('unsigned')], seed('10'), cents);
      assert.deepEqual(await plansOf(added), [{ id: 'basic', price: 1000 }]);
      assert.deepEqual(await added.shapes(), await older.shapes());
      older = await added.withBucket();
    }
  });

  it('pass seed rows through later migrations in a new cluster too', async () => {
    const more = migration(
      (context) => context.changeRows('plan', ({ price }) => ({ price: Number(price) + 1 })),
      '0008-more',
    );
    const set = await setWith(plan('unsigned'), seed(10), cents, more);
    assert.deepEqual(await plansOf(set), [{ id: 'basic', price: 1001 }]);
    assert.equal(await openSpace(set.storage, '_migration_rows').describe(), undefined);
  });
});
