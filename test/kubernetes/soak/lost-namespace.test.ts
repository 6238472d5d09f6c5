/** Deletes a cluster's namespace, and applies the same manifest again, as a GitOps tool does. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type S3Server, startS3 } from '../../support/servers/s3.ts';
import { hostAddress } from '../box/layout.ts';
import { withKubernetes } from '../cluster.ts';
import { awaitArchive, backupTo, rowsOf, s3Secret } from '../fixtures/backups.ts';
import { Writer, writeSome } from '../fixtures/employee-writer.ts';
import { Employees } from '../fixtures/employees.ts';
import { installOperator } from '../fixtures/operator.ts';

const kubernetes = withKubernetes();
const namespace = 'lost-namespace';

describe('a Cluster in mode RestoreOrNew', {
  skip: kubernetes.nodes === undefined && 'needs our own nodes',
}, () => {
  let s3: S3Server;
  before(async () => {
    [s3] = await Promise.all([startS3(hostAddress), installOperator(kubernetes)]);
  });
  after(async () => {
    await kubernetes.discardNamespace(namespace);
    await s3[Symbol.asyncDispose]();
  });

  /** The Secret comes last, because a deployment tool applies objects in no particular order. */
  async function apply(): Promise<Employees> {
    await kubernetes.apply([
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    ]);
    const employees = new Employees(kubernetes, namespace);
    await employees.apply({ backup: backupTo(s3), bootstrap: { mode: 'RestoreOrNew' } });
    await kubernetes.apply([s3Secret], namespace);
    await employees.settled();
    await employees.condition('WalArchived', 'True');
    return employees;
  }

  it('has every archived row after its namespace was deleted and the same manifest was applied', async () => {
    const original = await apply();
    const writer = new Writer(original, 'before');
    await writer.goesOn(kubernetes, 200);
    await writer.stop();
    const rows = await rowsOf(original);
    assert.ok(rows.length >= 200);
    await awaitArchive(kubernetes, s3);
    await original.close();
    await kubernetes.discardNamespace(namespace);
    await kubernetes.kubectl(['wait', '--for=delete', `namespace/${namespace}`, '--timeout=280s']);

    const restored = await apply();
    assert.deepEqual(await rowsOf(restored), rows);
    await restored.condition('JobsPaused', 'True');
    await writeSome(kubernetes, restored);
    await restored.close();
  });
});
