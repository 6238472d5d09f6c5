/**
 * Browses the rows of the shop example, which has two storage replica sets and no crud, and backs it up to S3. The browser
 * logs in through single sign-on, behind a proxy with a path prefix.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import { promisify } from 'node:util';
import type { Cluster } from '@tonearm/operator/internal/api';
import { Archive, NodeStores, planRestore } from '@tonearm/runtime/internal/data';
import type { Browser, Locator } from 'playwright-core';
import { parse } from 'yaml';
import { applyMergePatch } from '../../../cli/src/embedded/api/patch/patches.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';
import { LONG_LEASE, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { needsKubectl } from '../../support/clusters/tonearm-up.ts';
import {
  CLIENT_ID,
  CLIENT_SECRET,
  IdentityProvider,
} from '../../support/servers/identity-provider.ts';
import { type PrefixProxy, startPrefixProxy } from '../../support/servers/prefix-proxy.ts';
import { hasS3, S3_BUCKET, S3_KEYS, type S3Server, startS3 } from '../../support/servers/s3.ts';
import { eventually } from '../../support/wait-until.ts';

const SHOP = path.resolve(import.meta.dirname, '../../../examples/shop');
const CUSTOMERS = ['ada', 'barbara', 'edsger', 'grace', 'jim', 'leslie'];
const PRODUCTS = ['kettle', 'mug', 'tea'];
const skip =
  needsKubectl.skip || (!prepareBrowser() && 'needs chromium') || (!hasS3() && 'needs SeaweedFS');

describe('the Data and Backups pages of the shop', { skip }, () => {
  const up = new OperatedCluster('shop');
  let provider: IdentityProvider;
  let s3: S3Server;
  let proxy: PrefixProxy;
  let browser: Browser;
  let tab: Tab;
  const step = stepsIn(() => tab);

  const bucket = () => ({ bucket: S3_BUCKET, endpoint: s3.endpoint, region: 'us-east-1' });
  const column = (table: string, at: number): Locator =>
    tab.field(table).locator(`tbody tr > :nth-child(${at})`);
  const showsColumn = (name: string, expected: readonly string[]): Promise<void> =>
    eventually('the rows are shown', async () => {
      const names = await tab.field('Rows').locator('thead th').allInnerTexts();
      const at = names.findIndex((one) => one.trim() === name) + 1;
      assert.deepEqual(await column('Rows', at).allInnerTexts(), expected);
    });

  function manifest(): string {
    const spec = {
      failover: LONG_LEASE,
      sso: {
        ...{ issuer: provider.issuer, clientId: CLIENT_ID, clientSecret: { name: 'keys' } },
        parameters: { prompt: 'consent' },
        groups: [{ name: 'platform', role: 'admin' }],
      },
      // With so few uploads of the WAL, the archive still ends before a backup when that is listed.
      backup: {
        destination: { s3: { ...bucket(), credentialsSecretName: 'keys' } },
        archiveIntervalSeconds: 3600,
      },
    };
    const example: unknown = parse(readFileSync(path.join(SHOP, 'cluster.yaml'), 'utf8'));
    const stringData = { ...S3_KEYS, clientSecret: CLIENT_SECRET };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, stringData };
    return [applyMergePatch(example, { spec }), secret]
      .map((object) => JSON.stringify(object))
      .join('\n---\n');
  }

  async function call(name: string, data: object): Promise<void> {
    const response = await fetch(`${proxy.url}/functions/app.roles.shop/${name}`, {
      method: 'POST',
      headers: {
        authorization: `Basic ${btoa(`admin:${await up.cookie()}`)}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify(data),
    });
    assert.ok(response.ok, `${name}: ${await response.text()}`);
  }

  async function backUp(): Promise<void> {
    await tab.press('Back up now…');
    await tab.submit('Start backup');
  }

  before(async () => {
    [provider, s3] = await Promise.all([IdentityProvider.listen(), startS3()]);
    provider.people.set('ada', { email: 'ada@example.com', groups: ['platform'] });
    [browser] = await Promise.all([launchBrowser(), up.launch(manifest(), SHOP)]);
    proxy = await startPrefixProxy(await up.address('shop-router'), '/team/db');
    provider.serve([`${proxy.url}/admin`]);
    for (const id of CUSTOMERS) await call('register', { customer_id: id, name: id.toUpperCase() });
  });

  after(async () => {
    up.remove();
    proxy[Symbol.dispose]();
    await Promise.all([
      browser.close(),
      provider[Symbol.asyncDispose](),
      s3[Symbol.asyncDispose](),
    ]);
  });

  step('logs in through single sign-on under the prefix, at the page of the link', async () => {
    tab = await Tab.open(browser, `${proxy.url}/admin`, 'data?space=customer');
    await tab.press('Log in with single sign-on');
    await tab.fill('Person', 'ada');
    await tab.press('Continue');
    await showsColumn('customer_id', CUSTOMERS);
    assert.equal(tab.page.url(), `${proxy.url}/admin#/data?space=customer`);
    tab.assertNoFaults(new RegExp(`requested ${provider.issuer}`));
  });

  step('finds each customer by a filter, on whichever replica set it is', async () => {
    await tab.follow('Structure');
    await tab.sees('Distribution');
    const counts = await column('Distribution', 2).allInnerTexts();
    assert.deepEqual(counts.map(Number).map(Math.sign), [1, 1]);
    await tab.follow('Rows');
    await tab.press('Add condition');
    for (const id of CUSTOMERS) {
      await tab.fill('Value', id);
      await tab.press('Run');
      await showsColumn('customer_id', [id]);
    }
    await tab.field('Operator').selectOption('is not null');
    await tab.press('Run');
    await showsColumn('customer_id', CUSTOMERS);
    await tab.field('Operator').selectOption('is null');
    await tab.press('Run');
    await tab.sees(/^No rows match$/);
  });

  step('counts and lists a reference space once', async () => {
    await tab.follow('price 3');
    await showsColumn('sku', PRODUCTS);
    await tab.sees('Reference');
    await tab.audit('reference-space');
  });

  step('filters by a composite key, and says when a key or a space is unknown', async () => {
    await call('deposit', { customer_id: 'jim', amount: 10_000 });
    for (const sku of PRODUCTS)
      await call('checkout', { customer_id: 'jim', items: [{ sku, quantity: 1 }] });
    await tab.go('data?tab=keys&key=nobody');
    await tab.sees('The key nobody has no rows or jobs');
    await tab.fill('Sharding key', ' jim ');
    await tab.press('Look up');
    await tab.follow('order');
    await showsColumn('number', ['1', '2', '3']);
    assert.equal(await tab.field('Replica set').inputValue(), '');
    await tab.field('Field or index').selectOption('primary');
    await tab.fill('Value of number', '2');
    await tab.press('Run');
    await showsColumn('number', ['2']);
    await tab.audit('composite-key');
    await tab.assertFitsPhone();
    await tab.go('data?space=ordre');
    await tab.sees('There is no space "ordre"');
    assert.equal(await tab.field('Rows').count(), 0);
  });

  step('backs up to S3, and warns of no gap while an upload is due', async () => {
    await up.reaches('Archiving', 'WalArchived');
    await tab.go('backups');
    await tab.sees('complete', tab.field('Backups'));
    await backUp();
    const notice = tab.page.getByText(/^Backup \S+ is complete/);
    const [, id = ''] = (await notice.innerText()).split(' ');
    await tab.sees('complete', tab.page.getByRole('row', { name: id }));
    assert.doesNotMatch(await tab.page.locator('main').innerText(), /cannot be restored/);
  });

  step('shows times and commands that a restore accepts', async () => {
    const credentials = {
      access_key_id: S3_KEYS.AWS_ACCESS_KEY_ID,
      secret_access_key: S3_KEYS.AWS_SECRET_ACCESS_KEY,
    };
    const location = { destination: { kind: 's3', ...bucket() }, credentials } as const;
    const archive = await Archive.open(new NodeStores(), location);
    const time = await column('Recoverable ranges', 1).last().innerText();
    assert.equal((await planRestore(archive, { time })).time, time);

    await tab.page.getByRole('button', { name: 'Restore…' }).last().click();
    await tab.fill('Time', '2020-01-01T00:00:00Z');
    await tab.sees(`Enter a time from ${time}`);
    await tab.fill('Time', time);
    await tab.sees('apply -f shop-copy.yaml', tab.dialog);
    await tab.audit('restore');
    await tab.assertFitsPhone();
    const [write = '', apply, local] = await tab.dialog.locator('code').allInnerTexts();
    assert.match(
      local ?? '',
      new RegExp(`tonearm up .*s3://${S3_BUCKET}.*--restore-time '?${time}`),
    );
    const env = { ...process.env, KUBECONFIG: '/dev/null', HOME: up.folder };
    const script = `${write} && ${apply} --dry-run=server -o json`;
    const { stdout } = await promisify(execFile)('sh', ['-c', script], { cwd: up.folder, env });
    const { metadata, spec } = JSON.parse(stdout) as Cluster;
    assert.deepEqual(
      [metadata.name, spec.backup, spec.bootstrap.restore?.time, spec.bootstrap.restore?.source],
      ['shop-copy', undefined, time, (await up.resource()).spec.backup?.destination],
    );
    await tab.submit('Done');
  });

  step('lists a failed backup, during the outage and after it, and has its event', async () => {
    const failure = tab.page.getByRole('row', { name: /failed .*cannot be written/ });
    s3.set('down');
    await backUp();
    await tab.sees('The stored backups cannot be listed');
    await failure.waitFor();
    s3.set('up');
    await tab.page.reload();
    await tab.sees('complete', tab.field('Backups'));
    await failure.waitFor();
    await tab.audit('failed-backup');
    await tab.assertFitsPhone();
    await tab.go('activity');
    await tab.sees('backup.failed');
    await tab.sees('backup.finished');
  });
});
