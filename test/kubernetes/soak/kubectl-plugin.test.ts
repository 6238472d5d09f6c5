/** Tests `kubectl tonearm` with real port forwarding, `exec` and evictions. */
import { after, before, describe } from 'node:test';
import { itOperatesTheCluster } from '../../support/clients/kubectl-plugin.ts';
import { withKubernetes } from '../cluster.ts';
import { Employees } from '../fixtures/employees.ts';

const kubernetes = withKubernetes();

describe('kubectl tonearm', () => {
  let employees: Employees;
  before(async () => {
    employees = await Employees.open(kubernetes);
  });
  after(async () => {
    await employees.settled();
    await employees.close();
  });

  const world = () => ({ kubeconfig: kubernetes.kubeconfig, namespace: employees.namespace });
  itOperatesTheCluster(world, ['employees-storage-2-1', 'employees-storage-1']);
});
