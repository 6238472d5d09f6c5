/** Tests the page for jobs and streams, in a browser against one real instance. */
import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import { defineRole, defineSpace, job, mutation, stream } from '@tonearm/runtime/role';
import { type StartedInstance, startInstance } from '@tonearm/runtime/testing';
import type { Browser } from 'playwright-core';
import { z } from 'zod';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/browser.ts';

const ERROR = '<b>the mailer is down</b>';

const notes = defineSpace({
  name: 'note',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
let isMailerDown = true;
const sent: string[] = [];
const mail = job({
  name: 'mail',
  input: z.string(),
  attempts: 1,
  run(_context, id) {
    if (isMailerDown) throw new Error(ERROR);
    sent.push(id);
  },
});
const app = defineRole({
  name: 'app',
  spaces: [notes],
  jobs: [mail],
  streams: [stream({ name: 'search', spaces: [notes], from: 'now' })],
  functions: {
    write: mutation({
      input: z.string(),
      by: (id) => id,
      run(tx, id) {
        tx(notes).insert({ id });
        tx.enqueue(mail, id);
      },
    }),
  },
});
let write: (id: string) => Promise<unknown>;
const caller = defineRole({
  name: 'caller',
  init(context) {
    write = (id) => context.call(app).write(id, { timeoutMs: 60_000 });
  },
});

describe('the Jobs page', { skip: !prepareBrowser() && 'needs chromium' }, () => {
  let instance: StartedInstance;
  let browser: Browser;
  let tab: Tab;
  const step = stepsIn(() => tab);

  async function logIn(username: string, password: string): Promise<void> {
    tab = await Tab.open(browser, `${instance.url}/admin`, 'jobs');
    await tab.logIn(username, password);
    tab.assertNoFaults(/status of 401/);
  }

  before(async () => {
    [instance, browser] = await Promise.all([
      startInstance({ roles: [app, caller] }),
      launchBrowser(),
    ]);
    for (const id of ['a', 'b', 'c', 'd']) await write(id);
    await instance.runDueJobs();
  });
  after(() => Promise.all([browser.close(), instance.stop()]));

  step(
    'shows a viewer dead jobs with their errors and inputs, and no way to change them',
    async () => {
      const viewer = { username: 'vera', password: 'look-only', role: 'viewer' };
      assert.ok((await instance.request('POST', '/admin/auth/users', viewer)).status < 300);
      await logIn(viewer.username, viewer.password);
      await tab.follow('4 dead mail');
      await tab.sees(ERROR, tab.field('Listed jobs'));
      const changes = tab.page.getByRole('button', { name: /^(Pause|Retry|Run now|Delete)/ });
      assert.equal(await changes.count(), 0);
      await tab.field('Listed jobs').getByRole('button').first().click();
      await tab.sees('"a"', tab.dialog);
    },
  );

  step('deletes one job, runs one, and retries the rest', async () => {
    await logIn('admin', instance.password);
    await tab.follow('4 dead mail');
    await tab.sees(ERROR);
    await tab.audit('jobs', ['light', 'dark']);
    await tab.assertFitsPhone();
    const rows = tab.field('Listed jobs').locator('tbody tr');
    await rows
      .first()
      .getByRole('button', { name: /^Delete/ })
      .click();
    await tab.submit('Delete');
    await rows.nth(3).waitFor({ state: 'detached' });
    isMailerDown = false;
    await rows
      .first()
      .getByRole('button', { name: /^Run now/ })
      .click();
    await rows.nth(2).waitFor({ state: 'detached' });
    await tab.press('Retry all…');
    await tab.submit('Retry');
    await tab.sees('There are no dead jobs');
    await instance.runDueJobs();
    assert.deepEqual(sent.toSorted(), ['b', 'c', 'd']);
  });

  step('pauses and resumes jobs', async () => {
    await tab.press('Pause all');
    await tab.submit('Pause');
    await tab.sees('All jobs are paused');
    await write('e');
    await instance.runDueJobs();
    assert.ok(!sent.includes('e'));
    await tab.press('Resume all');
    await tab.submit('Resume');
    await instance.runDueJobs();
    assert.ok(sent.includes('e'));
  });

  step('shows the backlog of a stream, and pauses, resumes and drops it', async () => {
    await tab.follow('Streams');
    await tab.press('Pause search');
    await tab.submit('Pause');
    await tab.sees('paused', tab.field('Change streams'));
    await tab.audit('streams', ['light', 'dark']);
    await tab.assertFitsPhone();
    await tab.press('Resume search');
    await tab.submit('Resume');
    await tab.sees('capturing');
    await tab.press('Drop search');
    await tab.sees('This deletes 5 undelivered events', tab.dialog);
    await tab.submit('Drop');
    await tab.sees(/^0 B$/, tab.field('Change streams'));
  });
});
