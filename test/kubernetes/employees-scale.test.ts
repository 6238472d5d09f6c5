/** Tests that replica sets can be resized, added and removed under write load without losing a row. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { onlyInSoak } from '../support/soak.ts';
import { despite, eventually, UNANSWERED } from '../support/wait-until.ts';
import { withKubernetes } from './cluster.ts';
import { Writer } from './fixtures/employee-writer.ts';
import { Employees } from './fixtures/employees.ts';
import { POD_DOWN } from './fixtures/expected-errors.ts';
import { printedSteps, runSteps } from './fixtures/guide.ts';

const kubernetes = withKubernetes();
const set = 'employees-storage-1';
const third = `${set}-2`;

describe('the size of a cluster on Kubernetes', () => {
  let employees: Employees;
  let writer: Writer;
  before(async () => {
    employees = await Employees.open(kubernetes);
    writer = new Writer(employees, 'scale');
  });
  after(async () => {
    await writer.stop();
    await employees.apply();
    await employees.scale(set, 2);
    await employees.settled();
    await employees.close();
  });

  const membersOf = async (replicaSet: string): Promise<readonly string[]> => {
    const found = (await employees.replicaSets()).find((each) => each.metadata.name === replicaSet);
    return (found?.status?.members ?? []).map(({ name }) => name).toSorted();
  };
  const positionOf = async (pod: string): Promise<number> =>
    (await employees.status(pod)).replicaSet?.acknowledged.sequence ?? 0;
  const goneFromKubernetes = async (pod: string): Promise<void> =>
    kubernetes.waitUntil(`${pod} to be gone`, async () => !(await employees.pods()).includes(pod));

  it('grows by an instance that joins and gets all rows', async () => {
    const [before] = await employees.configVersions();
    await writer.goesOn(kubernetes);
    await employees.scale(set, 3);
    await employees.settled();
    assert.deepEqual(await membersOf(set), [`${set}-0`, `${set}-1`, third]);
    assert.deepEqual(await employees.configVersions(), [before! + 1]);
    const leader = await employees.leaderOf(set);
    const goal = await positionOf(leader);
    await kubernetes.waitUntil(
      `${third} to catch up`,
      despite([UNANSWERED], async () => {
        const { replicaSet } = await employees.status(third);
        const told = (await employees.status(leader)).replicaSet?.inSync ?? [];
        const { uuid } = await employees.status(third);
        return (replicaSet?.acknowledged.sequence ?? 0) >= goal && told.includes(uuid);
      }),
    );
  });

  it('shrinks by expelling the last instance, whose pod is deleted and whose PVC is kept', async () => {
    const [before] = await employees.configVersions();
    await employees.scale(set, 2);
    await employees.settled();
    await goneFromKubernetes(third);
    assert.deepEqual(await membersOf(set), [`${set}-0`, `${set}-1`]);
    assert.deepEqual(await employees.configVersions(), [before! + 1]);
    const claims = await employees.kubectl('get', 'pvc', '-o', 'name');
    assert.ok(claims.split('\n').includes(`persistentvolumeclaim/data-${third}`), claims);
    await writer.goesOn(kubernetes);
  });

  it('grows again by a new instance on the retained PVC', onlyInSoak, async () => {
    await employees.scale(set, 3);
    await employees.settled();
    assert.deepEqual(await membersOf(set), [`${set}-0`, `${set}-1`, third]);
    await writer.goesOn(kubernetes);
  });

  it(
    'shrinks when the instance to remove is the leader, after a switchover',
    onlyInSoak,
    async () => {
      const { uuid } = await employees.status(third);
      await kubernetes.waitUntil(
        `${third} to be in sync`,
        despite([...POD_DOWN, /has no leader/], async () => {
          const leader = await employees.status(await employees.leaderOf(set));
          return leader.replicaSet?.inSync.includes(uuid) === true;
        }),
      );
      await employees.promote(third);
      await kubernetes.waitUntil(
        `${third} to lead`,
        despite(
          [UNANSWERED],
          async () => (await employees.status(third)).replicaSet?.writable === true,
        ),
      );
      await writer.goesOn(kubernetes);
      await employees.scale(set, 2);
      await employees.settled();
      await goneFromKubernetes(third);
      await writer.goesOn(kubernetes);
    },
  );

  /**
   * Waits until the cluster is reconciled, and asserts the bucket count of each storage replica set. `expected` is
   * keyed by the number at the end of the replica set's name.
   */
  const assertShares = async (expected: Readonly<Record<string, number>>): Promise<void> => {
    await employees.settled();
    // The check is retried, because a ReplicaSet's status is written separately and may lag behind the Cluster's.
    const check = async (): Promise<void> => {
      const sets = await employees.replicaSets();
      const shares = sets
        .filter(({ metadata }) => metadata.name.includes('-storage-'))
        .map(({ metadata, status }) => [metadata.name.slice(-1), status?.bucketCount]);
      assert.deepEqual(Object.fromEntries(shares), expected);
      assert.equal(
        sets.reduce((sum, { status }) => sum + (status?.bucketCount ?? 0), 0),
        3000,
      );
    };
    await eventually('the ReplicaSets report their buckets', check, 120_000);
  };
  const setStorages = async (fields: { readonly count: number }): Promise<void> => {
    const templates = (await employees.cluster())!.spec.replicaSets;
    const replicaSets = templates.map((each) =>
      each.name === 'storage' ? { ...each, ...fields } : each,
    );
    await employees.patch({ replicaSets });
  };

  it('moves all buckets to one replica set', onlyInSoak, async () => {
    await setStorages({ count: 1 });
    await kubernetes.waitUntil('the other to report how many are left', async () =>
      (await employees.replicaSets()).some(({ status }) => (status?.draining?.left ?? 0) > 0),
    );
    await assertShares({ 1: 3000 });
    await goneFromKubernetes('employees-storage-2-0');
  });

  it("grows by the Kubernetes guide's steps, and the new replica set gets its share", async () => {
    const steps = printedSteps();
    const forward = steps.findIndex((line) => line.startsWith('kubectl port-forward '));
    const [found] = await Promise.all([
      runSteps(kubernetes, employees.namespace, steps.slice(forward)),
      kubernetes.waitUntil(
        'the Cluster to tell how many are left',
        async () => ((await employees.cluster())?.status?.rebalancing?.left ?? 0) > 0,
      ),
    ]);
    assert.partialDeepStrictEqual(found, [{ employee_id: 'jane' }]);
    await assertShares({ 1: 1000, 2: 1000, 3: 1000 });
    assert.equal((await employees.cluster())?.status?.rebalancing, undefined);
    await writer.goesOn(kubernetes);
  });

  it('removes a replica set once its buckets have moved, and keeps its volumes', async () => {
    await setStorages({ count: 2 });
    await assertShares({ 1: 1500, 2: 1500 });
    await goneFromKubernetes('employees-storage-3-0');
    const claims = await employees.kubectl('get', 'pvc', '-o', 'name');
    assert.match(claims, /data-employees-storage-3-0$/m);
    await writer.goesOn(kubernetes);
  });

  it('distributes the buckets by weight, also after a weight changes', onlyInSoak, async () => {
    const { replicaSets } = (await employees.cluster())!.spec;
    const storage = replicaSets.find(({ name }) => name === 'storage');
    const large = { ...storage, name: 'large', count: 1, initialReplicas: 1, weight: 1 };
    await employees.patch({ replicaSets: [...replicaSets, large] });
    await assertShares({ 1: 1000, 2: 1000 });
    await employees.patch({ replicaSets: [...replicaSets, { ...large, weight: 2 }] });
    await assertShares({ 1: 750, 2: 750 });
    await employees.patch({ replicaSets });
    await assertShares({ 1: 1500, 2: 1500 });
  });

  it('cancels the removal of a replica set that is being drained', onlyInSoak, async () => {
    const uidOfSecond = async (): Promise<string> =>
      employees.kubectl('get', 'trs/employees-storage-2', '-o', 'jsonpath={.metadata.uid}');
    const before = await uidOfSecond();
    await setStorages({ count: 1 });
    await setStorages({ count: 2 });
    await assertShares({ 1: 1500, 2: 1500 });
    assert.equal(await uidOfSecond(), before);
  });

  it('refuses to remove the last storages, and reports why', async () => {
    const before = await employees.configVersions();
    await setStorages({ count: 0 });
    await kubernetes.waitUntil('the refusal', async () => {
      const conditions = (await employees.cluster())?.status?.conditions ?? [];
      return conditions.some(
        ({ type, status, reason }) =>
          type === 'SpecValid' && status === 'False' && reason === 'LastStorage',
      );
    });
    assert.deepEqual(await employees.configVersions(), before);
    await writer.goesOn(kubernetes);
    await employees.apply();
    await employees.settled();
  });

  it('has changed throughout without a failed or lost write', async () => {
    await writer.stop();
    assert.deepEqual(await writer.lost(kubernetes), []);
    assert.deepEqual(writer.failed, []);
  });
});
