/** Tests the current code with the data of release 0.5.0. `../releases/incidents.test.ts` has more of its data. */
import { describe } from 'node:test';
import { CATALOG_APPLICATION } from '../../local/fixtures/releases/shop.ts';
import { CATALOG_LAYOUT } from '../../local/fixtures/releases/stock.ts';
import type { Release } from '../releases/release.ts';
import { testBackups, testStateFolder } from '../releases/stored-data.ts';

const release: Release = {
  name: '0.5.0',
  application: CATALOG_APPLICATION,
  layout: CATALOG_LAYOUT,
};

describe('the data that release 0.5.0 wrote', () => {
  testStateFolder(release);
  testBackups(release);
});
