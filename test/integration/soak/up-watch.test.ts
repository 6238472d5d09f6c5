/** Tests `tonearm up --watch` on two storage replica sets. Every save must reach all instances or none. */
import assert from 'node:assert/strict';
import { symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, it } from 'node:test';
import { TonearmUp } from '../../support/clusters/tonearm-up.ts';

const REPLICAS = 2;
const INSTANCES = 1 + 2 * REPLICAS;
const IDS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];

const MANIFEST = `
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata: { name: notes }
spec:
  image: localhost/notes
  bucketCount: 30
  failover: { failoverTimeoutSeconds: 8, fencing: { mode: Lease, ttlSeconds: 8 } }
  replicaSets:
    - { name: router, count: 1, initialReplicas: 1, roles: [failover-coordinator, api] }
    - { name: storage, count: 2, initialReplicas: ${REPLICAS}, roles: [storage], weight: 1, volume: { size: 1Gi } }
`;

interface Code {
  readonly version: string;
  readonly fields?: string;
  readonly storage?: string;
  readonly migrations?: string;
}

const application = ({
  version,
  fields = "text: 'string'",
  storage = '',
  migrations = '',
}: Code): string => `
import { runCluster } from '@tonearm/runtime';
import { defineMigration, defineRole, defineSpace } from '@tonearm/runtime/role';
const notes = defineSpace({ name: 'note', fields: { id: 'string', ${fields} }, primaryKey: ['id'], shardingKey: ['id'] });
const storage = defineRole({
  name: 'storage',
  dependencies: ['crud-storage'],
  spaces: [notes],
  rpc: { version: () => '${version}' },
  ${storage}
});
const api = defineRole({
  name: 'api',
  dependencies: ['crud-router'],
  init(context) {
    context.http.register(async (app) => {
      app.get('/versions', async () => ['${version}', ...(await context.vshard.mapCallro('storage.version', [])).values()]);
      app.put('/notes', ({ body }) => context.crud.space(notes).replace(body));
      app.get('/notes', () => context.crud.space(notes).select([], { first: 100 }));
    });
  },
});
await runCluster({ roles: [storage, api], migrations: [${migrations}] });
`;

const up = new TonearmUp();
let router = '';

before(async () => {
  symlinkSync(
    path.resolve(import.meta.dirname, '../../../node_modules'),
    path.join(up.folder, 'node_modules'),
  );
  writeFileSync(path.join(up.folder, 'package.json'), '{ "type": "module" }');
  writeFileSync(path.join(up.folder, 'cluster.yaml'), MANIFEST);
  writeFileSync(path.join(up.folder, 'main.ts'), application({ version: 'one' }));
  up.start('--watch');
  router = await up.address('notes-router');
  await up.said(/Watching /);
  for (const id of IDS) await request('PUT', '/notes', { id, text: '1' });
});

after(() => up.remove());

async function request(method: string, route: string, body?: object): Promise<unknown> {
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch(router + route, {
    method,
    ...(body && { headers, body: JSON.stringify(body) }),
  });
  const text = await answer.text();
  assert.equal(answer.status, 200, text);
  return JSON.parse(text);
}

/** Saves a new version of the application, and resolves with what `tonearm up --watch` prints about it. */
async function save(code: Code): Promise<string> {
  const { length } = up.output;
  writeFileSync(path.join(up.folder, 'main.ts'), application(code));
  const said = (): string => up.output.slice(length);
  await up.wait('the outcome of the save', () => /Reloaded|old code too|Restarted/.test(said()));
  return said();
}

async function assertRuns(version: string): Promise<void> {
  assert.deepEqual(await request('GET', '/versions'), [version, version, version]);
}

it('reloads no instance if the storages reject the config', async () => {
  const said = await save({
    version: 'two',
    storage: "validateConfig() { throw new Error('no'); }",
  });
  assert.match(said, /Not reloaded on notes-storage.*\n.*refuses the config: no/);
  await assertRuns('one');
});

it('rolls back the new code on all instances if one fails to start it', async () => {
  const init =
    "init({ instance }) { if (instance.name === 'notes-storage-2-0') throw new Error('not here'); }";
  assert.match(
    await save({ version: 'two', storage: init }),
    /Not reloaded on notes-storage-2-0:\n.*not here/,
  );
  await assertRuns('one');
});

const TAG = "tag: { type: 'string', isNullable: true }";

it('adds a field with a reload', async () => {
  const said = await save({ version: 'two', fields: `text: 'string', ${TAG}` });
  assert.match(said, new RegExp(`Reloaded ${INSTANCES} instances`));
  await assertRuns('two');
  for (const id of IDS) await request('PUT', '/notes', { id, text: '1', tag: id });
  assert.deepEqual(
    await request('GET', '/notes'),
    IDS.map((id) => ({ id, text: '1', tag: id })),
  );
});

it('rejects an incompatible change, and rolls it out once it has a migration', async () => {
  const fields = `text: 'unsigned', ${TAG}`;
  assert.match(
    await save({ version: 'three', fields }),
    /Not reloaded on notes-storage[^]*migration/,
  );
  await assertRuns('two');
  const migrations = `defineMigration({
    name: '0001-numbers',
    up: (context) => context.remakeSpace(notes, (row) => ({ ...row, text: Number(row.text) })),
  })`;
  assert.match(
    await save({ version: 'three', fields, migrations }),
    /Migrations changed \(0001-numbers\)/,
  );
  await assertRuns('three');
  assert.deepEqual(
    await request('GET', '/notes'),
    IDS.map((id) => ({ id, text: 1, tag: id })),
  );
  assert.match(await save({ version: 'four', fields, migrations }), /Reloaded/);
  await assertRuns('four');
});
