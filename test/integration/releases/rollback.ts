/** Tests one follower on the current code beside a leader of a release, and its way back to that release. */
import assert from 'node:assert/strict';
import { globSync, readFileSync, truncateSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { inspect } from 'node:util';
import type { Cluster, ReplicaSet } from '@tonearm/operator/api';
import type { Client } from '@tonearm/runtime/client';
import { checkJson } from '../../../runtime/src/storage/core/json-checksum.ts';
import { rowsAfter } from '../../local/fixtures/releases/history.ts';
import { signallerOf } from '../../local/fixtures/releases/record-stock.ts';
import { LONG_LEASE, type Shop } from '../../local/fixtures/releases/shop.ts';
import { spaces } from '../../local/fixtures/stored-formats/rows.ts';
import { addressOf } from '../../support/clusters/operated-cluster.ts';
import { eventually } from '../../support/wait-until.ts';

const SET = 'shop-storage-2';

interface Member {
  readonly pod: string;
  readonly folder: string;
}

async function memberOf(shop: Shop, pod: string): Promise<Member> {
  const { spec } = await shop.get<{ spec: { volumeName: string } }>(`pvc/data-${pod}`);
  return { pod, folder: path.join(shop.state, 'volumes', spec.volumeName, 'data') };
}

function filesOf({ folder }: Member, ...patterns: readonly string[]): readonly string[] {
  return globSync(patterns.map((pattern) => path.join(folder, pattern))).toSorted();
}

/** Only the current code writes a checksum, so the file also shows which code has started last. */
function identityOf({ folder }: Member): { readonly uuid: string; readonly isCurrent: boolean } {
  const bytes = readFileSync(path.join(folder, 'instance.json'));
  const { uuid } = JSON.parse(bytes.toString()) as { uuid: string };
  return { uuid, isCurrent: checkJson(bytes).kind === 'intact' };
}

async function assertSameRows(shop: Shop, leader: Member, follower: Member): Promise<void> {
  for (const { name } of spaces)
    await eventually(`the follower has the rows of ${name}`, async () =>
      assert.deepEqual(
        await shop.rowsAt(follower.pod, name).catch(String),
        await shop.rowsAt(leader.pod, name),
      ),
    );
}

/** Leaves the cluster on the release, with its rows as they were. */
export async function testRepairAndRollback(
  t: TestContext,
  shop: Shop,
  client: Client,
  image: string,
): Promise<void> {
  const { spec } = await shop.get<Cluster>('tcl/shop');
  await shop.change({ image, failover: LONG_LEASE, rollout: { canary: SET, mode: 'Supervised' } });
  await shop.reaches('UpToDate', 'False AwaitingSwitchover');
  const leader = await memberOf(
    shop,
    (await shop.get<ReplicaSet>(`trs/${SET}`)).status?.leader ?? '',
  );
  const follower = await memberOf(shop, `${SET}-${leader.pod.endsWith('-0') ? 1 : 0}`);
  const { uuid } = identityOf(follower);
  // The recorded leader has no snapshot to damage, and it is the follower if a slow start has caused a failover.
  if (filesOf(follower, 'snapshot/*.snap').length === 0) {
    const url = `http://${addressOf(await shop.get(`pods/${follower.pod}`))}`;
    await shop.admin('snapshot', { method: 'POST', body: {}, url });
  }

  await t.test('repairs a follower beside a leader of the release', async () => {
    const walEnd = (): string => readFileSync(path.join(follower.folder, 'wal-end.json'), 'utf8');
    await eventually('the end of the WAL is recorded', () =>
      assert.match(walEnd(), /"sequence":[1-9]/),
    );
    const files = ['snapshot/*.snap', 'log/*.xlog', 'instance.json', 'config/topology.yml'];
    // A running instance could replace its damaged files from memory.
    const signal = signallerOf(shop, follower.pod);
    signal('SIGSTOP');
    for (const file of filesOf(follower, ...files)) truncateSync(file, 50);
    signal('SIGKILL');
    await shop.wait('the rebuild', async () => filesOf(follower, 'aside/*/snapshot').length > 0);
    await shop.reaches('UpToDate', 'False AwaitingSwitchover');
    await assertSameRows(shop, leader, follower);
    assert.deepEqual(identityOf(follower), { uuid, isCurrent: true });
    assert.equal(identityOf(leader).isCurrent, false);
  });

  await t.test('reports that it cannot compare their copies', async () => {
    await assert.rejects(shop.tonearm('verify', SET), {
      code: 3,
      stderr: /could not be fully checked/,
    });
  });

  await t.test('rolls that follower back, with the rows that it has stored since', async () => {
    const onDisk = client.space(spaces[1]!);
    const rows = rowsAfter('last').slice(0, 20);
    await Promise.all(rows.map((row) => onDisk.replace({ ...row, group: 'changed' })));
    await assertSameRows(shop, leader, follower);
    const kept = filesOf(follower, 'aside/*', 'snapshot/*.snap');
    await shop.change({ image: spec.image, rollout: null });
    await shop.reaches('UpToDate', 'True Realised');
    assert.deepEqual(identityOf(follower), { uuid, isCurrent: false });
    await assertSameRows(shop, leader, follower);
    assert.match(inspect(await shop.rowsAt(follower.pod, 'in_disk'), { depth: null }), /changed/);
    // A new copy from the leader would have replaced the snapshot.
    assert.partialDeepStrictEqual(filesOf(follower, 'aside/*', 'snapshot/*.snap'), kept);
    // The upgrade that follows must find these writes, and not the disk rows that the current code has left.
    await Promise.all(rows.map((row) => onDisk.replace(row)));
  });
}
