/** `npm run screenshots` starts the shop example under the operator, uses it, and saves pages of its Web UI in `docs/images`. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { parse } from 'yaml';
import { applyMergePatch } from '../cli/src/embedded/api/patch/patches.ts';
import { useBundles } from './runner/bundles.ts';
import { launchBrowser, prepareBrowser, Tab } from './support/clients/browser.ts';
import { LONG_LEASE, OperatedCluster } from './support/clusters/operated-cluster.ts';
import { ROOT, readPage } from './support/manual/pages.ts';

const WIDTH = 1380;
const CUSTOMERS = ['Ada', 'Grace', 'Edsger', 'Barbara', 'Leslie', 'Jim'];
const PRICES = { tea: 450, mug: 1200, kettle: 3900 };

async function goShopping(url: string, cookie: string): Promise<void> {
  const call = async (name: string, input: object): Promise<void> => {
    const response = await fetch(`${url}/functions/app.roles.shop/${name}`, {
      method: 'POST',
      headers: {
        authorization: `Basic ${btoa(`admin:${cookie}`)}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify(input),
    });
    assert.ok(response.ok, `${name}: ${await response.text()}`);
  };
  for (const [rank, name] of CUSTOMERS.entries()) {
    const customer_id = name.toLowerCase();
    await call('register', { customer_id, name });
    await call('deposit', { customer_id, amount: 500_000 });
    for (let visit = 0; visit < 30 / (rank + 1); visit++) {
      for (const sku of Object.keys(PRICES))
        await call('checkout', { customer_id, items: [{ sku, quantity: 1 + (visit % 2) }] });
      await call('account', { customer_id });
    }
  }
}

async function save(tab: Tab, name: string, height: number): Promise<void> {
  const { page } = tab;
  await page.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' });
  await page.setViewportSize({ width: WIDTH, height });
  await page.mouse.move(0, 0);
  await page.evaluate('scrollTo(0, 0)');
  tab.assertNoFaults();
  const file = `docs/images/${name}.png`;
  // Hiding the caret takes a style element, which the Content Security Policy rejects.
  await page.screenshot({ path: path.join(ROOT, file), caret: 'initial' });
  process.stdout.write(`Saved ${file}\n`);
}

assert.ok(prepareBrowser(), 'Install Chromium, or set CHROMIUM to its path.');
useBundles();
process.stdout.write('Starting the shop\n');
await using cluster = new OperatedCluster('shop');
const manifest = applyMergePatch(parse(readPage('examples/shop/cluster.yaml').text), {
  spec: { failover: LONG_LEASE, config: { 'app.roles.shop': { prices: PRICES } } },
});
await cluster.launch(JSON.stringify(manifest), path.join(ROOT, 'examples/shop'));
const [url, cookie] = await Promise.all([cluster.address('shop-router'), cluster.cookie()]);
await goShopping(url, cookie);

await using browser = await launchBrowser();
const tab = await Tab.open(browser, `${url}/admin`);
await tab.logIn('admin', cookie);
await tab.sees('there are no issues');
await save(tab, 'web-ui', 760);

await tab.go('data?space=order');
await tab.sees('kettle');
await save(tab, 'web-ui-data', 640);

await tab.follow('Functions');
await tab.sees('checkout', tab.field('Totals by function'));
await tab.field('Function').selectOption('app.roles.shop/account');
await tab.fill('Input', '{ "customer_id": "ada" }');
await tab.press('Run query');
await tab.sees('Result');
await save(tab, 'web-ui-functions', 822);
