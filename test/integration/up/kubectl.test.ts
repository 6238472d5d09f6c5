/** Tests the machine's own kubectl, the plugin and `tonearm enter` on the example under the embedded Kubernetes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { itOperatesTheCluster } from '../../support/clients/kubectl-plugin.ts';
import { exampleWithOneStorage, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { needsKubectl } from '../../support/clusters/tonearm-up.ts';
import { itObeysKubectl } from './steps/kubectl.ts';

describe('the example with kubectl', needsKubectl, () => {
  const up = new OperatedCluster();
  let kubeconfig = '';
  before(async () => {
    await up.launch(exampleWithOneStorage());
    await up.kubectl('wait', '--for=condition=UpToDate', '--timeout=120s', 'tcl/employees');
    await up.kubectl('wait', '--for=condition=Degraded=False', '--timeout=120s', 'tcl/employees');
    kubeconfig = (await up.tonearm('kubeconfig')).trim();
  });
  after(() => up.remove());

  describe('kubectl tonearm under tonearm up', () => {
    it('has pods that tonearm enter reaches too', async () => {
      assert.equal(
        await up.tonearm('enter', 'employees-router-1-0', '-e', 'instance.name'),
        "'employees-router-1-0'\n",
      );
    });

    itOperatesTheCluster(() => ({ kubeconfig, namespace: 'default' }), ['employees-storage-1-0']);
  });

  describe('employees on a laptop', () => itObeysKubectl(up));
});
