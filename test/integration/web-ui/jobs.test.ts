/** Tests the pages for jobs, streams and functions, in a browser against one real instance. */
import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import {
  defineRole,
  defineSpace,
  job,
  mutation,
  mutationJob,
  query,
  stream,
} from '@tonearm/runtime/role';
import { type StartedInstance, startInstance } from '@tonearm/runtime/testing';
import type { Browser } from 'playwright-core';
import { z } from 'zod';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';

const ERROR = '<b>the mailer is down</b>';

const notes = defineSpace({
  name: 'note',
  fields: { id: { type: 'string', storedAs: 'old_id' } },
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
const review = mutationJob({
  name: 'review',
  forEach: notes,
  attempts: 1,
  run(_tx, { id }) {
    if (id === 'c') throw new Error('unreadable');
  },
});
const app = defineRole({
  name: 'app',
  spaces: [notes],
  jobs: [mail, review, job({ name: 'tidy', cron: '0 * * * *', run: () => undefined })],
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
    crawl: query({
      input: z.string(),
      by: (id) => id,
      run(_tx, id) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60);
        throw new TypeError(`Nobody is called ${id}.`);
      },
    }),
  },
});
let startReview: () => Promise<string>;
let write: (id: string) => Promise<unknown>;
const caller = defineRole({
  name: 'caller',
  init(context) {
    startReview = () => context.jobs.enqueue(review);
    write = (id) => context.call(app).write(id, { timeoutMs: 60_000 });
  },
});

describe('the Jobs and Functions pages', { skip: !prepareBrowser() && 'needs chromium' }, () => {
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
    await tab.page.mouse.move(0, 0);
    await rows.nth(2).waitFor({ state: 'detached' });
    await tab.press('Retry all…');
    await tab.submit('Retry');
    await tab.sees('There are no dead jobs');
    await instance.runDueJobs();
    assert.deepEqual(sent.toSorted(), ['b', 'c', 'd']);
  });

  step('shows the progress of a job with forEach, and the row at which it has failed', async () => {
    const id = await startReview();
    await instance.runDueJobs();
    const progress = tab.field('Progress of jobs');
    await tab.sees(id, progress);
    await progress.getByRole('link', { name: 'dead' }).click();
    await tab.sees('Row "c" of "note" failed: unreadable', tab.field('Listed jobs'));
    await tab.press(`Delete ${id}`);
    await tab.submit('Delete');
    await progress.waitFor({ state: 'detached' });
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

  step('shows completed jobs, and the last and next run of a recurring job', async () => {
    const cells = (table: string, name: string) =>
      tab.field(table).getByRole('row').filter({ hasText: name }).getByRole('cell');
    await tab.sees(/^4$/, cells('Jobs by name', 'mail').nth(6));
    const [last, next] = [1, 2].map((at) => cells('Recurring jobs', 'tidy').nth(at));
    await tab.sees(/^20\d\d-.*Z$/, next);
    await tab.sees('0 * * * * UTC', tab.field('Recurring jobs'));
    await instance.advanceTime(3_600_000);
    await tab.sees(/^20\d\d-.*Z$/, last);
    await tab.audit('cron');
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

  step(
    'shows the totals of functions, a slow call with its key, and no error message',
    async () => {
      assert.equal((await instance.request('POST', '/functions/app/crawl', 'Mallory')).status, 500);
      await tab.follow('Functions');
      const writes = tab.field('Totals by function').getByRole('row', { name: /^app\.write/ });
      await tab.sees(/^5$/, writes);
      await tab.sees('TypeError', tab.field('Recent failed calls'));
      await tab.sees('app.crawl', tab.field('Recent slow calls'));
      await tab.sees('"Mallory"', tab.field('Recent slow calls'));
      assert.doesNotMatch(await tab.describe(), /Nobody|incomplete/);
      await tab.audit('functions', ['light', 'dark']);
      await tab.assertFitsPhone();
    },
  );

  step('runs a mutation, and finds its key and its row', async () => {
    await tab.field('Input').fill('7');
    await tab.press('Run mutation');
    await tab.sees(/string/, tab.page.getByRole('alert'));
    tab.assertNoFaults(/status of 400/);
    await tab.field('Input').fill('"Acme, Inc."');
    await tab.field('Wait for').selectOption('Its jobs');
    const sent = tab.page.waitForRequest(/\/admin\/call\//);
    await tab.press('Run mutation');
    assert.partialDeepStrictEqual((await sent).postDataJSON(), { waitFor: 'mutationJobs' });
    assert.equal((await sent).headers()['tonearm-built-in'], 'true');
    await tab.sees('Result');
    await tab.follow('Data');
    await tab.follow('Keys');
    await tab.sees('"Acme, Inc."', tab.field('Busiest keys'));
    await tab.press('Measure');
    await tab.field('Largest keys').getByRole('link').first().click();
    await tab.sees(/^Bucket \d+ on set/);
    await tab.audit('keys');
    await tab.assertFitsPhone();
    await tab.follow('note');
    await tab.sees('Page 1 · 1 row');
    await tab.sees(/^ ?id$/, tab.field('Rows'));
    await tab.follow('Functions');
  });

  step('names the instances that are missing from the figures', async () => {
    await tab.page.route('**/admin/function-stats', async (route) => {
      const stats = (await (await route.fetch()).json()) as object;
      await route.fulfill({ json: { ...stats, missing: ['storage-1-0'] } });
    });
    await tab.page.reload();
    await tab.sees(/did not respond.*storage-1-0/);
  });
});
