/** Tests that Helm's `--wait` reports what has really happened to a cluster. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { withKubernetes } from './cluster.ts';
import { Employees, employee } from './fixtures/employees.ts';
import { installOperator, repository } from './fixtures/operator.ts';
import { withTraffic } from './fixtures/traffic.ts';
import { isReady } from './objects.ts';

const kubernetes = withKubernetes();
const chart = path.join(repository, 'charts', 'tonearm-cluster');

describe('a release of the cluster chart', () => {
  let employees: Employees;
  let remove = async (): Promise<void> => undefined;
  before(async () => {
    await installOperator(kubernetes);
    const [namespace, removeNamespace] = await kubernetes.makeNamespace('helm-wait');
    employees = new Employees(kubernetes, namespace);
    remove = removeNamespace;
  });
  after(async () => {
    await employees.close();
    await remove();
  });

  const deploy = (verb: string, image: string, ...flags: readonly string[]): Promise<string> =>
    kubernetes.helm([
      ...[verb, 'employees', chart, '-n', employees.namespace, '--wait', '--timeout', '200s'],
      ...['--set', `spec.image=${image}`, '--set', 'spec.bucketCount=3000', ...flags],
    ]);

  const assertAllRun = async (image: string): Promise<void> => {
    const pods = await employees.instancePods();
    assert.deepEqual(
      pods.map((pod) => [pod.spec?.containers?.[0]?.image, isReady(pod)]),
      Array(6).fill([image, true]),
    );
  };

  it('serves when helm install --wait returns', async () => {
    await deploy('install', kubernetes.images.employees);
    await assertAllRun(kubernetes.images.employees);
    assert.equal((await employees.post(employee('first'))).status, 201);
  });

  it('fails an upgrade to a missing image and rolls back, with no failed write', async () => {
    // The test cluster has no registry, so the kubelet is not to look for one.
    const flags = ['--set', 'spec.imagePullPolicy=Never', '--rollback-on-failure'];
    await withTraffic({ kubernetes, employees }, 'upgrade to a missing image', async () => {
      await assert.rejects(
        deploy('upgrade', 'localhost/tonearm/employees:missing', ...flags),
        /has been rolled back[^]*Failed/,
      );
      assert.equal((await employees.cluster())?.spec.image, kubernetes.images.employees);
      await assertAllRun(kubernetes.images.employees);
    });
  });
});
