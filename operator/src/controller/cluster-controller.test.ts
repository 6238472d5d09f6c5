import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '@tonearm/runtime/internal/foundation';
import { SimulatedClock } from '@tonearm/runtime/testing';
import type { KubeObject } from '../api/kube-object.ts';
import type { ClusterStatus } from '../api/v1alpha1/cluster.ts';
import { type ClusterSnapshot, statusOf } from '../core/snapshot.ts';
import { AdminApiError } from '../ports/admin-api.ts';
import { KubeError } from '../ports/kube.ts';
import { buildReplicaSetObject, OPERATOR_FACTS } from '../testing/cluster-objects.ts';
import { GivenAdminApi, type GivenInstance } from '../testing/given-admin-api.ts';
import { GivenCache, MemoryKube } from '../testing/memory-kube.ts';
import { NO_ETCD } from '../testing/no-etcd.ts';
import { settledWorld } from '../testing/snapshots.ts';
import { PlanApplier } from './apply-plan.ts';
import { ChangeDriver } from './change-driver.ts';
import { ClusterController } from './cluster-controller.ts';
import { ClusterObserver } from './observe-cluster.ts';
import { RefusedActions } from './refused-actions.ts';
import { encodeBase64 } from './secret-data.ts';

const KEY = 'data/employees';

/**
 * Returns a snapshot in which the second storage replica set has just been expelled from the config, while its status
 * still says that buckets are moving.
 */
function expelled(): ClusterSnapshot {
  const world = settledWorld();
  world.editSpec((spec) => ({
    ...spec,
    replicaSets: spec.replicaSets.map((one) =>
      one.name === 'storage' ? { ...one, count: 1 } : one,
    ),
  }));
  while (world.joined().includes('employees-storage-2-0')) world.reconcile();
  return world.snapshot();
}

function adminOf({ instances, config, roles }: ClusterSnapshot): GivenAdminApi {
  const given = instances.map((instance): [string, GivenInstance] => {
    const status = statusOf(instance) ?? assert.fail(instance.podName);
    const address = `${instance.podName}.employees.data.svc:8081`;
    return [address, { status, config: config ?? assert.fail(), roles: roles ?? [] }];
  });
  return new GivenAdminApi(Object.fromEntries(given));
}

interface Opened {
  readonly controller: ClusterController;
  readonly kube: MemoryKube;
  readonly events: readonly string[];
  readonly clock: SimulatedClock;
}

function open(
  snapshot: ClusterSnapshot,
  admin: GivenAdminApi,
  clusters = [snapshot.cluster],
): Opened {
  const data = {
    cookie: encodeBase64('cookie'),
    'operator-keys': encodeBase64(OPERATOR_FACTS.publicKey),
  };
  const metadata = { name: 'employees-cookie', namespace: 'data' };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata, data } as KubeObject;
  const kube = new MemoryKube().put(secret);
  const caches = {
    clusters: new GivenCache(clusters),
    replicaSets: new GivenCache(snapshot.replicaSets),
    statefulSets: new GivenCache(snapshot.statefulSets),
    pods: new GivenCache(snapshot.pods),
    services: new GivenCache(snapshot.services),
    disruptionBudgets: new GivenCache(snapshot.disruptionBudgets),
    claims: new GivenCache(snapshot.claims),
  };
  const events: string[] = [];
  const recorder = {
    record: ({ regarding, reason }: { regarding: { name: string }; reason: string }) =>
      void events.push(`${regarding.name} ${reason}`),
  };
  const common = { etcd: NO_ETCD, kube, caches, admin, recorder, logger: silentLogger };
  const clock = new SimulatedClock();
  const driver = new ChangeDriver({ ...common, clock });
  const refused = new RefusedActions(clock, silentLogger);
  const controller = new ClusterController({
    ...common,
    clock,
    driver,
    refused,
    observer: new ClusterObserver({ ...common, clock, operator: OPERATOR_FACTS }),
    applier: new PlanApplier({ ...common, driver, refused, makeCookie: () => 'new' }),
  });
  return { controller, kube, events, clock };
}

