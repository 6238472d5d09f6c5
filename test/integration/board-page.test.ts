/** Two users share the board in Chromium, with 400 ms of latency, on two storage replica sets of which one loses its leader. */
import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import { connect } from '@tonearm/runtime/browser';
import { startCluster, type TestCluster } from '@tonearm/runtime/testing';
import type { Browser } from 'playwright-core';
import type { boardApi } from '../../examples/board/roles/web.ts';
import { launchBrowser, prepareBrowser, stepsIn, Tab } from '../support/clients/browser.ts';
import { type SlowLink, startSlowLink } from '../support/faults/slow-link.ts';
import { eventually } from '../support/wait-until.ts';

type Shown = readonly (readonly [title: string, place: string])[];

const board = 'launch';
const COLUMNS = { todo: 'To do', doing: 'Doing', done: 'Done' };
const OLD_CARDS = Array.from({ length: 12 }, (_, at) => `Review chapter ${at + 10}`);
const ADA = { card: 'Write the guide', moves: ['Doing', 'Done', 'To do', 'Done', 'Doing', 'Done'] };
const MAX = { card: 'Draw the logo', moves: ['Done', 'Doing', 'To do', 'Doing', 'Done', 'Doing'] };

/** Records every state of the board that the page renders, however briefly. */
const RECORD = `{
  const read = () => [...document.querySelectorAll('article')].map((card) =>
    [card.ariaLabel, card.parentNode.ariaLabel + ', ' + card.querySelector('small').textContent]);
  window.shown = [read()];
  new MutationObserver(() => shown.push(read()))
    .observe(document.body, { subtree: true, childList: true, characterData: true });
}`;
const historyOf = (tab: Tab): Promise<Shown[]> => tab.page.evaluate('shown');
const placeOf = (column: string, moves: number): string => `${column}, Moves: ${moves}`;

/** Returns the places of a card since it first appeared. A gap or a duplicate counts as a place. */
async function pathOf(tab: Tab, card: string): Promise<string[]> {
  return (await historyOf(tab))
    .map((cards) => cards.flatMap(([title, place]) => (title === card ? place : [])).join(' and '))
    .filter((place, at, all) => place !== (all[at - 1] ?? ''));
}

const pressOn = (tab: Tab, card: string, button: string): Promise<void> =>
  tab.page
    .locator(`article[aria-label="${card}"] button:text-is("${button}")`)
    .dispatchEvent('click');

