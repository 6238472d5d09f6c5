/** Tests the shop's page in Chromium, against a router and two storage replica sets. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { after, before, describe } from 'node:test';
import { startCluster, type TestCluster } from '@tonearm/runtime/testing';
import type { Browser } from 'playwright-core';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../support/clients/browser.ts';

const SECRET = 'the secret of the shop in this test';
const PASSWORD = 'correct horse';

function tokenFor(sub: string, exp: number): string {
  const parts = [
    { alg: 'HS256', typ: 'JWT' },
    { sub, exp },
  ];
  const signed = parts
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${createHmac('sha256', SECRET).update(signed).digest('base64url')}`;
}

describe("the shop's page", { skip: !prepareBrowser() && 'needs chromium' }, () => {
  let cluster: TestCluster;
  let browser: Browser;
  let ada: Tab;
  let max: Tab;
  const step = stepsIn(() => ada);
  const hasBalance = (tab: Tab, text: string) => tab.sees(text, tab.field('Balance'));

  async function enter(tab: Tab, name: string, button: string, password = PASSWORD): Promise<void> {
    await tab.fill('Name', name);
    await tab.fill('Password', password);
    await tab.press(button);
  }

  async function send(tab: Tab, to: string, amount: string): Promise<void> {
    await tab.fill('To', to);
    await tab.fill('Amount', amount);
    await tab.press('Send');
  }

  before(async () => {
    browser = await launchBrowser();
    cluster = await startCluster({
      main: new URL('../../examples/shop/main.ts', import.meta.url),
      failover: 'disabled',
      replicaSets: [
        { name: 'router', roles: ['app.roles.storefront'] },
        { name: 'a', roles: ['app.roles.logins'] },
        { name: 'b', roles: ['app.roles.logins'] },
      ],
      env: { SHOP_JWT_SECRET: SECRET },
    });
    ada = await Tab.open(browser, `${cluster.url}/`);
    max = await Tab.open(browser, `${cluster.url}/`);
  });
  after(() => Promise.all([browser.close(), cluster.stop()]));

  step('signs up two customers, whose rows are on different replica sets', async () => {
    await ada.audit('shop-login');
    await enter(ada, 'ada', 'Sign up');
    await hasBalance(ada, '€50.00');
    await enter(max, 'ada', 'Sign up');
    await max.sees('This name is taken.');
    await enter(max, 'ada', 'Log in', 'another password');
    await max.sees('The name or the password is wrong.');
    await enter(max, 'max', 'Sign up');
    await hasBalance(max, '€50.00');
    max.assertNoFaults(/status of 40[39]/);
    for (const name of ['a-0', 'b-0']) {
      const { body } = await cluster.instance(name).request('GET', '/metrics');
      assert.match(String(body), /^\w*space_len\{[^}]*"wallet"[^}]*\} 1$/m);
    }
  });

  step('shows a transfer from one window in the other, and a new order', async () => {
    await send(ada, 'max', '12.50');
    await hasBalance(max, '€62.50');
    await hasBalance(ada, '€37.50');
    await ada.press('Buy tea');
    await ada.sees('Order 1: 1 × tea, €4.50');
    await hasBalance(ada, '€33.00');
    await ada.audit('shop-account');
    await ada.assertFitsPhone();
    assert.equal(await max.page.getByRole('listitem').count(), 0);
  });

  step("does not let a customer watch another's data, or spend another's money", async () => {
    const post = (path: string, body: object): Promise<string> =>
      max.page.evaluate(`fetch('/api/${path}', {
        method: 'POST',
        headers: { 'content-type': 'application/json', authorization: 'Bearer ' + sessionStorage.token },
        body: ${JSON.stringify(JSON.stringify(body))},
      }).then((response) => response.text())`);
    const input = { customer_id: 'ada' };
    const events = await post('watch', {
      watches: [
        { name: 'account', input },
        { name: 'listOrders', input },
      ],
    });
    assert.equal(events.match(/"failed":\{"code":"FORBIDDEN"/g)?.length, 2);
    assert.doesNotMatch(events, /"result"/);
    assert.match(
      await post('call/transfer', { input: { from: 'ada', to: 'max', amount: 1 } }),
      /FORBIDDEN/,
    );
    assert.match(
      await post('call/deposit', { input: { customer_id: 'max', amount: 1 } }),
      /ROLE_FUNCTION_UNKNOWN/,
    );
  });

  step('goes on after the router has restarted', async () => {
    const router = cluster.instance('router-0');
    await router.stop();
    await max.sees('Reconnecting…');
    router.start();
    await cluster.waitUntilHealthy();
    await send(ada, 'max', '1');
    await hasBalance(max, '€63.50');
    await hasBalance(ada, '€32.00');
    ada.assertNoFaults(/ERR_CONNECTION|ERR_EMPTY_RESPONSE|status of 503/);
  });

  step('ends the watches when the token expires', async () => {
    const token = tokenFor('ada', Math.ceil(Date.now() / 1000) + 5);
    await ada.page.evaluate(`sessionStorage.token = '${token}'`);
    await ada.page.reload();
    await hasBalance(ada, '€32.00');
    await ada.sees('Your login has expired.');
    await enter(ada, 'ada', 'Log in');
    await hasBalance(ada, '€32.00');
  });
});
