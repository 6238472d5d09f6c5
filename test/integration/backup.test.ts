/** Tests backups to a real S3 server under load, while buckets move, a leader dies and the store goes down. */
import assert from 'node:assert/strict';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import {
  ARCHIVE_FAILING,
  BACKUP_CREDENTIALS_SECTION,
  BACKUP_SECTION,
  type BackupJob,
  type BackupOverview,
  rebalancerOverviewSchema,
} from '@tonearm/runtime/contract';
import { NodeStores } from '@tonearm/runtime/data';
import { key, requestType } from '../../runtime/src/net/core/iproto/protocol.ts';
import { WriteLoad } from '../bench/failover/write-load.ts';
import { Shop } from '../local/fixtures/releases/shop.ts';
import { IprotoClient } from '../support/iproto-client.ts';
import { LocalCluster } from '../support/local-cluster.ts';
import { hasS3, NO_METADATA, S3_BUCKET, S3_KEYS, type S3Server, startS3 } from '../support/s3.ts';
import { type Stateboard, startStateboard } from '../support/stateboard.ts';
import { despite, UNANSWERED, waitUntil } from '../support/wait-until.ts';

const example = path.resolve(import.meta.dirname, '../../examples/employees');
const BUCKETS = 3000;
const PATIENCE_MS = 120_000;
const POLL_MS = 250;
/** A config change can fail in these ways while an instance that has just restarted is taking part again. */
const CONFIG_BUSY = /\b(CONFIG_(LOCKED|STALE_BASE|ABORTED|UNDECIDED)|PEER_UNREACHABLE)\b/;
const ITERATE_ALL = 2;
const place = `s3://${S3_BUCKET}/shop`;
const credentials = {
  access_key_id: S3_KEYS.AWS_ACCESS_KEY_ID,
  secret_access_key: S3_KEYS.AWS_SECRET_ACCESS_KEY,
};

