/**
 * Tests the last release's template and examples, unchanged, on the current runtime. Each passes its own tests. In a soak, each
 * also rolls from that release's runtime to the current one under writes, with its own manifest.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { copyTemplate, variablesOf } from '../../../cli/src/project/template.ts';
import type { shop as shopRole } from '../../../examples/shop/roles/shop.ts';
import { RUNTIME_VERSION } from '../../../runtime/src/instance/runtime-version.ts';
import { LONG_LEASE, Shop } from '../../local/fixtures/releases/shop.ts';
import { extractPrograms, extractRuntime } from '../../support/released-runtime.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { despite } from '../../support/wait-until.ts';
import { LAST_RELEASE, needsLastRelease } from '../releases/last-release.ts';
import { NEW_IMAGE, rollOutUnder } from '../releases/upgrade.ts';
import type { Load } from '../releases/upgrade-loads.ts';

const SOURCES = ['examples', 'cli/template'];

/** Each step posts a new row to the router's Service. A step may fail, but an acknowledged row must stay. */
async function postLoad(
  cluster: Shop,
  route: string,
  rowOf: (id: string) => object,
): Promise<Load> {
  const url = `${await cluster.served()}${route}`;
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const acknowledged: string[] = [];
  let steps = 0;
  return {
    async step() {
      const id = `row-${++steps}`;
      const sent = fetch(url, { method: 'POST', headers, body: JSON.stringify(rowOf(id)) });
      const [response] = await Promise.allSettled([sent]);
      if (response.status === 'rejected' || response.value.status !== 201) return false;
      acknowledged.push(id);
      return true;
    },
    async check() {
      for (const id of acknowledged)
        assert.deepEqual(await (await fetch(`${url}/${id}`, { headers })).json(), rowOf(id));
    },
  };
}

/** Each step sets a price, and buys at that price. No call may fail. */
async function checkoutLoad(cluster: Shop): Promise<Load> {
  const shop = (await cluster.connect()).role<typeof shopRole>('app.roles.shop');
  const customers = ['ada', 'bob', 'cy', 'dee', 'eve'];
  const options = { timeoutMs: 180_000 };
  for (const customer_id of customers) {
    await shop.register({ customer_id, name: customer_id }, options);
    await shop.deposit({ customer_id, amount: 1_000_000 }, options);
  }
  const setPrice = (price: number) =>
    shop.setPrice({ sku: 'scone', price }, { ...options, waitFor: 'copies' });
  await cluster.wait(
    'a first price',
    despite([/space "price"/i], () => setPrice(1)),
  );
  const sales = { orders: 0, revenue: 0 };
  return {
    async step() {
      const price = ++sales.orders;
      await setPrice(price);
      const customer_id = customers[price % customers.length]!;
      await shop.checkout({ customer_id, items: [{ sku: 'scone', quantity: 1 }] }, options);
      sales.revenue += price;
      return true;
    },
    check: async () => assert.deepEqual(await shop.report({ since: 0 }), sales),
  };
}

const LOADS: Readonly<Record<string, (cluster: Shop) => Promise<Load>>> = {
  created: (cluster) => postLoad(cluster, '/notes', (id) => ({ id, text: 'Milk' })),
  employees: (cluster) =>
    postLoad(cluster, '/employee', (employee_id) => ({
      ...{ employee_id, name: 'Ada', department: 'IT', position: 'CTO', salary: 77 },
    })),
  shop: checkoutLoad,
};

/** Puts a project from the release's template beside its examples, and returns their folder. */
function withCreatedProject(tree: string): string {
  const project = path.join(tree, 'examples/created');
  copyTemplate(path.join(tree, 'cli/template'), project, variablesOf('created', project));
  return path.dirname(project);
}

describe(`the projects of ${LAST_RELEASE.name}`, needsLastRelease, () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-projects-'));
  const projects = { released: '', current: '' };
  before(() => {
    const { commit } = LAST_RELEASE;
    projects.released = withCreatedProject(extractRuntime(commit, `${folder}/old`, SOURCES));
    projects.current = withCreatedProject(extractPrograms(commit, `${folder}/new`, SOURCES));
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  for (const [name, loadOf] of Object.entries(LOADS)) {
    it(`passes the tests of ${name}`, async () => {
      const flags = ['--test', '--test-concurrency=1', '--test-reporter=tap'];
      // With this variable, Node would take the run for a part of this one, and skip its files.
      const { NODE_TEST_CONTEXT: _, ...env } = process.env;
      const { stdout } = await promisify(execFile)(
        process.execPath,
        [...flags, 'test/**/*.{spec,test}.ts'],
        { cwd: path.join(projects.current, name), env },
      );
      assert.match(stdout, /^# pass [1-9]\d*\n# fail 0\n# cancelled 0\n# skipped 0$/m);
    });

    it(`rolls ${name} without losing a write`, onlyInSoak, async () => {
      await using cluster = new Shop(name);
      const images = { [NEW_IMAGE]: path.join(projects.current, name) };
      const memory = { formatVersion: 1, stateProvider: 'stateboard', images };
      mkdirSync(cluster.state);
      writeFileSync(path.join(cluster.state, 'memory.json'), JSON.stringify(memory));
      const released = path.join(projects.released, name);
      cpSync(path.join(released, 'cluster.yaml'), path.join(cluster.folder, 'cluster.yaml'));
      cluster.start('--app', released);
      await cluster.served();
      await cluster.change({ failover: LONG_LEASE });
      await cluster.reaches('UpToDate', 'True Realised');
      const assertRuns = async (runtimeVersion: string): Promise<void> =>
        assert.partialDeepStrictEqual(await cluster.admin('status'), { runtimeVersion });
      await assertRuns(LAST_RELEASE.reports);

      const load = await loadOf(cluster);
      await rollOutUnder(cluster, [load]);
      await assertRuns(RUNTIME_VERSION);
      await load.check();
    });
  }
});
