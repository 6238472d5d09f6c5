/** Tests logins, rights, user-supplied text, URL prefixes and added pages, in a browser against one real instance. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import { defineRole } from '@tonearm/runtime/role';
import type { Browser } from 'playwright-core';
import { COOKIE, OneInstance } from '../../../runtime/src/testing/one-instance.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';
import { GraphqlClient } from '../../support/clients/graphql-client.ts';
import { startPrefixProxy } from '../../support/servers/prefix-proxy.ts';
import { waitUntil } from '../../support/wait-until.ts';

const html = (where: string): string => `<img src=x onerror=alert(1)><b>${where}</b>`;
const FIRST_PAGE_BYTES_MAX = 250_000;

const notes = defineRole({
  name: 'notes',
  validateConfig(config) {
    if (config !== undefined && config !== null) throw new Error(html('error'));
  },
  async applyConfig(context, _config, { isLeader }) {
    if (!isLeader) return;
    await context.createSpace({
      name: 'note',
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'text', type: 'string' },
      ],
      indexes: [{ name: 'primary', parts: ['id'] }],
    });
    await context.space('note').replace({ id: 2n ** 63n + 1n, text: html('row') });
  },
});

/** Copies the real overview's one instance into 100 replica sets of 5. The last instance is down. */
function enlarged(response: unknown): unknown {
  const { data } = response as { data: { replicasets: [{ servers: [object] }] } };
  const [set] = data.replicasets;
  const replicasets = Array.from({ length: 100 }, (_, number) => ({
    ...set,
    uuid: `set-${number}`,
    alias: `set-${number}`,
    active_master: { uuid: `node-${number}-0` },
    servers: Array.from({ length: 5 }, (_, at) => ({
      ...set.servers[0],
      uuid: `node-${number}-${at}`,
      alias: `node-${number}-${at}`,
      status: number === 99 && at === 4 ? 'unreachable' : 'healthy',
    })),
  }));
  return { data: { ...data, replicasets } };
}

