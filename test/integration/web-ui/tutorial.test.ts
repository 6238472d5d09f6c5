/** Follows Cartridge's tutorial in the Web UI alone. Five real processes become a sharded cluster with failover. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import type { Browser, Locator } from 'playwright-core';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';
import { COOKIE, LocalInstance, NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { startStateboardIn } from '../../support/servers/stateboard.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';

const NAMES = ['router', 's1-master', 's1-replica', 's2-master', 's2-replica'] as const;
const STORAGE_FILE = 'app.roles.storage.yml';
const EMPLOYEES = 60;

describe('the tutorial in the Web UI', { skip: !prepareBrowser() && 'needs chromium' }, () => {
  const instances = {} as Record<(typeof NAMES)[number], LocalInstance>;
  let folder: string;
  let board: Awaited<ReturnType<typeof startStateboardIn>>;
  let browser: Browser;
  let tab: Tab;
  const step = stepsIn(() => tab);

  const row = (name: string): Locator =>
    tab.page.getByRole('row').filter({ has: tab.page.getByRole('link', { name, exact: true }) });
  const isHealthy = (): Promise<void> =>
    tab.sees(/^Healthy$/, tab.page.getByRole('region', { name: 'Health' }));
  const hire = async (id: string, salary: number): Promise<number> => {
    const employee = {
      employee_id: id,
      name: `Employee ${id}`,
      department: 'Delivery',
      position: 'Developer',
      salary,
    };
    return (await instances.router.request('POST', '/employee', employee)).status;
  };
  const editor = (): Locator => tab.page.getByRole('textbox', { name: /^Content of/ });
  const problems = (): Locator => tab.page.getByRole('list', { name: 'Problems' });

  async function createFile(name: string, text: string): Promise<void> {
    await tab.press('New file');
    await tab.fill('Path', name);
    await tab.submit('Create');
    await tab.field(`Content of ${name}`).fill(text);
  }

  async function apply(): Promise<void> {
    await tab.press(/^Review and apply/);
    await tab.submit('Apply');
  }

  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'tonearm-web-ui-'));
    const ports = await freePorts(2 * NAMES.length);
    for (const name of NAMES) {
      instances[name] = new LocalInstance({
        name,
        workdir: path.join(folder, name),
        httpPort: ports.pop()!,
        port: ports.pop()!,
        environment: { TONEARM_CLUSTER_UUID: '', TONEARM_LOG_LEVEL: 'info' },
      });
      instances[name].start();
    }
    [board, browser] = await Promise.all([
      startStateboardIn(path.join(folder, 'board')),
      launchBrowser(),
    ]);
    for (const name of NAMES)
      await waitUntil(
        `${name} runs`,
        despite(NOT_SERVING, async () => (await instances[name].status()).state === 'Unconfigured'),
      );
    tab = await Tab.open(browser, `http://127.0.0.1:${instances.router.httpPort}/admin`);
  });

  after(async () => {
    await Promise.all([
      browser.close(),
      board.kill(),
      ...Object.values(instances).map((one) => one.crash()),
    ]);
    rmSync(folder, { recursive: true, force: true });
  });

  step('probes, configures and joins the instances, and bootstraps vshard', async () => {
    await tab.logIn('admin', COOKIE);
    for (const name of NAMES.slice(1)) {
      await tab.press('Probe instance');
      await tab.fill('Address', `127.0.0.1:${instances[name].port}`);
      await tab.submit('Probe');
    }
    await tab.sees('5 unconfigured instances');
    await tab.audit('setup');
    const sets = [
      ['router', 'router', ['app.roles.api', 'failover-coordinator']],
      ['s1-master', 's-1', ['app.roles.storage']],
      ['s2-master', 's-2', ['app.roles.storage']],
    ] as const;
    for (const [instance, name, roles] of sets) {
      await tab.press(`Configure ${instance}`);
      await tab.fill('Name', name);
      for (const role of roles) await tab.field(role).check();
      await tab.fill('Zone', 'zone-a');
      if (name === 's-2') await tab.audit('configure');
      await tab.submit('Create replica set');
    }
    for (const set of [1, 2]) {
      await tab.press(`Configure s${set}-replica`);
      await tab.field('Replica set').selectOption({ label: `Join s-${set}` });
      await tab.fill('Zone', 'zone-b');
      await tab.submit('Join replica set');
    }
    await tab.press('Bootstrap vshard');
    await tab.fill('Buckets of group default', '3000');
    await tab.submit('Bootstrap');
    await tab.sees('1,500 buckets', tab.field('Replica set s-2'));
    await waitUntil('a write succeeds', async () => {
      const status = await hire('e00', 0);
      // The router responds with 503 until the storages have created their buckets.
      if (status !== 503) assert.equal(status, 201);
      return status === 201;
    });
    for (let id = 1; id < EMPLOYEES; id++)
      assert.equal(await hire(`e${String(id).padStart(2, '0')}`, 1000 * id), 201);
  });

  step('leads from Promote to the priority, and makes a replica set all writable', async () => {
    await tab.choose('Actions for s2-replica', 'Promote to leader…');
    await tab.submit('Edit the priority');
    await tab.field('All writable').check();
    await tab.submit('Save');
    await tab.sees('all writable', tab.field('Replica set s-2'));
    await tab.press('Edit s-2');
    await tab.field('All writable').uncheck();
    await tab.submit('Save');
    await tab.field('Replica set s-2').getByText('all writable').waitFor({ state: 'detached' });
  });

  step('turns on stateful failover', async () => {
    await tab.press('Failover settings');
    await tab.field('Stateful').check();
    await tab.fill('Address', board.uri);
    await tab.fill('Failover timeout (s)', '5');
    await tab.audit('failover');
    await tab.submit('Save');
    await tab.sees('with the stateboard');
    await isHealthy();
    await tab.audit('cluster', ['light', 'dark']);
    await tab.assertFitsPhone();
  });

  step('shows a killed leader and its successor without a reload', async () => {
    await tab.page.evaluate('window.isSameDocument = true');
    await tab.sees('Leader', row('s1-master'));
    await tab.sees('In sync', row('s1-replica'));
    await instances['s1-master'].killDataProcess();
    await tab.sees('Leader', row('s1-replica'));
    await tab.sees(/Unreachable|Dead|Suspect/, row('s1-master'));
    await tab.sees('Degraded', tab.field('Replica set s-1'));
    await tab.audit('degraded', ['dark']);
    instances['s1-master'].start();
    await tab.sees('In sync', row('s1-master'));
    await tab.sees('Leader', row('s1-replica'));
    assert.equal(await tab.page.evaluate('window.isSameDocument'), true);
  });

  step('promotes an instance, filters the list and shows details', async () => {
    await tab.choose('Actions for s1-master', 'Promote to leader…');
    await tab.submit('Promote');
    await tab.sees('Leader', row('s1-master'));
    await tab.page.keyboard.press('/');
    await tab.page.keyboard.type('is:follower !s2');
    // The list may still show what an earlier keystroke has left.
    const listed = tab.page.getByRole('table').getByRole('link');
    await waitUntil(
      'only s1-replica is listed',
      async () => (await listed.allInnerTexts()).join() === 's1-replica',
    );
    await tab.follow('s1-replica');
    await tab.page.reload();
    await tab.sees('Stored buckets', tab.dialog);
    await tab.audit('instance');
    await tab.page.keyboard.press('Escape');
    await tab.dialog.waitFor({ state: 'detached' });
    assert.equal(await tab.field('Filter instances').inputValue(), 'is:follower !s2');
  });

  step('previews a weight, and shows the progress of the rebalance until it ends', async () => {
    const slowDown = (limit: number | null): Promise<unknown> =>
      instances.router.request('PATCH', '/admin/vshard-groups/default', {
        rebalancer_max_receiving: limit,
      });
    await slowDown(1);
    await tab.follow('Buckets');
    await tab.sees(/^Balanced$/);
    await tab.fill('Weight of s-2', '4');
    await tab.press('Preview weights…');
    await tab.sees('900 buckets', tab.dialog);
    await tab.audit('weights');
    await tab.submit('Apply weights');
    await tab.sees(/^[1-9]\d* of \d+ buckets moved$/);
    await tab.page.getByRole('progressbar', { name: 'Rebalancing' }).waitFor();
    await tab.sees(/about .* left/);
    await tab.audit('buckets', ['light', 'dark']);
    await slowDown(null);
    await tab.sees(/^Balanced$/);
    const cells = tab.page.getByRole('row', { name: /s-2/ }).getByRole('cell');
    await tab.sees('2,400', cells.nth(1));
    await waitUntil(
      'the map follows',
      async () => (await tab.page.getByTitle(/: s-2$/).count()) >= 238,
    );
    await tab.page.getByRole('progressbar').waitFor({ state: 'detached' });
    await tab.assertFitsPhone();
  });

  step('applies the metrics config of the tutorial', async () => {
    await tab.follow('Config');
    await createFile(
      'metrics.yml',
      'export:\n  - path: /metrics/json\n    format: json\n  - path: /health\n    format: health\n',
    );
    await apply();
    await waitUntil(
      'the endpoint is served',
      despite([/\b(NOT_FOUND|NOT_READY)\b/], async () =>
        bodyOf(await instances['s2-replica'].request('GET', '/metrics/json')),
      ),
    );
  });

  step('shows a config error at its line, completes keys, applies and rolls back', async () => {
    await createFile(STORAGE_FILE, '# Limits\n\nmaxSalary: many\n');
    await tab.sees('Line 3 maxSalary: Expected integer, found string.', problems());
    const underlined = tab.page.locator('.cm-lintRange-error');
    await waitUntil(
      'the line is underlined',
      async () => (await underlined.allInnerTexts()).join('') === 'maxSalary: many',
    );
    await tab.audit('config', ['light', 'dark']);
    await tab.assertFitsPhone();
    await tab.press(/^Review and apply/);
    await tab.sees('The cluster rejected the change');
    tab.assertNoFaults(/status of 400.*config\/files/);

    await editor().press('Control+a');
    await editor().press('Backspace');
    await editor().pressSequentially('maxS');
    await tab.page.getByRole('option', { name: /maxSalary/ }).click();
    await editor().pressSequentially('70000');
    await tab.press(/^Review and apply/);
    await tab.sees('+maxSalary: 70000', tab.dialog);
    await tab.page.getByText('The cluster rejected the change').waitFor({ state: 'detached' });
    await tab.fill('Message', 'cap salaries');
    await tab.audit('review');
    await tab.submit('Apply');
    assert.equal(await hire('rich', 80_000), 400);

    await tab.follow('History');
    await tab.sees('cap salaries');
    await tab.audit('history');
    await tab.page
      .getByRole('button', { name: /^Roll back to version/ })
      .first()
      .click();
    await tab.sees('-maxSalary: 70000', tab.dialog);
    await tab.submit('Roll back');
    assert.equal(await hire('rich', 80_000), 201);
  });

  step("shows a concurrent edit as a conflict, and keeps the user's text", async () => {
    await tab.follow('Files');
    await createFile('notes.txt', 'mine');
    await tab.press(/^Review and apply/);
    await tab.sees('+mine', tab.dialog);
    await instances['s2-master'].request('POST', '/admin/config/files', {
      files: [{ path: 'notes.txt', content: 'theirs' }],
    });
    await waitUntil('the router has it', async () =>
      JSON.stringify(await instances.router.request('GET', '/admin/config/files')).includes(
        'theirs',
      ),
    );
    await tab.press('Apply');
    await tab.sees('Somebody else has changed notes.txt', tab.dialog);
    await tab.submit('Cancel');
    await tab.page.reload();
    await tab.sees('Conflict: somebody else has changed this file');
    assert.equal(await editor().innerText(), 'mine');
    await tab.audit('conflict');
    await tab.press('Keep mine');
    await apply();
    const downloaded = tab.page.waitForEvent('download');
    await tab.choose('Upload or download', 'Download all as config.yml');
    assert.match(readFileSync(await (await downloaded).path(), 'utf8'), /notes\.txt: mine/);
  });

  step('replaces all files only as the diff has shown', async () => {
    const chooseDocument = async (): Promise<void> => {
      const chooser = tab.page.waitForEvent('filechooser');
      await tab.choose('Upload or download', 'Replace all from config.yml…');
      const buffer = Buffer.from('notes.txt: replaced\n');
      await (await chooser).setFiles({ name: 'config.yml', mimeType: 'text/yaml', buffer });
      await tab.sees('+replaced', tab.dialog);
    };
    await chooseDocument();
    const files = [{ path: 'late.txt', content: 'theirs' }];
    bodyOf(await instances.router.request('POST', '/admin/config/files', { files }));
    await tab.press('Replace');
    await tab.sees('Nothing was replaced', tab.dialog);
    tab.assertNoFaults(/status of 409.*config\/files/);
    await tab.submit('Cancel');
    await chooseDocument();
    await tab.sees('-theirs', tab.dialog);
    await tab.submit('Replace');
    await tab.go('config?file=late.txt');
    await tab.sees('The config has no such file');
  });

  step('uploads a file as a draft', async () => {
    const chooser = tab.page.waitForEvent('filechooser');
    await tab.choose('Upload or download', 'Upload files…');
    const buffer = Buffer.from('\uFEFFa: 1\r\nb: [2\r\n', 'utf16le');
    await (await chooser).setFiles({ name: 'limits.yaml', mimeType: 'text/yaml', buffer });
    await tab.sees(/^Line 3 This is not valid YAML/, problems());
    await tab.press('Discard…');
    await tab.submit('Discard');
  });

  step('browses rows by condition, with pages and the plan', async () => {
    await tab.follow('Data');
    await tab.sees('Page 1 · 25 rows');
    await tab.press('Add condition');
    await tab.field('Field or index').selectOption('salary');
    await tab.field('Operator').selectOption('>=');
    await tab.fill('Value', '30000');
    await tab.press('Run');
    await tab.sees('Query plan: index salary');
    await tab.sees('Employee e30');
    await tab.audit('data', ['light', 'dark']);
    await tab.assertFitsPhone();
    await tab.press('Next');
    await tab.sees('Page 2 · 6 rows');
    await tab.sees('Employee rich');
    await tab.follow('Structure');
    await tab.sees('tree, unique');
    await tab.audit('structure');
  });

  step('charts the load, with the events', async () => {
    await tab.follow('Activity');
    await tab.page.locator('canvas').nth(5).waitFor();
    await tab.sees(/MiB/, tab.page.getByRole('row', { name: /Resident/ }));
    await tab.audit('activity', ['light', 'dark']);
    await tab.assertFitsPhone();
    await tab.field('Kind of event').selectOption('leader');
    await tab.sees(/s1-replica/, tab.page.getByRole('listitem'));
  });

  step('disables and expels an instance, after a confirmation', async () => {
    await tab.follow(/^Cluster/);
    await tab.choose('Actions for s2-replica', 'Disable…');
    await tab.submit('Disable');
    await tab.sees('Disabled', row('s2-replica'));
    await tab.choose('Actions for s2-replica', 'Expel…');
    await tab.fill('Type its name to confirm', 's2');
    await tab.press('Expel');
    await tab.sees('Type "s2-replica" to confirm.');
    await tab.fill('Type its name to confirm', 's2-replica');
    await tab.submit('Expel');
    await row('s2-replica').waitFor({ state: 'detached' });
  });

  step('says in the audit log who expelled which instance, and who read a space', async () => {
    const entries = tab.page.locator('.timeline li');
    await tab.go('activity?kind=admin');
    await tab.fill('Person', 'admin');
    await tab.fill('Search', 'S2-replica expel');
    await tab.press('Filter');
    await tab.page.waitForURL(/search=/);
    await waitUntil('one entry is left', async () => (await entries.count()) === 1);
    await tab.sees(/s2-replica/, entries.locator('strong'));
    await entries.getByRole('button', { name: 'Details' }).click();
    await tab.sees('outcome', entries);
    await tab.audit('audit-log');
    await tab.assertFitsPhone();
    await tab.field('Instance').selectOption({ label: 's1-master' });
    await tab.sees('No such events');

    await tab.follow('Clear filters');
    await waitUntil('the form is empty', async () => !(await tab.field('Search').inputValue()));
    await tab.fill('Space', 'employee');
    await tab.press('Filter');
    await tab.sees('may use this space without naming it');
    await tab.sees(/spaces\/rows on employee/, entries.first());
  });
});
