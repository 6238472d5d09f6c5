import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type JsonObject, listAt, withValueAt } from '../embedded/api/json.ts';
import { mergeCluster } from './merge-cluster.ts';

const TEMPLATES = ['spec', 'replicaSets'];
const cluster = (...replicaSets: readonly object[]): JsonObject => ({ spec: { replicaSets } });
const storage = (count: number): object => ({ name: 'storage', count });
const deploy = (live: unknown, ...templates: readonly object[]): JsonObject =>
  mergeCluster(cluster(...templates), live, 'image').object;
const scale = (live: JsonObject, ...templates: readonly object[]): JsonObject =>
  withValueAt(live, TEMPLATES, templates);
const templatesOf = (object: JsonObject): unknown =>
  JSON.parse(JSON.stringify(listAt(object, ...TEMPLATES)));

describe('the Cluster that a deployment applies', () => {
  const first = deploy(undefined, storage(2));

  it('keeps a scaled count through any number of deployments', () => {
    for (const count of [1, 5]) {
      const second = deploy(scale(first, storage(count)), storage(2));
      assert.deepEqual(templatesOf(deploy(second, storage(2))), [storage(count)]);
    }
  });

  it('takes an edited count, unless that undoes a scale-out', () => {
    const scaled = scale(first, storage(5));
    assert.deepEqual(templatesOf(deploy(first, storage(1))), [storage(1)]);
    assert.deepEqual(templatesOf(deploy(scaled, storage(6))), [storage(6)]);
    assert.throws(() => deploy(scaled, storage(3)), /storage was scaled to count 5/);
    assert.deepEqual(templatesOf(deploy(scale(scaled, storage(3)), storage(3))), [storage(3)]);
  });

  it('keeps autoscaling that was enabled on Kubernetes, without which the added sets would be drained', () => {
    const scaled = { ...storage(2), autoscaling: { maxCount: 8, memoryThresholdPercent: 70 } };
    assert.deepEqual(templatesOf(deploy(scale(first, scaled), storage(2))), [scaled]);
    const declared = { ...storage(2), autoscaling: { maxCount: 8 } };
    const live = scale(deploy(undefined, declared), scaled);
    assert.deepEqual(templatesOf(deploy(live, storage(2))), [storage(2)]);
  });

  it('never has both replicas and initialReplicas', () => {
    const [initial, enforced] = [
      { name: 'a', initialReplicas: 1 },
      { name: 'a', replicas: 3 },
    ];
    const live = scale(deploy(undefined, initial), enforced);
    assert.deepEqual(templatesOf(deploy(live, initial)), [enforced]);
  });

  it("does not take the API's defaults for scaling", () => {
    const live = scale(deploy(undefined, { name: 'a' }), { name: 'a', count: 1, weight: 1 });
    assert.deepEqual(mergeCluster(cluster({ name: 'a' }), live, 'image').kept, []);
  });

  it('keeps a template that was added on Kubernetes, and drops one that left the manifest', () => {
    const [added, removed] = [{ name: 'added' }, { name: 'removed' }];
    const live = scale(deploy(undefined, storage(2), removed), storage(2), removed, added);
    assert.deepEqual(templatesOf(deploy(deploy(live, storage(2)), storage(2))), [
      storage(2),
      added,
    ]);
  });

  it('keeps the scaling of a Cluster that was created in another way', () => {
    const applied = ['metadata', 'annotations', 'kubectl.kubernetes.io/last-applied-configuration'];
    const byHand = (count: number): JsonObject =>
      withValueAt(cluster(storage(count)), applied, JSON.stringify(cluster(storage(2))));
    assert.deepEqual(templatesOf(deploy(cluster(storage(4)), storage(2))), [storage(4)]);
    assert.deepEqual(templatesOf(deploy(byHand(4), storage(2))), [storage(4)]);
    assert.deepEqual(templatesOf(deploy(byHand(2), storage(3))), [storage(3)]);
  });

  it('is not one that Helm manages', () => {
    const live = withValueAt(first, ['metadata', 'annotations', 'meta.helm.sh/release-name'], 'r');
    assert.throws(() => deploy(live, storage(2)), /Helm release r/);
  });
});

describe('a restore in the manifest', () => {
  const bootstrap = { mode: 'Restore', restore: { time: '2026-01-01T00:00:00Z' } };
  const onto = (running: unknown, status = 'True') =>
    mergeCluster(
      { spec: { bootstrap } },
      { spec: { bootstrap: running }, status: { conditions: [{ type: 'Bootstrapped', status }] } },
      'shop:2',
    ).object;

  it('is rejected if the cluster was bootstrapped in another way', () => {
    for (const running of [undefined, { mode: 'New' }, { mode: 'Restore', restore: {} }])
      assert.throws(() => onto(running), /spec\.bootstrap asks for a restore/);
  });

  it('is rejected if it drops a field that chose the restored point', () => {
    const running = { ...bootstrap, restore: { ...bootstrap.restore, backup: 'earlier' } };
    assert.throws(() => onto(running), /spec\.bootstrap asks for a restore/);
  });

  it('is applied to the cluster that it created, and to one that is not bootstrapped', () => {
    const defaulted = { ...bootstrap, restore: { ...bootstrap.restore, more: true } };
    for (const applied of [onto(defaulted), onto(undefined, 'False')])
      assert.partialDeepStrictEqual(applied, { spec: { bootstrap } });
  });
});
