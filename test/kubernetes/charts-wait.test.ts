/** Tests that Helm's `--wait` reports what has really happened to a cluster. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { withKubernetes } from './cluster.ts';
import { Employees, employee } from './fixtures/employees.ts';
import { installOperator, repository } from './fixtures/operator.ts';
import { withTraffic } from './fixtures/traffic.ts';
import { isReady } from './objects.ts';

const kubernetes = withKubernetes();
const chart = path.join(repository, 'charts', 'tonearm-cluster');
const SECRET = 'reports-password';
const users = [{ name: 'reports', passwordSecret: { name: SECRET } }];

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
      ...['--set', `spec.image=${image}`, '--set', 'spec.bucketCount=3000'],
      ...['--set', 'spec.failover.fencing.ttlSeconds=8'],
      ...['--set-json', `spec.users=${JSON.stringify(users)}`, ...flags],
    ]);

  const assertAllRun = async (image: string): Promise<void> => {
    const pods = await employees.instancePods();
    assert.deepEqual(
      pods.map((pod) => [pod.spec?.containers?.[0]?.image, isReady(pod)]),
      Array(6).fill([image, true]),
    );
  };

  /** Creates the Secret some seconds after the operator has missed it, as the controller of an ExternalSecret may. */
  const deliverSecretLate = async (): Promise<void> => {
    await kubernetes.waitUntil('a condition to name the Secret', async () => {
      const conditions = (await employees.cluster())?.status?.conditions ?? [];
      return conditions.some(({ message }) => message.includes(SECRET));
    });
    await sleep(3000);
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: SECRET } };
    const stringData = { password: 'a long and random password' };
    await kubernetes.apply([{ ...secret, stringData }], employees.namespace);
  };

  it('is installed although a Secret arrives some seconds after the Cluster', async () => {
    const installed = deploy('install', kubernetes.images.employees).then(async () => {
      const secret = { kind: 'secret', name: SECRET, namespace: employees.namespace };
      assert.ok(await kubernetes.get(secret), 'Helm did not wait for the Secret.');
    });
    await Promise.all([installed, deliverSecretLate()]);
  });

  it('serves when helm install --wait returns', async () => {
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
