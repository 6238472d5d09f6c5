import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { systemClock } from '../foundation/clock.ts';
import { defineMigration, type Migration } from '../roles/api/define-migration.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import { type DeclaredSpace, defineSpace } from '../roles/api/define-space.ts';
import { wantedShape } from '../schema/spaces/core/space-shape.ts';
import { checkApplication } from './check-application.ts';
import { type Deployment, describeRole } from './core/describe-application.ts';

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

/** Describes a replica set whose million wallets take 60 MiB. */
function deployment(limitMib: number, changes: Partial<Deployment> = {}): Deployment {
  const size = { name: 'wallet', rows: 1_000_000, tupleBytes: 40 * MIB, indexBytes: 20 * MIB };
  return {
    roles: [describeRole(bank(wallets))],
    ...{ builtIn: [], asked: ['bank'], hasOlderRuntime: false, jobs: [] },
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

  it('needs no memory for a constant default, unless an instance of 0.3.0 would misread it', async () => {
    const currency = { type: 'string', default: 'EUR' } as const;
    const role = bank(defineSpace({ ...key, fields: { ...fields, currency } }));
    assert.equal((await check([deployment(70)], role)).verdict, 'online');
    const mixed = await check([deployment(70, { hasOlderRuntime: true })], role);
    assert.equal(mixed.verdict, 'unsafe');
    assert.match(mixed.reasons, /0\.3\.0/);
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
