/** Tests that a click acts once and as confirmed, and that nothing outlives a login, on a cluster of real processes. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import { jobsOverviewSchema } from '@tonearm/runtime/internal/contract';
import type { Browser } from 'playwright-core';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';

const PASSWORD = 'a long enough password';
const UNAUTHORIZED = /status of 401/;

describe('clicks and logins in the Web UI', { skip: !prepareBrowser() && 'needs chromium' }, () => {
  let cluster: LocalCluster;
  let browser: Browser;
  let tab: Tab;
  const step = stepsIn(() => tab);

  const admin = async (method: string, route: string, body?: object) =>
    bodyOf(await cluster.router.request(method, `/admin/${route}`, body)) as Record<
      string,
      unknown
    >;
  const call = async (name: string, input: unknown): Promise<unknown> =>
    (await admin('POST', `call/app.roles.storage.${name}`, { input: JSON.stringify(input) }))[
      'result'
    ];
  const counts = async () => jobsOverviewSchema.parse(await admin('GET', 'jobs')).jobs[0]?.counts;
  const button = (name: string | RegExp) => tab.page.getByRole('button', { name, exact: true });
  const keyIn = (set: number): string =>
    Array.from('abcdefgh').find((id) => cluster.setOf(id) === set)!;

  async function draft(): Promise<void> {
    await tab.go('config');
    await tab.press('New file');
    await tab.fill('Path', 'private.txt');
    await tab.submit('Create');
    await button('Review and apply (1)').waitFor();
  }

  before(async () => {
    const application = path.join(import.meta.dirname, 'fixtures/bank.ts');
    [cluster, browser] = await Promise.all([
      LocalCluster.start({ provider: 'stateboard', storages: [2, 1], application }),
      launchBrowser(),
    ]);
    for (const username of ['ada', 'bob', 'eve'])
      await admin('POST', 'auth/users', { username, password: PASSWORD, role: 'admin' });
    await admin('POST', 'auth/tokens', { name: 'old', expiresIn: 1 });
    tab = await Tab.open(browser, `${cluster.router.url}/admin`, 'functions');
    await tab.logIn('admin', COOKIE);
  });
  after(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  step('applies a mutation once, until its input changes or the user runs it again', async () => {
    const result = tab.page.getByRole('status').filter({ hasText: 'Result' });
    await tab.fill('Input', '"ada"');
    await button('Run mutation').dblclick({ delay: 50 });
    await result.waitFor();
    await tab.press('Run mutation');
    await tab.sees('this repeated the earlier call');
    assert.equal(await call('balance', 'ada'), 1);

    await Promise.all([tab.page.waitForResponse(/\/call\//), button('Run again').dblclick()]);
    await result.waitFor();
    assert.equal(await call('balance', 'ada'), 2);

    await tab.fill('Input', '"bob"');
    await result.waitFor({ state: 'detached' });
    await tab.page.route('**/call/*', (route) => route.fetch().then(() => route.abort()), {
      times: 1,
    });
    await tab.press('Run mutation');
    await tab.sees('The mutation may have been applied');
    await tab.press('Run mutation');
    await result.waitFor();
    assert.equal(await call('balance', 'bob'), 1);
    tab.assertNoFaults(/net::ERR_FAILED/);
  });

  step('runs only the job that was clicked, and keeps the rows in place', async () => {
    await call('remind', { id: keyIn(0), count: 3 });
    await tab.go('jobs?name=mail&state=delayed');
    const rows = tab.field('Listed jobs').locator('tbody tr');
    const first = button(/^Run now/).first();
    await first.hover();
    const { x, y, width, height } = (await first.boundingBox())!;
    await first.dblclick({ delay: 50 });
    await tab.field('Listed jobs').locator('tr[inert]').waitFor();
    await tab.page.mouse.click(x + width / 2, y + height / 2);
    assert.equal(await rows.count(), 3);
    await tab.page.mouse.move(0, 0);
    await rows.nth(2).waitFor({ state: 'detached' });
    assert.partialDeepStrictEqual(await counts(), { delayed: 2, ready: 1 });
  });

  step('deletes only the jobs that the dialog counted', async () => {
    await tab.press('Delete all…');
    await tab.sees('This applies to 2 jobs', tab.dialog);
    for (const set of [0, 1]) await call('remind', { id: keyIn(set), count: 20 });
    await tab.submit('Delete');
    await tab.sees('Deleted 2 jobs');
    assert.partialDeepStrictEqual(await counts(), { delayed: 40 });
  });

  step('saves only the changed fields of a user, and closes a dialog on Back', async () => {
    await tab.follow('Users');
    await tab.choose('Actions for eve', 'Edit…');
    await admin('PATCH', 'auth/users/eve', { role: 'viewer' });
    await tab.fill('Email', 'eve@example.com');
    await tab.submit('Save');
    assert.partialDeepStrictEqual(await admin('GET', 'auth/users/eve'), {
      role: 'viewer',
      email: 'eve@example.com',
    });

    await tab.press('Add user');
    await tab.dialog.waitFor();
    await tab.page.goBack();
    await tab.dialog.waitFor({ state: 'detached' });
  });

  step('asks before a logout drops a draft, and shows no draft to the next user', async () => {
    await draft();
    await tab.choose(/^Account/, 'Log out');
    await tab.submit('Discard and log out');
    await tab.logIn('ada', PASSWORD);
    await button('Review and apply').waitFor();

    await draft();
    await admin('DELETE', 'auth/users/ada');
    await tab.sees(/Your login has ended.*edits of 1 config file were discarded/);
    await tab.logIn('bob', PASSWORD);
    await button('Review and apply').waitFor();
    assert.doesNotMatch(
      await tab.page.evaluate<string>('JSON.stringify(sessionStorage)'),
      /private/,
    );
    tab.assertNoFaults(UNAUTHORIZED);
  });

  step('shows only the login form, with a reason, once the password has changed', async () => {
    await tab.go('jobs?name=mail&state=ready');
    await tab.field('Listed jobs').getByRole('button').first().click();
    await tab.sees('Sharding key', tab.dialog);
    await admin('PATCH', 'auth/users/bob', { password: `${PASSWORD}!` });
    await tab.sees('Your login has ended');
    assert.doesNotMatch(await tab.page.locator('body').innerText(), /Sharding key|mail/);
    await tab.logIn('bob', `${PASSWORD}!`);
    tab.assertNoFaults(UNAUTHORIZED);
  });

  step('asks before a login link replaces a user, also in the other tabs', async () => {
    await tab.go('users?tab=tokens');
    await tab.sees('expired', tab.page.getByRole('row', { name: /^old/ }));
    await tab.press('Create token');
    await tab.fill('Name', 'of-bob');
    await tab.submit('Create token');
    await tab.submit('Done');
    const [other] = await Promise.all([
      tab.page.waitForEvent('popup'),
      tab.page.evaluate('void open(location.href, "_blank", "noopener")'),
    ]);
    await other.getByRole('button', { name: /^Account: bob/ }).waitFor();
    await tab.go(`login?code=${String((await admin('POST', 'auth/login-code', {}))['code'])}`);
    await tab.sees('You are logged in as bob');
    await tab.press('Log in as admin');
    for (const page of [tab.page, other])
      await page.getByText('You are now logged in as admin').waitFor();
    await other.close();
  });

  step('revokes tokens, removes a user and pauses jobs while a follower is frozen', async () => {
    const { token } = await admin('POST', 'auth/tokens', { name: 'ci' });
    const headers = { authorization: `Bearer ${String(token)}` };
    const status = async (): Promise<number> =>
      (await fetch(`${cluster.router.url}/admin/status`, { headers })).status;
    const leader = await cluster.leaderOf(0);
    const follower = cluster.storages[0]!.find((one) => one !== leader)!;
    assert.equal(await status(), 200);
    await tab.go('users?tab=tokens');
    await button('Revoke ci').waitFor();
    follower.pause();
    await tab.press('Revoke ci');
    await tab.submit('Revoke');
    await tab.sees(`get the change when they return: ${follower.name}`);
    assert.equal(await status(), 401);

    await tab.go('users');
    await tab.choose('Actions for bob', 'Remove…');
    await tab.sees('the tokens that bob created keep working: of-bob', tab.dialog);
    await tab.field('Also revoke 1 API token').check();
    await tab.submit('Remove');
    assert.doesNotMatch(JSON.stringify(await admin('GET', 'auth/tokens')), /of-bob/);

    await tab.go('jobs');
    await tab.press('Pause mail');
    await tab.submit('Pause');
    await button('Resume mail').waitFor();
    follower.resume();
  });

  step('shows the jobs and streams of the healthy replica set, and names the other', async () => {
    await cluster.storages[1]![0]!.crash();
    await tab.follow(/^\d+ delayed mail/);
    await tab.sees('These replica sets did not respond: set-2');
    await tab.field('20 delayed mail').waitFor();
    await button(/^Run now/)
      .nth(19)
      .waitFor();
    assert.equal(await button('Delete all…').count(), 0);
    await tab.follow('Streams');
    await tab.sees('partly unknown', tab.field('Change streams'));
    await tab.sees('These replica sets did not respond: set-2');
  });
});
