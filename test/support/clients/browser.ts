/** Drives Debian's Chromium with Playwright. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import axe from 'axe-core';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { installWithApt } from '../debian-packages.ts';
import { waitUntil } from '../wait-until.ts';

const CHROMIUM = process.env['CHROMIUM'] ?? '/usr/bin/chromium';
const LAPTOP = { width: 1366, height: 820 };
const PHONE = { width: 390, height: 844 };

/**
 * Installs Chromium if possible, and builds the Web UI. Returns whether Chromium is available, or throws in CI if it is
 * not.
 */
export function prepareBrowser(): boolean {
  if (!existsSync(CHROMIUM))
    installWithApt('--no-install-recommends', 'chromium', 'fonts-liberation');
  if (!existsSync(CHROMIUM)) {
    if (process.env['CI'] === 'true') throw new Error('CI needs chromium.');
    return false;
  }
  execFileSync(process.execPath, [path.resolve(import.meta.dirname, '../../../ui/build.mjs')]);
  return true;
}

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM, args: ['--disable-gpu'] });
}

/** One user's browser tab. It records console errors, and requests to any other origin. */
export class Tab {
  readonly page: Page;
  readonly #url: string;
  #faults: string[] = [];

  private constructor(page: Page, url: string) {
    this.page = page;
    this.#url = url;
    // This only detects a hang. A page may wait for work of the cluster, such as a rebalance, on a busy machine.
    page.setDefaultTimeout(120_000);
    page.on('pageerror', (error) => this.#faults.push(error.stack ?? error.message));
    page.on('console', (message) => {
      if (message.type() === 'error')
        this.#faults.push(`${message.text()} ${message.location().url}`);
    });
    page.on('request', (request) => {
      if (new URL(request.url()).origin !== new URL(url).origin)
        this.#faults.push(`requested ${request.url()}`);
    });
  }

  /** Opens a tab at `address` within the Web UI. `url` is the URL of the instance's `/admin` page. */
  static async open(browser: Browser, url: string, address = ''): Promise<Tab> {
    const tab = new Tab(await browser.newPage({ viewport: LAPTOP }), url);
    await tab.go(address);
    return tab;
  }

  get dialog(): Locator {
    return this.page.getByRole('dialog');
  }

  async go(address: string): Promise<void> {
    await this.page.goto(`${this.#url}#/${address}`);
  }

  async logIn(username: string, password: string): Promise<void> {
    await this.fill('Username', username);
    await this.fill('Password', password);
    await this.press('Log in');
    await this.page.getByRole('navigation', { name: 'Pages' }).waitFor();
  }

  field(label: string): Locator {
    return this.page.getByLabel(label, { exact: true });
  }

  fill(label: string, value: string): Promise<void> {
    return this.field(label).fill(value);
  }

  press(name: string | RegExp): Promise<void> {
    return this.page.getByRole('button', { name, exact: true }).click();
  }

  follow(name: string | RegExp): Promise<void> {
    return this.page.getByRole('link', { name, exact: true }).click();
  }

  async choose(menu: string | RegExp, item: string): Promise<void> {
    await this.press(menu);
    await this.page.getByRole('menuitem', { name: item, exact: true }).click();
  }

  /** Presses a button of the open dialog, which must then close. */
  async submit(name: string): Promise<void> {
    const button = this.dialog.getByRole('button', { name, exact: true });
    await button.click();
    await button.waitFor({ state: 'detached' });
  }

  async sees(text: string | RegExp, within = this.page.locator('body')): Promise<void> {
    await within.getByText(text).first().waitFor();
  }

  async describe(): Promise<string> {
    return [`The page shows: ${await this.page.locator('body').innerText()}`, ...this.#faults].join(
      '\n',
    );
  }

  /**
   * Asserts that the tab has recorded no console errors and no requests to other origins, except those that match
   * `expected`. Chromium logs every HTTP error response as a console error, so a test that provokes one must name it.
   */
  assertNoFaults(expected?: RegExp): void {
    const faults = this.#faults.filter((fault) => expected?.test(fault) !== true);
    this.#faults = [];
    assert.deepEqual(faults, []);
  }

  /**
   * Checks the accessibility of the current page with axe. With `SCREENSHOTS=folder` in the environment, it checks both
   * themes, and saves screenshots at phone and laptop widths.
   */
  async audit(name: string, themes: readonly ('light' | 'dark')[] = ['light']): Promise<void> {
    const { page } = this;
    await page.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' });
    if (!(await page.evaluate<boolean>('"axe" in window'))) await page.evaluate(axe.source);
    const folder = process.env['SCREENSHOTS'];
    for (const colorScheme of folder === undefined ? themes : (['light', 'dark'] as const)) {
      await page.emulateMedia({ colorScheme });
      const { violations } = await page.evaluate<axe.AxeResults>(
        'axe.run({ resultTypes: ["violations"], preload: false })',
      );
      const serious = violations
        .filter(({ impact }) => impact === 'serious' || impact === 'critical')
        .map(
          ({ id, nodes }) =>
            `${name}, ${colorScheme}: ${id}: ${nodes.map(({ html }) => html).join(' ')}`,
        );
      this.#faults.push(...serious);
      if (folder !== undefined) await this.#photograph(folder, `${name}-${colorScheme}`);
    }
    await page.emulateMedia({ colorScheme: 'light' });
  }

  /** Asserts that the page fits a phone's width. Only a table may scroll sideways. */
  async assertFitsPhone(): Promise<void> {
    await this.page.setViewportSize(PHONE);
    await waitUntil(
      'the page fits',
      async () =>
        (await this.page.evaluate<number>('document.documentElement.scrollWidth')) <= PHONE.width,
      10_000,
    );
    await this.page.setViewportSize(LAPTOP);
  }

  async #photograph(folder: string, name: string): Promise<void> {
    mkdirSync(folder, { recursive: true });
    for (const [size, viewport] of Object.entries({ phone: PHONE, laptop: LAPTOP })) {
      await this.page.setViewportSize(viewport);
      // By default Playwright hides the text caret with a style element, which the Content Security Policy rejects.
      await this.page.screenshot({
        path: path.join(folder, `${name}-${size}.png`),
        caret: 'initial',
      });
    }
  }
}

/** Declares tests that build on each other. Each must cause no console errors, and a failure skips the rest. */
export function stepsIn(tab: () => Tab): (name: string, step: () => Promise<void>) => void {
  let hasFailed = false;
  return (name, step) => {
    it(name, async (test) => {
      if (hasFailed) return test.skip('an earlier step failed');
      try {
        await step();
        tab().assertNoFaults();
      } catch (error) {
        hasFailed = true;
        test.diagnostic(await tab().describe());
        throw error;
      }
    });
  };
}
