/** Tests the current code with the data and the instances of release 0.4.0. */
import { describe } from 'node:test';
import { CATALOG_APPLICATION } from '../../local/fixtures/releases/shop.ts';
import { CATALOG_LAYOUT } from '../../local/fixtures/releases/stock.ts';
import type { Release } from '../releases/release.ts';
import { testRepair } from '../releases/rollback.ts';
import { testBackups, testStateFolder } from '../releases/stored-data.ts';
import { testUpgrade } from '../releases/upgrade.ts';

const release: Release = {
  name: '0.4.0',
  commit: '2fe86c81',
  reports: '0.4.0-dev',
  application: CATALOG_APPLICATION,
  layout: CATALOG_LAYOUT,
};

describe('the data that release 0.4.0 wrote', () => {
  testStateFolder(release);
  testBackups(release, 'last');
});

testUpgrade(release, {
  spec: { rollout: { maxConcurrentReplicaSets: 2 } },
  beforeRollback: testRepair,
  isSoakOnly: true,
});
