/** Follows the advice and the commands of the Cluster page, on the shop under the operator. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import { promisify } from 'node:util';
import type { Browser, Locator } from 'playwright-core';
import { parse } from 'yaml';
import { applyMergePatch } from '../../../cli/src/embedded/api/patch/patches.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../../support/clients/browser.ts';
import { LONG_LEASE, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { needsKubectl } from '../../support/clusters/tonearm-up.ts';
import { ROOT, readPage } from '../../support/manual/pages.ts';
import { environmentOf, isAlive, processesIn } from '../../support/processes.ts';

const [ROUTER, FIRST, SECOND] = ['shop-router-1-0', 'shop-storage-1-0', 'shop-storage-1-1'];
const skip = needsKubectl.skip || (!prepareBrowser() && 'needs chromium');

describe('the advice of the Web UI', { skip }, () => {
  let cluster: OperatedCluster;
  let browser: Browser;
  let tab: Tab;
  const step = stepsIn(() => tab);

  const health = (): Locator => tab.page.getByRole('region', { name: 'Health' });
  const isHealthy = (): Promise<void> =>
    health().getByText('Healthy', { exact: true }).waitFor({ timeout: 120_000 });
  const commands = (): Locator => tab.dialog.locator('.copyable code');
  const offered = async (name: string): Promise<readonly string[]> => {
    await tab.press(`Actions for ${name}`);
    const items = tab.page.getByRole('menuitem');
    await items.first().waitFor();
    const labels = await items.allInnerTexts();
    await tab.page.keyboard.press('Escape');
    return labels;
  };

  before(async () => {
    cluster = new OperatedCluster('shop');
    const shop = readPage('examples/shop/cluster.yaml').text.replace('count: 2', 'count: 1');
    const manifest = applyMergePatch(parse(shop), {
      spec: { failover: LONG_LEASE, bucketCount: 30 },
    });
    [browser] = await Promise.all([
      launchBrowser(),
      cluster.launch(JSON.stringify(manifest), path.join(ROOT, 'examples/shop')),
    ]);
    tab = await Tab.open(browser, `${await cluster.address('shop-router')}/admin`);
    await tab.logIn('admin', await cluster.cookie());
    await isHealthy();
  });

  after(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]));

  step('warns before it shows the command that removes the only router', async () => {
    await tab.choose(`Actions for ${ROUTER}`, 'Expel…');
    await tab.sees('No working router would be left', tab.dialog);
    await tab.sees('No working failover coordinator', tab.dialog);
    assert.equal(await commands().count(), 0);
    await tab.fill('Type its name to see the command', ROUTER);
    assert.match(await commands().innerText(), /scale trs\/shop-router-1 --replicas=0$/);
    await tab.audit('last-router');
    await tab.submit('Done');
  });

  step('shows a scaling command only for the instance that it removes', async () => {
    await tab.choose(`Actions for ${FIRST}`, 'Expel…');
    await tab.sees(`choose Expel on ${SECOND}`, tab.dialog);
    assert.doesNotMatch(await commands().innerText(), /scale/);
    await tab.submit('Done');
    await tab.choose(`Actions for ${SECOND}`, 'Expel…');
    await tab.sees(`This command removes ${SECOND}.`, tab.dialog);
    assert.match(await commands().innerText(), /scale trs\/shop-storage-1 --replicas=1$/);
    await tab.submit('Done');
  });

  step('is not green with a disabled follower, and offers to enable it', async () => {
    const row = tab.field('Replica set shop-storage-1').getByRole('row');
    const leader = await row.filter({ hasText: 'Accepts writes' }).getByRole('link').innerText();
    const follower = leader === FIRST ? SECOND : FIRST;
    await tab.choose(`Actions for ${follower}`, 'Disable…');
    await tab.submit('Disable');
    await tab.sees('Degraded', health());
    await tab.sees(`${follower} is running, but disabled`);
    await tab.audit('disabled');
    assert.match(await cluster.tonearm('status'), new RegExp(`warning: ${follower} is disabled`));
    assert.ok(!(await offered(follower)).includes('Promote to leader…'));

    await tab.choose(`Actions for ${leader}`, 'Disable…');
    await tab.sees('shop-storage-1 would have no working member', tab.dialog);
    await tab.fill('Type its name to confirm', follower);
    await tab.press('Disable');
    await tab.sees(`Type "${leader}" to confirm.`);
    await tab.submit('Cancel');

    await tab.press(`Enable ${follower}`);
    await isHealthy();
  });

  step('advises waiting while a whole replica set restarts', async () => {
    const pids = processesIn(cluster.state).filter((pid) =>
      [FIRST, SECOND].includes(environmentOf(pid)['TONEARM_INSTANCE_NAME'] ?? ''),
    );
    // The processes are frozen first, because killed ones could be back before the page has refreshed.
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    await tab.sees(/^Wait for shop-storage-1-\d, shop-storage-1-\d to restart$/);
    await tab.sees('30 unavailable', health());
    await tab.sees('1 / 3', health());
    assert.equal(await tab.page.getByText('Suggested repair').count(), 0);
    await tab.audit('restarting');
    for (const pid of pids) if (isAlive(pid)) process.kill(pid, 'SIGKILL');
    await isHealthy();
  });

  step('shows a command that adds a storage, which receives buckets', async () => {
    await tab.press('Add storage…');
    const command = await commands().innerText();
    assert.ok(command.includes(cluster.kubeconfig), command);
    await promisify(exec)(command, { env: { PATH: process.env['PATH'], HOME: cluster.folder } });
    await tab.submit('Done');
    await cluster.hasBuckets({ 'storage-1': 15, 'storage-2': 15 });
    await tab.sees('15 buckets', tab.field('Replica set shop-storage-2'));
  });

  step('shows whole instance names on a small laptop and on a phone', async () => {
    for (const width of [1024, 390]) {
      await tab.page.setViewportSize({ width, height: 800 });
      const cut = await tab.page.evaluate<number>(
        `[...document.querySelectorAll('.instance-name > a')].filter((link) =>
          link.scrollWidth > link.clientWidth || link.getBoundingClientRect().right > ${width}).length`,
      );
      assert.equal(cut, 0, `at ${width} px`);
    }
  });
});