describe('backups in S3', { skip: !hasS3() && 'no SeaweedFS: install micromamba' }, () => {
  const running = new AsyncDisposableStack();
  let s3: S3Server;
  let stateboard: Stateboard;
  let cluster: LocalCluster;
  let load: WriteLoad;
  let first: { readonly id: string; readonly rows: readonly string[] };
  const destination = (folder = 'shop') =>
    ({ kind: 's3', bucket: S3_BUCKET, path: folder, endpoint: s3.endpoint }) as const;

  before(async () => {
    [s3, stateboard] = await Promise.all([startS3(), startStateboard()]);
    Object.assign(process.env, S3_KEYS, { AWS_ENDPOINT_URL: s3.endpoint });
    cluster = await LocalCluster.start({
      provider: stateboard.provider('/backup'),
      storages: [2, 1],
      fencingTtlSeconds: 2,
      bucketCount: BUCKETS,
      environment: NO_METADATA,
    });
    await admin('PATCH', '/admin/config', {
      sections: {
        [BACKUP_SECTION]: { destination: destination(), archive_interval: 0.5 },
        [BACKUP_CREDENTIALS_SECTION]: credentials,
      },
    });
  });
  after(async () => {
    await s3[Symbol.asyncDispose]();
    await Promise.allSettled([running.disposeAsync(), cluster.stop(), stateboard.stop()]);
  });

  async function admin<T>(method: string, url: string, body?: unknown): Promise<T> {
    const answer = await cluster.router.request(method, url, body);
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
    return answer.body as T;
  }

  async function writesGoOn(more: number): Promise<void> {
    const goal = load.acknowledged.length + more;
    await waitUntil('more writes', () => load.acknowledged.length >= goal, PATIENCE_MS);
  }

  /** Restores into a new cluster, and checks its rows against `wanted` once no bucket is being transferred. */
  async function assertRestores(wanted: readonly string[], ...args: string[]): Promise<void> {
    await using up = new Shop('employees');
    const manifest = readFileSync(path.join(example, 'cluster.yaml'), 'utf8')
      .replace('initialReplicas: 2', 'initialReplicas: 1')
      .replaceAll('Seconds: 2', 'Seconds: 10')
      .replace('spec:', "spec:\n  env: [{ name: AWS_EC2_METADATA_DISABLED, value: 'true' }]");
    writeFileSync(path.join(up.folder, 'cluster.yaml'), manifest);
    up.start('--app', example, '--restore', place, ...args);
    const router = await up.served();
    const isBalanced = async (): Promise<boolean> => {
      const { groups } = rebalancerOverviewSchema.parse(await up.admin('rebalancer'));
      return groups[0]?.view?.state === 'balanced';
    };
    await up.wait('balance', isBalanced, POLL_MS);
    const buckets = await up.wait(
      'the garbage to be collected',
      async () => {
        const rows = (await selectAll(up, '_bucket')).filter(([, status]) => status !== 'gone');
        return rows.every(([, status]) => status === 'active') && rows.map(([id]) => id);
      },
      POLL_MS,
    );
    assert.deepEqual([buckets.length, new Set(buckets).size], [BUCKETS, BUCKETS]);
    const stored = (await selectAll(up, 'employee')).map(([, id]) => id);
    const served = (await (await fetch(`${router}/employees?salary=0`)).json()) as {
      employee_id: string;
    }[];
    const ids = new Set(served.map((row) => row.employee_id));
    assert.deepEqual(stored.toSorted(), [...ids].toSorted());
    assert.deepEqual(
      wanted.filter((id) => !ids.has(id)),
      [],
    );
  }

  it('lists more than one page of keys, and reports a wrong secret', async () => {
    const store = await new NodeStores().open({ destination: destination('pages'), credentials });
    const keys = Array.from({ length: 1010 }, (_, at) => `many/${1000 + at}`);
    for (let at = 0; at < keys.length; at += 10) {
      await Promise.all(keys.slice(at, at + 10).map((one) => store.put(one, new Uint8Array(1))));
    }
    assert.deepEqual(await store.list('many/'), keys);
    assert.equal(await store.get('many/none'), undefined);
    const wrong = {
      destination: destination(),
      credentials: { ...credentials, secret_access_key: 'wrong' },
    };
    await assert.rejects(
      (await new NodeStores().open(wrong)).get('some'),
      /shop\/some cannot be read: .*signature/,
    );
    assert.doesNotMatch(JSON.stringify(await admin('GET', '/admin/cluster-config')), /test-secret/);
  });

  it('completes a backup that spans a failover and a rebalance', async () => {
    load = new WriteLoad({ cluster, sets: [0], setOf: () => 0, salary: 1000, perSecond: 100 });
    running.defer(() => load.stop());
    await writesGoOn(200);
    const leader = await cluster.leaderOf(0);
    const rows = load.acknowledged.map(({ id }) => id);
    await cluster.weigh(0, 9);
    s3.set('held');
    const { id } = await admin<BackupJob>('POST', '/admin/backups', {});
    await leader.crash();
    await cluster.leaderOf(0);
    leader.start();
    await cluster.ready();
    await waitUntil(
      'the weights are reversed',
      despite([CONFIG_BUSY], () => cluster.weigh(1, 81).then(() => true)),
    );
    const bucketsOfSecond = async (): Promise<string> =>
      JSON.stringify((await (await cluster.leaderOf(1)).status()).replicaSet?.buckets.counts);
    const still = await bucketsOfSecond();
    await waitUntil('buckets move', async () => (await bucketsOfSecond()) !== still, PATIENCE_MS);
    s3.set('up');
    const job = await waitUntil(
      'the backup ends',
      async () => {
        const found = await admin<BackupJob>('GET', `/admin/backups/${id}`);
        return found.state !== 'running' && found;
      },
      PATIENCE_MS,
      POLL_MS,
    );
    assert.equal(job.state, 'complete', job.error ?? '');
    first = { id, rows };
    const { httpPort } = await cluster.leaderOf(1);
    const isInMetrics = async (): Promise<boolean> => {
      const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
      const [, seconds] =
        /^tonearm_backup_last_success_timestamp_seconds\S* (\S+)$/m.exec(metrics) ?? [];
      return Math.round(1000 * Number(seconds)) === Date.parse(job.finishedAt ?? '');
    };
    await waitUntil('the metric', isInMetrics, 60_000, POLL_MS);
  });

  it('keeps accepting writes while the store is down, reports the outage, and catches up', async () => {
    const isFailing = async (): Promise<boolean> =>
      (await (await cluster.leaderOf(1)).status()).issues.some(
        ({ topic }) => topic === ARCHIVE_FAILING,
      );
    s3.set('down');
    await waitUntil('the issue', isFailing, PATIENCE_MS, POLL_MS);
    await writesGoOn(50);
    s3.set('up');
    await waitUntil('the issue to end', async () => !(await isFailing()), PATIENCE_MS, POLL_MS);
  });

  it('never lists an interrupted backup as complete', async () => {
    await load.stop();
    const storage = await cluster.leaderOf(1);
    storage.pause();
    const { id } = await admin<BackupJob>('POST', '/admin/backups', {});
    const stateOf = async (): Promise<string | undefined> =>
      (await admin<BackupOverview>('GET', '/admin/backups')).backups.find((one) => one.id === id)
        ?.state;
    await waitUntil(
      'it runs',
      despite([UNANSWERED], async () => (await stateOf()) === 'running'),
      PATIENCE_MS,
    );
    await cluster.router.crash();
    storage.resume();
    cluster.router.start();
    await cluster.ready();
    assert.equal(await stateOf(), 'incomplete');
    const now = new Date().toISOString();
    await waitUntil(
      'the archive',
      async () => {
        // The leader's crash during the S3 outage may have left a gap in the WAL archive, so only the last recoverable
        // time range is checked.
        const { recoverable } = await admin<BackupOverview>('GET', '/admin/backups');
        return (recoverable.at(-1)?.to ?? '') > now;
      },
      PATIENCE_MS,
      POLL_MS,
    );
    await cluster.stop();
  });

  it('restores the backup with one owner per bucket, and every earlier row once', async () => {
    await assertRestores(first.rows, '--restore-backup', first.id);
  });

  it('restores every acknowledged row from the WAL of both leaders', async () => {
    await assertRestores(load.acknowledged.map(({ id }) => id));
  });
});

async function selectAll(up: Shop, space: string): Promise<readonly (readonly unknown[])[]> {
  const read = (pattern: string): string =>
    readFileSync(globSync(path.join(up.state, pattern))[0]!, 'utf8');
  const ports = JSON.parse(read('node/ports.json')) as Record<string, number>;
  const login = { user: 'admin', password: read('pods/*/volumes/secrets/cookie') };
  const parts = [1, 2].map(async (set) => {
    const client = await IprotoClient.connect(
      ports[`default/employees-storage-${set}-0/iproto`]!,
      login,
    );
    try {
      return (await client.request(requestType.SELECT, [
        [key.SPACE_NAME, space],
        [key.INDEX_ID, 0],
        [key.ITERATOR, ITERATE_ALL],
        [key.LIMIT, 1_000_000],
        [key.KEY, []],
      ])) as readonly (readonly unknown[])[];
    } finally {
      client.close();
    }
  });
  return (await Promise.all(parts)).flat();
}