describe('access to the Web UI', { skip: !prepareBrowser() && 'needs chromium' }, () => {
  let instance: OneInstance;
  let browser: Browser;
  let backups: string;
  let admin: Tab;
  const step = stepsIn(() => admin);

  const open = (address = '', prefix = ''): Promise<Tab> =>
    Tab.open(browser, `${instance.url}${prefix}/admin`, address);

  before(async () => {
    backups = mkdtempSync(path.join(tmpdir(), 'tonearm-web-ui-'));
    const module = new URL('./fixtures/report-page.js', import.meta.url);
    const webUiPages = ['report', 'secret'].map((name) => ({ name, title: `The ${name}`, module }));
    const options = { webui_prefix: '/db', webui_blacklist: 'secret,activity' };
    [instance, browser] = await Promise.all([
      OneInstance.start({ roles: [notes], webUiPages }, ['notes'], options, {
        limits: { rows: 1 },
      }),
      launchBrowser(),
    ]);
    await waitUntil('the instance is ready', async () => {
      const { status } = await fetch(`${instance.url}/health/ready`);
      if (status !== 503) assert.equal(status, 200);
      return status === 200;
    });
  });

  after(async () => {
    await Promise.all([browser.close(), instance[Symbol.asyncDispose]()]);
    rmSync(backups, { recursive: true, force: true });
  });

  step('logs in once by link, and loads a small first page', async () => {
    const { code } = (await instance.request('POST', '/admin/auth/login-code', {})).body as {
      code: string;
    };
    admin = await open(`login?code=${code}`);
    await admin.sees('Instances up');
    assert.doesNotMatch(admin.page.url(), /code/);
    const sizes = await admin.page.evaluate<number[]>(
      'performance.getEntries().map((entry) => entry.encodedBodySize ?? 0)',
    );
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    assert.ok(bytes > 10_000 && bytes <= FIRST_PAGE_BYTES_MAX, `${bytes} bytes`);

    const second = await open(`login?code=${code}`);
    await second.sees('This link was already used');
    await second.audit('login', ['light', 'dark']);
    second.assertNoFaults(/status of 40[13].*auth\/login/);
    await second.page.close();
  });

  step('manages users, tokens and database users', async () => {
    await admin.follow('Users');
    await admin.press('Add user');
    await admin.fill('Username', 'vera');
    await admin.fill('Password', 'look-only');
    await admin.submit('Add user');
    await admin.sees('viewer', admin.page.getByRole('row', { name: /vera/ }));
    await admin.audit('users', ['light', 'dark']);
    await admin.assertFitsPhone();

    await admin.follow('Tokens');
    await admin.press('Create token');
    await admin.fill('Name', 'ci');
    await admin.submit('Create token');
    const headers = { authorization: `Bearer ${await admin.dialog.locator('code').innerText()}` };
    const statusWithToken = async (): Promise<number> =>
      (await fetch(`${instance.url}/admin/status`, { headers })).status;
    assert.equal(await statusWithToken(), 200);
    await admin.submit('Done');
    await admin.press('Revoke ci');
    await admin.submit('Revoke');
    assert.equal(await statusWithToken(), 401);

    await admin.follow('Database users');
    await admin.press('Add database user');
    await admin.fill('Name', 'reports');
    await admin.fill('Password', 'secret');
    await admin.dialog.locator('option[value=note]').first().waitFor({ state: 'attached' });
    await admin.fill('Read', 'note, other');
    await admin.sees('No space matches "other"', admin.dialog);
    await admin.fill('Execute', 'app.shop/account');
    await admin.audit('grant-warnings');
    await admin.press('Save');
    await admin.sees('write "app.shop.account"', admin.dialog.getByRole('alert'));
    admin.assertNoFaults(/status of 400.*database-users/);
    await admin.fill('Execute', '');
    await admin.submit('Save');
    await admin.sees('note, other');
    await admin.audit('database-users');
  });

  step('takes a backup, and shows the recoverable range', async () => {
    await admin.follow('Backups');
    await admin.sees('No backup destination is configured');
    await instance.patch({
      'tonearm.backup': { destination: { kind: 'directory', path: backups } },
    });
    await admin.page.reload();
    await admin.press('Back up now…');
    await admin.submit('Start backup');
    await admin.sees(/^Backup .* is complete/);
    await admin.sees('complete', admin.field('Backups'));
    await admin.field('Recoverable ranges').getByRole('cell').first().waitFor();
    await admin.audit('backups', ['light', 'dark']);
    await admin.assertFitsPhone();
  });

  step('shows HTML in an alias, a label, a row and an error as text', async () => {
    const hasNoMarkup = async (): Promise<void> =>
      assert.equal(await admin.page.locator('b, img[src=x]').count(), 0);
    await admin.follow(/^Cluster/);
    await admin.press('Edit set');
    await admin.fill('Name', html('alias'));
    await admin.submit('Save');
    await admin.sees(html('alias'), admin.page.getByRole('table'));
    await admin.choose('Actions for one', 'Edit zone and labels…');
    await admin.fill('Labels', `note=${html('label')}`);
    await admin.submit('Save');
    await admin.follow('one');
    await admin.sees(html('label'), admin.dialog);
    await hasNoMarkup();

    await admin.go('data');
    await admin.sees(html('row'));
    await admin.sees('9223372036854775809');
    await hasNoMarkup();

    await admin.go('config');
    await admin.press('New file');
    await admin.fill('Path', 'notes.yml');
    await admin.submit('Create');
    await admin.field('Content of notes.yml').fill('a: 1');
    await admin.press(/^Review and apply/);
    await admin.sees(html('error'), admin.page.getByRole('list', { name: 'Problems' }));
    await hasNoMarkup();
    admin.assertNoFaults(/status of 400.*config\/files/);
  });

  step('opens a long diff at its top, and cuts none of it off', async () => {
    await admin.press('Discard…');
    await admin.submit('Discard');
    await admin.go('config?file=limits.yml');
    await admin.field('Content of limits.yml').fill(`rows: 1\n${'# more\n'.repeat(80)}`);
    await admin.press(/^Review and apply/);
    await admin.sees('+# more', admin.dialog);
    const hidden = await admin.dialog
      .locator('.diff')
      .evaluate(
        (diff: { scrollHeight: number; clientHeight: number }) =>
          diff.scrollHeight - diff.clientHeight,
      );
    assert.equal(hidden, 0);
    await admin.dialog.locator(':focus').waitFor();
    assert.equal(await admin.page.evaluate('document.querySelector(".dialog-body").scrollTop'), 0);
    await admin.submit('Cancel');
  });

  step('runs under a policy that blocks inline scripts', async () => {
    const policy =
      (await fetch(`${instance.url}/admin`)).headers.get('content-security-policy') ?? '';
    assert.match(policy, /^default-src 'none'; script-src 'self';/);
    assert.doesNotMatch(policy, /unsafe|\*/);
    await admin.page.evaluate(
      'document.body.append(Object.assign(document.createElement("script"), { text: "window.hasRun = true" }))',
    );
    assert.equal(await admin.page.evaluate('window.hasRun'), undefined);
    admin.assertNoFaults(/Content Security Policy/);
  });

  step('offers a viewer no change, and rejects any that they send', async () => {
    const version = async (): Promise<unknown> =>
      (await instance.request('GET', '/admin/config/files')).body;
    const atFirst = await version();
    const viewer = await open('config?file=limits.yml');
    await viewer.logIn('vera', 'look-only');
    const buttons = (): Promise<string[]> =>
      viewer.page
        .locator('main button')
        .evaluateAll((all: { ariaLabel: string | null; textContent: string }[]) =>
          all.map((one) => one.ariaLabel ?? one.textContent),
        );
    await viewer.field('Content of limits.yml').press('Control+a');
    await viewer.field('Content of limits.yml').pressSequentially('typed');
    assert.doesNotMatch(await viewer.field('Content of limits.yml').innerText(), /typed/);
    assert.deepEqual(await buttons(), ['Upload or download', 'Actions for limits.yml']);
    await viewer.press('Actions for limits.yml');
    await viewer.page.getByRole('menuitem').waitFor();
    assert.deepEqual(await viewer.page.getByRole('menuitem').allInnerTexts(), ['Download']);
    await viewer.page.keyboard.press('Escape');
    const pages = [
      ['config?tab=history', 'active', ['Upload or download']],
      ['backups', 'Stored backups', []],
      ['users', 'Only admins', []],
      ['buckets', 'Storages', ['Preview weights…']],
      ['cluster', 'Instances up', ['Failover settings']],
    ] as const;
    for (const [address, text, expected] of pages) {
      await viewer.go(address);
      await viewer.sees(text);
      assert.deepEqual(await buttons(), expected, address);
    }
    await viewer.press('Failover settings');
    assert.equal(await viewer.field('Raft').isDisabled(), true);
    await viewer.submit('Done');
    viewer.assertNoFaults();

    const api = viewer.page.request;
    const headers = { origin: instance.url };
    const written = await api.post(`${instance.url}/admin/config/files`, {
      headers,
      data: { files: [{ path: 'a.txt', content: 'a' }] },
    });
    assert.equal(written.status(), 403);
    const { code } = await new GraphqlClient(instance.url, 'vera:look-only').fail(
      'mutation { cluster { failover_pause } }',
    );
    assert.equal(code, 'FORBIDDEN');
    assert.deepEqual(await version(), atFirst);

    await viewer.choose(/^Account: vera/, 'Log out');
    await viewer.sees('Log in to Tonearm');
    await viewer.page.close();
  });

  step('gives a user grants, and then explains on every page what they leave out', async () => {
    await admin.go('users');
    await admin.choose('Actions for vera', 'Edit…');
    await admin.field('Narrow with grants').check();
    await admin.audit('user-grants');
    await admin.submit('Save');
    await admin.sees('No rows', admin.page.getByRole('row', { name: /vera/ }));

    const vera = await open('data');
    await vera.logIn('vera', 'look-only');
    const pages = [
      ['data', 'Your grants do not cover this space'],
      ['data?tab=keys', 'Your grants do not cover any space'],
      ['functions', 'The keys of slow calls are left out'],
      ['jobs', 'The application has no jobs'],
      ['config?tab=history', 'active'],
      ['backups', 'Stored backups'],
      ['buckets', 'Storages'],
      ['cluster', 'Instances up'],
    ] as const;
    for (const [address, text] of pages) {
      await vera.go(address);
      await vera.sees(text);
      assert.equal(await vera.page.locator('main [role=alert]').count(), 0, address);
      assert.doesNotMatch(await vera.page.locator('main').innerText(), /9223372036854775809/);
    }

    await admin.choose('Actions for vera', 'Edit…');
    await admin.fill('Read', 'note');
    await admin.submit('Save');
    await admin.sees('Read: note');
    await vera.go('data');
    await vera.sees('9223372036854775809');
    vera.assertNoFaults();
    await vera.page.close();

    await admin.choose('Actions for vera', 'Edit…');
    await admin.field('Narrow with grants').uncheck();
    await admin.submit('Save');
    await admin.sees('Whole role', admin.page.getByRole('row', { name: /vera/ }));
  });

  step("shows the application's pages, and not the hidden ones", async () => {
    await admin.go('report');
    await admin.sees('admin sees an instance in state RolesConfigured');
    const links = await admin.page
      .getByRole('navigation', { name: 'Pages' })
      .locator('.label')
      .allInnerTexts();
    assert.deepEqual(
      links.filter((name) => /^The|Activity/.test(name)),
      ['The report'],
    );
    await admin.go('activity');
    await admin.sees('There is no such page');
  });

  step('works under a prefix, whether a proxy strips it or not', async () => {
    using proxy = await startPrefixProxy(instance.url, '/team/one');
    for (const url of [`${proxy.url}/admin`, `${instance.url}/db/admin/`]) {
      const tab = await Tab.open(browser, url, 'data');
      await tab.logIn('admin', COOKIE);
      await tab.sees(html('row'));
      tab.assertNoFaults();
      await tab.page.close();
    }
  });

  step('can be used with the keyboard, and remembers the theme', async () => {
    const { page } = admin;
    await admin.go('cluster');
    await page.getByRole('button', { name: 'Actions for one' }).focus();
    await page.keyboard.press('Enter');
    await page.locator('[role=menuitem]:focus').waitFor();
    await page.keyboard.press('End');
    await page.locator('[role=menuitem]:focus', { hasText: 'Make non-electable' }).waitFor();
    await page.keyboard.press('Enter');
    await admin.dialog.locator('input:focus').waitFor();
    await page.keyboard.press('Escape');
    await page.locator('[aria-label="Actions for one"]:focus').waitFor();

    await admin.press(/^Account: admin/);
    await page.getByRole('menuitemradio', { name: /dark/i }).click();
    await page.reload();
    await page.locator('html[data-theme=dark]').waitFor();
  });

  step('lists 500 instances in pages, with the unhealthy first', async () => {
    const { page } = admin;
    await page.route('**/admin/api', async (route) =>
      route.fulfill({ json: enlarged(await (await route.fetch()).json()) }),
    );
    await admin.sees('499 / 500');
    await admin.sees('Page 1 of 4');
    assert.equal(await page.getByRole('table').getByRole('link').first().innerText(), 'node-99-0');
    assert.equal(await page.getByRole('table').getByRole('link').count(), 125);
    await admin.audit('large');
    await admin.fill('Filter instances', 'status:unhealthy');
    await waitUntil(
      'one is left',
      async () => (await page.getByRole('table').getByRole('link').count()) === 1,
    );
    await admin.fill('Filter instances', '');
    await page.unrouteAll({ behavior: 'wait' });
  });

  step('keeps the last state while the instance is down, and recovers', async () => {
    await admin.sees('Instances up');
    await instance.stop();
    await admin.sees('Connection lost');
    await admin.sees('Last known state');
    await admin.sees('Instances up');
    await admin.audit('offline');
    await instance.run();
    await waitUntil(
      'the banner is gone',
      async () => (await admin.page.getByText('Connection lost').count()) === 0,
    );
    admin.assertNoFaults(/net::ERR_|status of 503/);
  });
});
