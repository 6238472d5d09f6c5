import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '@tonearm/runtime/internal/foundation';
import { SimulatedClock } from '@tonearm/runtime/testing';
import type { StatefulSet } from '../api/kube-object.ts';
import { FINALIZER, LABELS } from '../api/names.ts';
import { type ClusterPlan, planCluster } from '../core/plan-cluster.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import type { Action } from '../core/verdict.ts';
import { AdminApiError } from '../ports/admin-api.ts';
import type { RecordedEvent } from '../ports/events.ts';
import { KubeError } from '../ports/kube.ts';
import { buildCluster, buildReplicaSetObject, CLUSTER_UID } from '../testing/cluster-objects.ts';
import { GivenAdminApi } from '../testing/given-admin-api.ts';
import { GivenCache, MemoryKube } from '../testing/memory-kube.ts';
import { ModelWorld } from '../testing/model-world.ts';
import { NO_ETCD } from '../testing/no-etcd.ts';
import { settledWorld } from '../testing/snapshots.ts';
import { PlanApplier } from './apply-plan.ts';
import { ChangeDriver } from './change-driver.ts';
import { RefusedActions } from './refused-actions.ts';

const SET = 'employees-storage-1';
const NEVER = new AbortController().signal;
const SPEC = { fieldManager: 'tonearm-operator', force: true };
const STATUS = { fieldManager: 'tonearm-operator-status', force: true };
const settled = settledWorld().snapshot();

class Fixture {
  readonly kube = new MemoryKube();
  readonly admin = new GivenAdminApi();
  readonly events: RecordedEvent[] = [];
  readonly caches = {
    clusters: new GivenCache<never>(),
    replicaSets: new GivenCache<never>(),
    statefulSets: new GivenCache<StatefulSet>(),
    pods: new GivenCache<never>(),
    services: new GivenCache<never>(),
    disruptionBudgets: new GivenCache<never>(),
    claims: new GivenCache<never>(),
  };
  readonly clock = new SimulatedClock();
  readonly refused = new RefusedActions(this.clock, silentLogger);
  readonly applier = new PlanApplier({
    etcd: NO_ETCD,
    kube: this.kube,
    caches: this.caches,
    admin: this.admin,
    driver: new ChangeDriver({
      admin: this.admin,
      clock: new SimulatedClock(),
      logger: silentLogger,
    }),
    recorder: { record: (event) => this.events.push(event) },
    refused: this.refused,
    makeCookie: () => 'cookie of the test',
  });

  async apply(
    plan: Partial<ClusterPlan>,
    snapshot: ClusterSnapshot = settled,
    signal = NEVER,
  ): Promise<boolean> {
    const empty = { status: undefined, replicaSetStatuses: new Map(), actions: [], trace: [] };
    const whole = { ...empty, requeueAfterMs: 1, ...plan };
    await this.applier.writeStatuses(whole, snapshot);
    return this.applier.runActions(whole, snapshot, signal);
  }

  get written(): readonly string[] {
    return this.kube.writes.map(({ verb, kind, name }) => `${verb} ${kind}/${name}`);
  }
}

const scale = (replicas: number): Action => ({ kind: 'scale', replicaSet: SET, replicas });

const applySet = (replicas: number): Action => ({
  kind: 'apply',
  resource: 'statefulSets',
  intent: {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: SET, namespace: 'data', labels: {} },
    spec: { replicas },
  },
});

const refusal = (status: number, message: string): KubeError =>
  new KubeError({ status, reason: 'Test', message });

