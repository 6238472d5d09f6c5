/** Tests `kubectl tonearm` and `tonearm enter` against the embedded Kubernetes. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { itOperatesTheCluster } from '../../support/kubectl-plugin.ts';
import { needsKubectl, TonearmUp } from '../../support/tonearm-up.ts';

const example = path.resolve(import.meta.dirname, '../../../examples/employees');

describe('kubectl tonearm under tonearm up', needsKubectl, () => {
  const up = new TonearmUp();
  let kubeconfig = '';
  before(async () => {
    const manifest = readFileSync(path.join(example, 'cluster.yaml'), 'utf8').replace(
      'count: 2',
      'count: 1',
    );
    writeFileSync(path.join(up.folder, 'cluster.yaml'), manifest);
    up.start('-f', 'cluster.yaml', '--app', example);
    await up.address('employees-router');
    await up.kubectl('wait', '--for=condition=UpToDate', '--timeout=120s', 'tcl/employees');
    await up.kubectl('wait', '--for=condition=Degraded=False', '--timeout=120s', 'tcl/employees');
    kubeconfig = (await up.tonearm('kubeconfig')).trim();
  });
  after(async () => {
    await up.stop();
    up.remove();
  });

  it('has pods that tonearm enter reaches too', async () => {
    assert.equal(
      await up.tonearm('enter', 'employees-router-1-0', '-e', 'instance.name'),
      "'employees-router-1-0'\n",
    );
  });

  itOperatesTheCluster(() => ({ kubeconfig, namespace: 'default' }), ['employees-storage-1-0']);
});
