/**
 * Turns on backups for the production example, and restores the whole cluster from S3, to just before a truncation.
 * This deletes the lane's shared cluster.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Backup } from '@tonearm/operator/internal/api';
import { employees as space } from '../../examples/employees/roles/employee-space.ts';
import { type S3Server, startS3 } from '../support/servers/s3.ts';
import { eventually } from '../support/wait-until.ts';
import { hostAddress } from './box/layout.ts';
import { withKubernetes } from './cluster.ts';
import { awaitArchive, backupTo, rowsOf, s3Secret } from './fixtures/backups.ts';
import { Writer, writeSome } from './fixtures/employee-writer.ts';
import { Employees, productionManifest } from './fixtures/employees.ts';

const kubernetes = withKubernetes();
const apiVersion = 'tonearm.dev/v1alpha1';

describe('a cluster with backups in S3', {
  skip: kubernetes.nodes === undefined && 'needs our own nodes',
}, () => {
  let s3: S3Server;
  let rows: readonly unknown[];
  let time: string;
  let original: Employees;

  before(async () => {
    [s3, original] = await Promise.all([
      startS3(hostAddress),
      Employees.open(kubernetes, { manifest: productionManifest }),
    ]);
    await archiveToS3(original);
  });
  after(async () => s3[Symbol.asyncDispose]());

  async function archiveToS3(employees: Employees, spec: object = {}): Promise<void> {
    await kubernetes.apply([s3Secret], employees.namespace);
    await employees.apply({ backup: backupTo(s3), ...spec });
    await employees.settled();
    await employees.condition('WalArchived', 'True');
  }

  it('is backed up on a schedule, truncated, and deleted with its namespace', async () => {
    const { namespace } = original;
    const writer = new Writer(original, 'backup');
    await writer.goesOn(kubernetes, 50);
    const spec = { clusterName: 'employees', schedule: '@yearly' };
    await kubernetes.apply(
      [{ apiVersion, kind: 'ScheduledBackup', metadata: { name: 'yearly' }, spec }],
      namespace,
    );
    await eventually(
      'the backup',
      async () => {
        const [backup] = await kubernetes.list<Backup>('tbk', namespace);
        assert.equal(backup?.status?.phase, 'Completed', JSON.stringify(backup?.status));
      },
      120_000,
    );
    await writer.goesOn(kubernetes, 50);
    await writer.stop();
    rows = await rowsOf(original);
    assert.ok(rows.length >= 100);
    time = await awaitArchive(kubernetes, s3);
    const client = await original.client();
    await client.space(space).truncate();
    await client.close();
    assert.deepEqual(await rowsOf(original), []);
    await awaitArchive(kubernetes, s3);
    await original.close();
    await kubernetes.discardNamespace(namespace);
    await kubernetes.kubectl(['wait', '--for=delete', `namespace/${namespace}`, '--timeout=280s']);
  });

  it('has the same rows when it is restored to just before the truncate', async () => {
    const [namespace] = await kubernetes.makeNamespace('restored');
    const employees = new Employees(kubernetes, namespace);
    await archiveToS3(employees, {
      bootstrap: { mode: 'Restore', restore: { source: backupTo(s3).destination, time } },
    });
    assert.deepEqual(await rowsOf(employees), rows);
    await writeSome(kubernetes, employees);
    await employees.close();
  });
});