describe('PlanApplier, in order', () => {
  it('writes the status first, because later reconciles read decisions from it', async () => {
    const fixture = new Fixture();
    const statuses = new Map([
      [SET, { uuid: 'a' }],
      ['gone-meanwhile', {}],
    ]);
    await fixture.apply({
      status: settled.cluster.status,
      replicaSetStatuses: statuses,
      actions: [scale(3)],
    });
    assert.deepEqual(fixture.written, [
      'apply-status Cluster/employees',
      `apply-status ReplicaSet/${SET}`,
      `scale ReplicaSet/${SET}`,
    ]);
    assert.deepEqual(fixture.kube.writes[0]?.sent, {
      intent: {
        apiVersion: 'tonearm.dev/v1alpha1',
        kind: 'Cluster',
        metadata: { name: 'employees', namespace: 'data', uid: CLUSTER_UID },
        status: settled.cluster.status,
      },
      options: STATUS,
    });
    // The response to the status write goes into the cache. Otherwise the next reconcile would repeat the write if the
    // watch event were late.
    assert.equal(fixture.caches.clusters.offered.length, 1);
  });

  it('does nothing after an action that failed', async () => {
    const fixture = new Fixture();
    fixture.admin.fault = new Error('no');
    const promote: Action = { kind: 'promote', address: 'a:1', replicaSetUuid: 's', to: 'u' };
    await assert.rejects(fixture.apply({ actions: [scale(3), promote, scale(4)] }), /no/);
    assert.deepEqual(fixture.written, [`scale ReplicaSet/${SET}`]);
  });

  it('continues after the API server rejects an object, and reports its message', async () => {
    const fixture = new Fixture();
    const words = 'requests must be at most the limits';
    fixture.kube.faults.set(`StatefulSet/${SET}`, refusal(422, words));
    assert.equal(await fixture.apply({ actions: [applySet(1), scale(3)] }), false);
    assert.deepEqual(fixture.written, [`apply StatefulSet/${SET}`, `scale ReplicaSet/${SET}`]);
    const [told, ...others] = fixture.refused.of('data/employees');
    assert.equal(told?.message, `Kubernetes rejected StatefulSet ${SET}: ${words}`);
    assert.deepEqual([told.again, others], [false, []]);
    await fixture.clock.advance(60_000);
    assert.equal(fixture.refused.of('data/employees')[0]?.again, true);
    fixture.kube.faults.clear();
    assert.equal(await fixture.apply({ actions: [applySet(1)] }), true);
    assert.deepEqual(fixture.refused.of('data/employees'), []);
  });

  it('continues after the API server rejects a Secret, and reports that in the next reconcile', async () => {
    const name = 'employees-cookie';
    const blank = new ModelWorld(buildCluster()).snapshot();
    for (const cookie of [undefined, { hasCookie: true, operatorKeys: '' }]) {
      const fixture = new Fixture();
      fixture.kube.faults.set(`Secret/${name}`, refusal(403, 'exceeded quota'));
      const actions = planCluster({ ...blank, cookie }).actions.filter(
        ({ kind }) => kind !== 'apply',
      );
      assert.equal(await fixture.apply({ actions: [...actions, scale(3)] }), false);
      assert.equal(fixture.written.at(-1), `scale ReplicaSet/${SET}`);
      const refusedActions = fixture.refused.of('data/employees');
      const { status } = planCluster({ ...blank, cookie, refusedActions });
      const valid = status?.conditions?.find(({ type }) => type === 'SpecValid');
      assert.deepEqual(
        [valid?.reason, valid?.message],
        ['ApplyRefused', `Kubernetes rejected Secret ${name}: exceeded quota`],
      );
    }
  });

  it('applies an object that a webhook modifies only once, until someone else changes it', async () => {
    const fixture = new Fixture();
    fixture.kube.rewrite = (applied) =>
      JSON.parse(
        JSON.stringify(applied).replaceAll('"employees:1"', '"mirror/employees:1"'),
      ) as typeof applied;
    let statefulSets: readonly StatefulSet[] = [];
    const reconcile = async (): Promise<readonly string[]> => {
      const rewritten = fixture.refused.rewrittenOf('data/employees');
      const snapshot = { ...settled, statefulSets, rewritten };
      const known = fixture.written.length;
      await fixture.apply({ actions: planCluster(snapshot).actions }, snapshot);
      const answers = fixture.caches.statefulSets.offered.splice(0);
      const isNew = ({ metadata }: StatefulSet): boolean =>
        answers.some((answer) => answer.metadata.name === metadata.name);
      statefulSets = [...statefulSets.filter((one) => !isNew(one)), ...answers];
      return fixture.written.slice(known);
    };
    assert.equal((await reconcile()).length, 3);
    assert.deepEqual(await reconcile(), []);
    statefulSets = statefulSets.map((one) =>
      one.metadata.name === SET ? { ...one, metadata: { ...one.metadata, labels: {} } } : one,
    );
    assert.deepEqual(await reconcile(), [`apply StatefulSet/${SET}`]);
    assert.deepEqual(await reconcile(), []);
  });

  it('continues after an instance rejects a promotion', async () => {
    const fixture = new Fixture();
    fixture.admin.fault = new AdminApiError('STATE_FORBIDS', 'it lacks rows');
    const promote: Action = { kind: 'promote', address: 'a:1', replicaSetUuid: 's', to: 'u' };
    assert.equal(await fixture.apply({ actions: [promote, scale(4)] }), false);
    assert.deepEqual(fixture.written, [`scale ReplicaSet/${SET}`]);
    const messages = fixture.refused.of('data/employees').map(({ message }) => message);
    assert.deepEqual(messages, ['Instance a:1 rejected the request: it lacks rows']);
  });

  it('stops when the server is unavailable or has another version of the object', async () => {
    for (const status of [0, 409, 500]) {
      const fixture = new Fixture();
      fixture.kube.faults.set(`StatefulSet/${SET}`, refusal(status, 'later'));
      await assert.rejects(fixture.apply({ actions: [applySet(1), scale(3)] }), /later/);
      assert.deepEqual(fixture.written, [`apply StatefulSet/${SET}`]);
    }
  });

  it('does nothing once it is told to stop, because another operator may already lead', async () => {
    const fixture = new Fixture();
    const stopped = AbortSignal.abort(new Error('the lease was lost'));
    await assert.rejects(
      fixture.apply({ actions: [scale(3)] }, settled, stopped),
      /lease was lost/,
    );
    assert.deepEqual(fixture.written, []);
  });
});