describe('ClusterController', () => {
  it('records events even when an instance rejects the next action', async () => {
    const snapshot = expelled();
    const admin = adminOf(snapshot);
    admin.expelled = async () => {
      throw new AdminApiError('UNREACHABLE', 'it is stopping');
    };
    const { controller, kube, events } = open(snapshot, admin);
    const { kind } = await controller.reconcile(KEY, new AbortController().signal);
    assert.equal(kind, 'requeue');
    assert.ok(
      kube.writes.some(
        ({ verb, name }) => verb === 'apply-status' && name === 'employees-storage-2',
      ),
    );
    assert.deepEqual(events, ['employees-storage-2 Drained']);
  });

  it('reports an outage while an action waits, and changes nothing but the health', async () => {
    const snapshot = expelled();
    const admin = adminOf(snapshot);
    const response = Promise.withResolvers<undefined>();
    let calls = 0;
    admin.expelled = () => {
      calls++;
      return response.promise;
    };
    const { controller, kube, events, clock } = open(snapshot, admin);
    const reconciled = controller.reconcile(KEY, new AbortController().signal);
    await clock.advance(1000);

    // A poll that fails does not end the polling.
    admin.fault = new Error('The socket broke.');
    await clock.advance(5000);
    admin.fault = undefined;
    const respond = admin.status.bind(admin);
    admin.status = async (target) => {
      if (target.address.includes('-storage-1-')) throw new AdminApiError('UNREACHABLE', 'silent');
      return respond(target);
    };
    kube.writes.length = 0;
    await clock.advance(10_000);

    assert.deepEqual([...new Set(kube.writes.map(({ verb }) => verb))], ['apply-status']);
    assert.equal(calls, 1);
    const written = (name: string): ClusterStatus => {
      const { sent } = kube.writes.findLast((one) => one.name === name) ?? assert.fail(name);
      return (sent as { intent: { status: ClusterStatus } }).intent.status;
    };
    const says = (name: string, wanted: string): string => {
      const found = written(name).conditions?.find(({ type }) => type === wanted);
      return `${found?.status} ${found?.reason}`;
    };
    assert.equal(says('employees', 'Ready'), 'False NoLeader');
    assert.equal(says('employees', 'Degraded'), 'True InstanceSilent');
    assert.equal(says('employees-storage-1', 'LeaderElected'), 'False NoLeader');
    assert.ok(events.includes('employees InstanceSilent'), events.join());
    const progressOf = ({ configVersion, conditions }: ClusterStatus = {}): unknown => [
      configVersion,
      conditions?.filter(({ type }) => ['UpToDate', 'Progressing', 'Reconciling'].includes(type)),
    ];
    assert.deepEqual(progressOf(written('employees')), progressOf(snapshot.cluster.status));

    response.resolve(undefined);
    assert.equal((await reconciled).kind, 'requeue');
    assert.equal(await clock.next(), false);
  });

  it('stops creating objects in a namespace that is being deleted, until the Cluster is a new one', async () => {
    const snapshot = { ...settledWorld().snapshot(), services: [] };
    const clusters = [snapshot.cluster];
    const { controller, kube } = open(snapshot, adminOf(snapshot), clusters);
    const message =
      'services "employees" is forbidden: unable to create new content in namespace data because it is being terminated';
    kube.faults.set(
      'Service/employees',
      new KubeError({ status: 403, reason: 'Forbidden', message }),
    );
    const reconcile = async (): Promise<string> =>
      (await controller.reconcile(KEY, new AbortController().signal)).kind;
    assert.equal(await reconcile(), 'done');
    assert.equal(kube.writes.at(-1)?.name, 'employees');
    kube.writes.length = 0;
    assert.equal(await reconcile(), 'done');
    assert.equal(kube.writes.length, 0);

    kube.faults.clear();
    clusters[0] = { ...snapshot.cluster, metadata: { ...snapshot.cluster.metadata, uid: 'new' } };
    assert.equal(await reconcile(), 'requeue');
    assert.notEqual(kube.writes.length, 0);
  });

  it('reports on a ReplicaSet whose Cluster does not exist', async () => {
    const archive = buildReplicaSetObject('archive', { clusterName: 'employes' });
    const snapshot = { ...expelled(), replicaSets: [archive] };
    const { controller, kube } = open(snapshot, adminOf(snapshot), []);
    const { kind } = await controller.reconcile('data/employes', new AbortController().signal);
    assert.equal(kind, 'done');
    assert.deepEqual(
      kube.writes.map(({ verb, name }) => `${verb} ${name}`),
      ['apply-status archive'],
    );
  });
});
