import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runInThisContext } from 'node:vm';
import { systemClock } from '../foundation/clock.ts';
import { defineMigration, type Migration } from '../roles/api/define-migration.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import { type AnyStream, stream } from '../roles/api/define-stream.ts';
import { type DeclaredSpace, defineSpace } from '../roles/api/spaces/define-space.ts';
import { compareShapes } from '../schema/spaces/core/compare-shapes.ts';
import { wantedShape } from '../schema/spaces/wanted-shape.ts';
import { declaredEvents } from '../streams/declared-events.ts';
import { checkApplication } from './check-application.ts';
import { type Deployment } from './core/deployment.ts';
import { describeRole } from './describe-role.ts';

const MIB = 2 ** 20;
const key = { name: 'wallet', primaryKey: ['id'], shardingKey: ['id'] } as const;
const fields = { id: 'unsigned', credit: 'unsigned' } as const;
const wallets = defineSpace({ ...key, fields });
const withCurrency = defineSpace({ ...key, fields: { ...fields, currency: 'string' } });
const addCurrency = defineMigration({
  name: '0001-currency',
  up: (context) => context.remakeSpace(withCurrency, (row) => ({ ...row, currency: 'EUR' })),
});

const bank = (space: DeclaredSpace, name = 'bank'): AnyRole =>
  defineRole({ name, spaces: [space] });

const diskWith = (rows: Record<string, number>): Deployment['disk'] => ({
  rows,
  roomBytes: 1e9,
  hasRowLimit: false,
});

/** Describes a replica set whose million wallets take 60 MiB. */
function deployment(limitMib: number, changes: Partial<Deployment> = {}): Deployment {
  const size = { name: 'wallet', rows: 1_000_000, tupleBytes: 40 * MIB, indexBytes: 20 * MIB };
  return {
    roles: [describeRole(bank(wallets))],
    ...{ builtIn: [], asked: ['bank'], hasOlderRuntime: false, isEventual: false, jobs: [] },
    disk: diskWith({}),
    schema: { spaces: [wantedShape(wallets)], history: [], migrations: [] },
    memory: { limitBytes: limitMib * MIB, usedBytes: 60 * MIB, spaces: [size] },
    ...changes,
  };
}

async function check(sets: readonly Deployment[], role: AnyRole, migrations: Migration[] = []) {
  const replicaSets = sets.map((each, at) => ({ name: `storage-${at + 1}`, deployment: each }));
  const report = await checkApplication(
    { replicaSets },
    { roles: [role], migrations },
    systemClock,
  );
  const reasons = report.findings.flatMap((finding) => finding.reasons).join('\n');
  return { verdict: report.verdict, reasons };
}