describe('PlanApplier, objects', () => {
  it('applies an intent with its hash annotation, and takes over conflicting fields', async () => {
    const fixture = new Fixture();
    const metadata = { name: SET, namespace: 'data', labels: {} };
    const intent = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec: { replicas: 1 } };
    const kinds = ['replicaSets', 'statefulSets', 'services', 'disruptionBudgets'] as const;
    for (const resource of kinds) {
      await fixture.apply({ actions: [{ kind: 'apply', resource, intent }] });
      assert.equal(fixture.caches[resource].offered.length, 1, resource);
    }
    assert.deepEqual(fixture.written, [
      `apply ReplicaSet/${SET}`,
      `apply StatefulSet/${SET}`,
      `apply Service/${SET}`,
      `apply PodDisruptionBudget/${SET}`,
    ]);
    const { intent: sent, options } = fixture.kube.writes[0]?.sent as Record<string, never>;
    assert.deepEqual(options, SPEC);
    assert.notDeepEqual(sent, intent);
  });

  it('creates the cookie Secret without an owner, so that it outlives the Cluster', async () => {
    const fixture = new Fixture();
    const name = 'employees-cookie';
    await fixture.apply({ actions: [{ kind: 'create-cookie', name, keys: 'keys' }] });
    const secret = fixture.kube.writes[0]?.sent as {
      metadata: Record<string, unknown>;
      data: Record<string, string>;
    };
    assert.deepEqual(fixture.written, [`create Secret/${name}`]);
    assert.deepEqual(Object.keys(secret.metadata).toSorted(), ['labels', 'name', 'namespace']);
    // The Secret must not have the label `app.kubernetes.io/instance`. Argo CD could otherwise treat the Secret as part
    // of an application, and delete it.
    assert.ok(!Object.hasOwn(secret.metadata['labels'] ?? {}, LABELS.instance));
    assert.deepEqual(
      Object.entries(secret.data).map(([key, value]) => [key, atob(value)]),
      [
        ['cookie', 'cookie of the test'],
        ['operator-keys', 'keys'],
      ],
    );
  });

  it('publishes its key without touching the cookie', async () => {
    const fixture = new Fixture();
    await fixture.apply({
      actions: [{ kind: 'publish-operator-key', name: 'employees-cookie', keys: 'keys' }],
    });
    assert.deepEqual(fixture.kube.writes, [
      {
        verb: 'patch',
        kind: 'Secret',
        name: 'employees-cookie',
        sent: {
          patch: { kind: 'merge', body: { data: { 'operator-keys': btoa('keys') } } },
          options: { fieldManager: SPEC.fieldManager },
        },
      },
    ]);
  });

  it('resizes a PVC, and keeps its other fields', async () => {
    const fixture = new Fixture();
    const name = `data-${SET}-0`;
    await fixture.apply({ actions: [{ kind: 'resize-claim', name, size: '2Gi' }] });
    const body = { spec: { resources: { requests: { storage: '2Gi' } } } };
    const options = { fieldManager: SPEC.fieldManager };
    assert.deepEqual(fixture.kube.writes, [
      {
        verb: 'patch',
        kind: 'PersistentVolumeClaim',
        name,
        sent: { patch: { kind: 'merge', body }, options },
      },
    ]);
    assert.equal(fixture.caches.claims.offered.length, 1);
  });

  it('deletes only the object that was observed', async () => {
    const fixture = new Fixture();
    const removal = { kind: 'delete', resource: 'replicaSets', name: SET, uid: 'seen' } as const;
    await fixture.apply({ actions: [removal] });
    assert.deepEqual(fixture.kube.writes, [
      {
        verb: 'delete',
        kind: 'ReplicaSet',
        name: SET,
        sent: { preconditions: { uid: 'seen' }, propagation: 'Background' },
      },
    ]);
  });

  const guards: readonly {
    readonly name: string;
    readonly kind: 'add-finalizer' | 'drop-finalizer';
    readonly metadata?: Readonly<Record<string, unknown>>;
    readonly want: readonly string[] | undefined;
  }[] = [
    {
      name: 'adds the finalizer to the existing ones',
      kind: 'add-finalizer',
      metadata: { finalizers: ['other'] },
      want: ['other', FINALIZER],
    },
    {
      name: 'adds no finalizer to an object that is being deleted',
      kind: 'add-finalizer',
      metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' },
      want: undefined,
    },
    { name: 'adds no finalizer to an object that is gone', kind: 'add-finalizer', want: undefined },
    {
      name: 'removes only its own finalizer',
      kind: 'drop-finalizer',
      metadata: { finalizers: ['other', FINALIZER] },
      want: ['other'],
    },
    {
      name: 'does not remove a finalizer that is not there',
      kind: 'drop-finalizer',
      metadata: { finalizers: ['other'] },
      want: undefined,
    },
    {
      name: 'does not remove a finalizer from an object that is gone',
      kind: 'drop-finalizer',
      want: undefined,
    },
  ];
  for (const { name, kind, metadata, want } of guards) {
    it(`${name}, if the list is still the one that was read`, async () => {
      const fixture = new Fixture();
      if (metadata !== undefined) {
        fixture.kube.put(buildReplicaSetObject(SET, {}, { resourceVersion: '7', ...metadata }));
      }
      await fixture.apply({ actions: [{ kind, name: SET }] });
      const sent = fixture.kube.writes.map((write) => write.sent);
      const body = { metadata: { resourceVersion: '7', finalizers: want } };
      const options = { fieldManager: SPEC.fieldManager };
      assert.deepEqual(
        sent,
        want === undefined ? [] : [{ patch: { kind: 'merge', body }, options }],
      );
    });
  }

  it('records events about objects that it knows', async () => {
    const fixture = new Fixture();
    const event = { kind: 'event', type: 'Warning', reason: 'R', action: 'A', note: 'n' } as const;
    await fixture.apply({
      actions: [
        { ...event, regarding: { kind: 'Cluster', name: 'employees' } },
        { ...event, regarding: { kind: 'ReplicaSet', name: SET } },
        { ...event, regarding: { kind: 'ReplicaSet', name: 'gone' } },
      ],
    });
    assert.deepEqual(
      fixture.events.map(({ regarding, reason }) => [regarding.kind, regarding.name, reason]),
      [
        ['Cluster', 'employees', 'R'],
        ['ReplicaSet', SET, 'R'],
      ],
    );
  });
});

describe('PlanApplier, instances', () => {
  it('addresses its calls only to instances of this cluster', async () => {
    const fixture = new Fixture();
    const actions: readonly Action[] = [
      { kind: 'promote', address: 'a:1', replicaSetUuid: 's', to: 'u' },
      { kind: 'tell-expelled', address: 'b:1', instance: 'b' },
      { kind: 'finish-change', changeId: 'c', addresses: ['d:1'] },
    ];
    await fixture.apply({ actions });
    const reason = 'another instance has committed it';
    assert.deepEqual(fixture.admin.asked, [
      `promote a:1 of ${CLUSTER_UID}: {"replicaSetUuid":"s","to":"u"}`,
      `expelled b:1 of ${CLUSTER_UID}: ${settled.config?.meta.version}`,
      `commit d:1 of ${CLUSTER_UID}: {"changeId":"c","reason":"${reason}"}`,
    ]);
  });

  it('tells no instance that it is expelled without a config that says so', async () => {
    const fixture = new Fixture();
    const action: Action = { kind: 'tell-expelled', address: 'b:1', instance: 'b' };
    await fixture.apply({ actions: [action] }, { ...settled, config: undefined });
    assert.deepEqual(fixture.admin.asked, []);
  });
});
