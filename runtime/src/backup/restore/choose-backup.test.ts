import assert from 'node:assert/strict';
import { it } from 'node:test';
import { WrittenArchive } from '../../test-doubles/storages/written-archive.ts';
import { isoTime } from '../core/layout.ts';
import { siteKeys } from '../core/sites.ts';
import { chooseBackup } from './choose-backup.ts';

const S = 1000;

it('says why a time after a takeover cannot be restored, before and after the first backup', async () => {
  const source = new WrittenArchive();
  await source.config(1 * S, 'a');
  await source.chunk('a', 2 * S, { runs: [[1, 10, 'active', 1]] });
  await source.backup(10 * S);
  const time = isoTime(20 * S);
  const restoredFrom = { clusterUuid: source.uuid, backup: '', time, takeovers: 1 };
  const promoted = new WrittenArchive({ store: source.store, cluster: 2, restoredFrom });
  await source.archive.write(siteKeys.takeover(source.uuid, 1), {
    ...{ source_uuid: source.uuid, cluster_uuid: promoted.uuid, cluster: 'shop', number: 1 },
    ...{ at_ms: 20 * S, time, config_version: 1, sets: [] },
  });
  await promoted.config(21 * S, 'a');
  await promoted.chunk('a', 22 * S, { runs: [[1, 10, 'active', 1]] });
  const choose = () => chooseBackup(source.archive, { time: isoTime(30 * S) });
  await assert.rejects(choose, /Name that cluster once it has finished a backup/);
  await promoted.backup(40 * S);
  await assert.rejects(choose, /The earliest time that can be restored is/);
});