describe('checkApplication', () => {
  it('predicts what happens to totals', async () => {
    const summed = defineSpace({
      ...key,
      fields,
      totals: { all: { by: ['id'], sum: ['credit'] } },
    });
    const counted = defineSpace({ ...key, fields, totals: { all: { by: ['id'] } } });
    const drop = defineMigration({
      name: '1-drop',
      up: (context) => context.dropTotal('wallet', 'all'),
    });
    const [old, plain] = [deployment(1000), deployment(1000, { hasTotals: true })];
    const schema = { ...plain.schema, spaces: [wantedShape(summed)] };
    const running = { ...plain, schema, roles: [describeRole(bank(summed))] };
    const cases = [
      [plain, summed, [], 'online', /^Total "all" is built, with/],
      [old, summed, [], 'waits', /only when every instance runs Tonearm 0.7.0/],
      [running, summed, [], 'unchanged', /^$/],
      [running, wallets, [], 'unsafe', /dropTotal\('wallet', 'all'\)/],
      [running, wallets, [drop], 'waits', /running code that read total "all" wait/],
      [running, counted, [drop], 'waits', /after the migrations[^]*running code that read/],
    ] as const;
    for (const [set, space, migrations, verdict, reasons] of cases) {
      const found = await check([set], bank(space), [...migrations]);
      assert.match(found.reasons, reasons);
      assert.equal(found.verdict, verdict);
    }
  });

  it('rejects a completed migration under a new name', async () => {
    const running = deployment(1000);
    const migrations = [
      { name: '1-currency', state: 'done', changed: [], created: [], replaced: [] },
    ];
    const schema = { ...running.schema, migrations };
    const { verdict, reasons } = await check([{ ...running, schema }], bank(withCurrency), [
      addCurrency,
    ]);
    assert.equal(verdict, 'unsafe');
    assert.match(reasons, /"1-currency" has run and is missing from the code/);
  });

  it('rejects a migration that adds a unique index without the sharding key', async () => {
    const verdictOf = async (unique: true | 'per-replica-set'): Promise<string> => {
      const index = { name: 'credit', parts: ['credit'], unique };
      const migration = defineMigration({
        name: '1-index',
        up: (context) => context.createIndex('wallet', index),
      });
      const plain = defineRole({ name: 'bank' });
      const running = deployment(1000, { roles: [describeRole(plain)] });
      return (await check([running], plain, [migration])).verdict;
    };
    assert.deepEqual(
      [await verdictOf(true), await verdictOf('per-replica-set')],
      ['unsafe', 'online'],
    );
  });

  it('finds no change in the running code', async () => {
    assert.deepEqual(await check([deployment(100)], bank(wallets)), {
      verdict: 'unchanged',
      reasons: '',
    });
  });

  it('reports that a copy pauses writes, and names the replica set in which it does not fit', async () => {
    const roomy = await check([deployment(500)], bank(withCurrency), [addCurrency]);
    assert.equal(roomy.verdict, 'pauses-writes');
    const tight = await check([deployment(500), deployment(100)], bank(withCurrency), [
      addCurrency,
    ]);
    assert.equal(tight.verdict, 'needs-memory');
    assert.match(tight.reasons, /^On storage-2, /);
    assert.doesNotMatch(tight.reasons, /storage-1/);
  });

  it('judges a new index alike, whether a declaration or a migration adds it', async () => {
    const judge = async (
      engine: 'memory' | 'disk',
      field: 'credit' | 'rate' | 'title',
      wallet = 0,
      hasExtendedKeys?: true,
    ) => {
      const title = { type: 'string', collation: 'unicode_ci' } as const;
      const declaration = { ...key, engine, fields: { ...fields, rate: 'number', title } } as const;
      const before = defineSpace(declaration);
      const after = bank(defineSpace({ ...declaration, indexes: { added: [field] } }));
      const migration = defineMigration({
        name: '0001-index',
        up: (context) =>
          context.createIndex('wallet', { name: 'added', parts: [field], unique: false }),
      });
      const schema = { spaces: [wantedShape(before)], history: [], migrations: [] };
      const disk = { ...diskWith({ wallet }), hasExtendedKeys };
      const sets = [deployment(70, { roles: [describeRole(bank(before))], schema, disk })];
      const declared = await check(sets, after);
      assert.deepEqual(await check(sets, after, [migration]), declared);
      return `${declared.verdict}: ${declared.reasons}`;
    };
    assert.match(await judge('memory', 'credit'), /^needs-memory/);
    assert.match(await judge('disk', 'credit', 1e7), /^online.*built\.$/);
    assert.match(await judge('disk', 'credit', 1e8), /^unsafe.*Expand the volume/);
    assert.match(await judge('disk', 'title'), /^unsafe.*cannot index/);
    assert.match(await judge('disk', 'rate'), /^unsafe.*Finish the upgrade without this index/);
    assert.match(await judge('disk', 'rate', 0, true), /^online.*built\.$/);
  });

  it('needs no memory for a constant default', async () => {
    const currency = { type: 'string', default: 'EUR' } as const;
    const role = bank(defineSpace({ ...key, fields: { ...fields, currency } }));
    assert.equal((await check([deployment(70)], role)).verdict, 'online');
  });

  it('adds a reference space online, and converts no space to one', async () => {
    const everywhere = { ...key, fields, shardingKey: 'everywhere' } as const;
    const rates = defineSpace({ ...everywhere, name: 'rate' });
    const role = defineRole({ name: 'bank', spaces: [wallets, rates] });
    assert.equal((await check([deployment(70)], role)).verdict, 'online');
    const converted = await check([deployment(70)], bank(defineSpace(everywhere)));
    assert.match(converted.reasons, /everywhere in the code.*copy the rows to it with mutations/);
  });

  it('reports an index that does not fit', async () => {
    const role = bank(defineSpace({ ...key, fields, indexes: { credit: ['credit'] } }));
    assert.equal((await check([deployment(500)], role)).verdict, 'online');
    assert.equal((await check([deployment(65)], role)).verdict, 'needs-memory');
  });

  it('rejects a change that lacks its migration', async () => {
    const { verdict, reasons } = await check([deployment(500)], bank(withCurrency));
    assert.equal(verdict, 'unsafe');
    assert.match(reasons, /field "currency" is absent/);
  });

  it('rejects a renamed space, and accepts it with the migration that it advises', async () => {
    const role = bank(defineSpace({ ...key, name: 'purse', fields }));
    const careless = await check([deployment(500)], role);
    assert.equal(careless.verdict, 'unsafe');
    assert.match(careless.reasons, /renameSpace\('wallet', 'purse'\)/);
    const rename = defineMigration({
      name: '0001-rename',
      up: (context) => context.renameSpace('wallet', 'purse'),
    });
    assert.equal((await check([deployment(500)], role, [rename])).verdict, 'pauses-writes');
  });

  it('rejects a space that is renamed while it gets a field', async () => {
    const purses = defineSpace({
      ...key,
      name: 'purse',
      fields: { ...fields, currency: 'string' },
    });
    assert.match((await check([deployment(500)], bank(purses))).reasons, /renameSpace/);
  });

  it('says that a corrected default does not reach the rows of a release that was rolled back', async () => {
    const withRate = (rate: number): DeclaredSpace =>
      defineSpace({ ...key, fields: { ...fields, rate: { type: 'unsigned', default: rate } } });
    const stored = wantedShape(wallets);
    const added = compareShapes(stored, wantedShape(withRate(50))).fields;
    const spaces = [{ ...stored, format: [...stored.format, ...added] }];
    const set = deployment(500, { schema: { spaces, history: [], migrations: [] } });
    assert.match((await check([set], bank(withRate(5)))).reasons, /"rate".*still read as 50,/);
    assert.equal((await check([set], bank(withRate(50)))).verdict, 'unchanged');
  });

  it('rejects a printed migration whose placeholder was not replaced', async () => {
    const up: unknown = runInThisContext(
      '(context) => context.remakeSpace(walletSpace, (row) => row)',
    );
    const pasted = defineMigration({ name: '0001-pasted', up: up as Migration['up'] });
    const { verdict, reasons } = await check([deployment(500)], bank(withCurrency), [pasted]);
    assert.equal(verdict, 'unsafe');
    assert.match(reasons, /The variable walletSpace is not defined/);
  });

  describe('with a stream', () => {
    const streaming = (space: DeclaredSpace, options: Partial<AnyStream> = {}): AnyRole => {
      const feed = stream({ name: 'feed', spaces: [space], run: () => undefined });
      return defineRole({ name: 'bank', spaces: [space], streams: [{ ...feed, ...options }] });
    };
    const storage = describeRole(defineRole({ name: 'vshard-storage' }));
    const roles = [storage, describeRole(streaming(wallets))];
    const sets = [deployment(500, { roles, builtIn: [storage.name] })];

    it('says how to drop one that is removed or gets other spaces', async () => {
      assert.equal((await check(sets, streaming(wallets))).verdict, 'unchanged');
      assert.match((await check(sets, bank(wallets))).reasons, /stream drop feed.*writes/);
      const spaces = [wallets, defineSpace({ ...key, name: 'purse', fields })];
      const wider = await check(sets, streaming(wallets, { spaces }));
      assert.deepEqual([wider.verdict, /stream drop feed/.test(wider.reasons)], ['waits', true]);
    });

    it('requires "upgrade" exactly if the handler would stop at an earlier event', async () => {
      const optional = { type: 'string', isNullable: true } as const;
      const event = { space: 'wallet', before: null, after: { id: 1, credit: 5 } } as never;
      for (const [changed, stops] of [
        [{ ...fields, currency: 'string' }, true],
        [{ ...fields, currency: { type: 'string', default: 'EUR' } }, false],
        [{ ...fields, currency: optional }, false],
        [{ id: 'unsigned', currency: optional }, true],
        [{ id: 'unsigned' }, false],
        [{ id: 'unsigned', credit: 'string' }, true],
        [{ id: 'unsigned', credit: 'integer' }, false],
      ] as const) {
        const space = defineSpace({ ...key, fields: changed });
        const deliver = (): unknown => declaredEvents([event], { spaces: [space] });
        if (stops) assert.throws(deliver, { code: 'SCHEMA_STALE' });
        else deliver();
        const remake = defineMigration({
          name: '0001-remake',
          up: (context) => context.remakeSpace(space, (row) => row),
        });
        const strict = await check(sets, streaming(space), [remake]);
        assert.equal(strict.verdict, stops ? 'unsafe' : 'pauses-writes');
        const lenient = await check(sets, streaming(space, { upgrade: (row) => row }), [remake]);
        assert.equal(lenient.verdict, 'pauses-writes');
      }
    });
  });

  it('rejects code that lacks a role which a replica set runs', async () => {
    const { verdict, reasons } = await check([deployment(500)], bank(wallets, 'till'));
    assert.equal(verdict, 'unsafe');
    assert.match(reasons, /Replica set storage-1 runs this role/);
  });

  it('does not call a migration online if its effect is unknown', async () => {
    const opaque = defineMigration({
      name: '0001-opaque',
      up: () => Promise.reject(new Error('No rates are available.')),
    });
    const { verdict, reasons } = await check([deployment(500)], bank(wallets), [opaque]);
    assert.equal(verdict, 'pauses-writes');
    assert.match(reasons, /its effect is unknown/);
  });
});
