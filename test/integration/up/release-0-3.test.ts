/** Tests the current code with the data of release 0.3.0. */
import { describe } from 'node:test';
import { SHOP_APPLICATION } from '../../local/fixtures/releases/shop.ts';
import { SHOP_LAYOUT } from '../../local/fixtures/releases/trade.ts';
import type { Release } from '../releases/release.ts';
import { testSites } from '../releases/sites.ts';
import { testBackups, testStateFolder } from '../releases/stored-data.ts';

const release: Release = {
  name: '0.3.0',
  application: SHOP_APPLICATION,
  layout: SHOP_LAYOUT,
};

describe('the data that release 0.3.0 wrote', () => {
  testStateFolder(release);
  testBackups(release);
  testSites(release);
});