describe("the board's page", { skip: !prepareBrowser() && 'needs chromium' }, () => {
  let cluster: TestCluster;
  let link: SlowLink;
  let browser: Browser;
  let ada: Tab;
  let max: Tab;
  const step = stepsIn(() => ada);
  const apiOf = (tab: Tab) =>
    connect<typeof boardApi>(`${cluster.url}/api`, {
      token: () => tab.page.evaluate<string>('sessionStorage.token'),
    });

  async function logIn(user: string): Promise<Tab> {
    const tab = await Tab.open(browser, `${link.url}/`);
    await tab.fill('Name', user);
    await tab.fill('Password', 'correct horse');
    await tab.press('Log in');
    await tab.sees('You are not a member');
    return tab;
  }

  const showsStoredCards = (tab: Tab, first: number): Promise<void> =>
    eventually('the page shows the stored cards', async () => {
      assert.equal(await tab.page.getByRole('status').textContent(), '');
      const { rows } = await apiOf(ada).cards({ board, first });
      const stored = Object.entries(COLUMNS).flatMap(([id, name]) =>
        rows
          .filter(({ column }) => column === id)
          .map(({ title, moves }) => [title, placeOf(name, moves)]),
      );
      assert.deepEqual((await historyOf(tab)).at(-1), stored);
    });

  before(async () => {
    browser = await launchBrowser();
    const roles = ['app.roles.boards', 'app.roles.logins'];
    cluster = await startCluster({
      main: new URL('../../examples/board/main.ts', import.meta.url),
      replicaSets: [
        { name: 'router', roles: ['app.roles.web'] },
        { name: 'a', roles, instances: 2 },
        { name: 'b', roles },
      ],
    });
    link = await startSlowLink(cluster.url, 400);
    [ada, max] = await Promise.all([logIn('ada'), logIn('max')]);
  });
  after(async () => {
    await Promise.all([browser.close(), cluster.stop()]);
    link.close();
  });

  step('opens the board to its creator and to an invited user', async () => {
    const guess = await cluster.request('POST', '/log-in', {
      user: 'ada',
      password: 'another password',
    });
    assert.partialDeepStrictEqual(guess.body, { code: 'LOGIN_FAILED' });
    await ada.press('Create the board');
    await ada.fill('New member', 'max');
    await ada.press('Invite');
    await ada.sees('max ×');
    for (const title of OLD_CARDS)
      await apiOf(ada).addCard({ board, id: `0-${title.slice(-2)}`, title });
    await max.page.reload();
    for (const tab of [ada, max]) {
      await tab.sees('Review chapter 21');
      await tab.page.evaluate(RECORD);
    }
    // The next step relies on the board being in the replica set whose leader it kills.
    const { body } = await (await cluster.leader('a')).request('GET', '/metrics');
    assert.match(String(body), /^\w*space_len\{[^}]*"card"[^}]*\} 12$/m);
  });

  step('keeps the order of moves through a leader kill, and none jumps back', async () => {
    const users = [
      { ...ADA, tab: ada, other: max, text: 'e logo' },
      { ...MAX, tab: max, other: ada, text: ' guide' },
    ];
    const work = (from: number, to: number) =>
      Promise.all(
        users.map(async ({ tab, card, moves, text }) => {
          for (let at = from; at < to; at++) {
            await pressOn(tab, card, moves[at]!);
            await tab.field('Search').pressSequentially(text[at]!, { delay: 60 });
          }
        }),
      );
    for (const { tab, card } of users) {
      await tab.fill('New card', card);
      await tab.field('New card').press('Enter');
    }
    await work(0, 3);
    // A follower that has stalled under these writes cannot take over until it is in sync again.
    const [leader] = await Promise.all([cluster.leader('a'), cluster.waitUntilHealthy()]);
    await Promise.all([leader.kill(), work(3, 6)]);

    for (const { tab } of [...users, ...users]) await showsStoredCards(tab, 10);
    await ada.sees('Draw the logo (Doing)');
    await max.sees('Write the guide (Done)');
    for (const { tab, other, card, moves } of users) {
      const path = ['To do', ...moves].map(placeOf);
      assert.deepEqual(await pathOf(tab, card), path);
      // The other user may miss places, but sees none out of order.
      const seen = await pathOf(other, card);
      assert.deepEqual(
        seen,
        path.filter((place) => seen.includes(place)),
      );
      tab.assertNoFaults(/status of 50[34]/);
    }
    await ada.audit('board');
  });

  step('loads more without a gap or a duplicate, while cards come and go', async () => {
    const before = (await historyOf(ada)).length;
    await Promise.all([
      pressOn(max, 'Review chapter 14', 'Delete'),
      ada.press('Load older cards'),
      apiOf(max).addCard({ board, id: '0-13-b', title: 'Review the appendix' }),
    ]);
    await pressOn(ada, 'Review chapter 20', 'Doing');
    await showsStoredCards(max, 10);
    await showsStoredCards(ada, 20);
    const kept = OLD_CARDS.filter((title) => !/14|20/.test(title)).toReversed();
    for (const cards of (await historyOf(ada)).slice(before)) {
      const titles = cards.map(([title]) => title).filter((title) => kept.includes(title));
      assert.deepEqual(titles, kept.slice(0, Math.max(6, titles.length)));
    }
    assert.deepEqual(await pathOf(ada, 'Review chapter 20'), ['To do', 'Doing'].map(placeOf));
    assert.equal(await ada.page.getByText('Load older cards').count(), 0);
  });

  step('takes back a card that the server rejects', async () => {
    const title = 'x'.repeat(201);
    await ada.fill('New card', title);
    await ada.press('Add');
    await ada.sees(/title/, ada.page.getByRole('alert'));
    assert.deepEqual(await pathOf(ada, title), [placeOf('To do', 0), '']);
    ada.assertNoFaults(/status of 400/);
  });

  step('closes the board of a removed member', async () => {
    await ada.press('Remove max');
    await max.sees('You are not a member');
    await assert.rejects(apiOf(max).invite({ board, user: 'max' }), { code: 'FORBIDDEN' });
    await assert.rejects(apiOf(max).createBoard({ board }), { code: 'NAME_TAKEN' });
    max.assertNoFaults();
  });
});
