import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatefulSet } from '../../api/kube-object.ts';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { UNKNOWN_STORAGE_CLASS } from '../../testing/model-pvcs.ts';
import { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';
import { planCluster } from '../plan-cluster.ts';
import type { Fields } from './pod-overlay.ts';

const STORAGE = 'employees-storage-1';
const ETCD = 'employees-etcd';

function specWith(storage: Fields, cluster: Fields = {}): Fields {
  return { replicaSets: [EMPLOYEES[0], { ...EMPLOYEES[1], ...storage }], ...cluster };
}

function withEtcd(managed: Fields): Fields {
  return { failover: { stateProvider: { etcd: { managed } } } };
}

function run(world: ModelWorld, spec: Fields): ModelWorld {
  world.editSpec(() => buildCluster(spec).spec);
  for (let round = 0; round < 8; round++) world.reconcile();
  return world;
}

function worldOf(spec: Fields): ModelWorld {
  return run(new ModelWorld(buildCluster(spec)), spec);
}

function podOf(world: ModelWorld, name: string): StatefulSet['spec']['template'] {
  const found = world.statefulSets.get(name);
  assert.ok(found !== undefined, JSON.stringify(world.cluster.status?.conditions));
  return found.spec.template;
}

function specValid(world: ModelWorld): string {
  const found = world.cluster.status?.conditions?.find(({ type }) => type === 'SpecValid');
  return `${found?.reason} ${found?.message}`;
}

const main = (fields: Fields): Fields => ({
  spec: { containers: [{ name: 'instance', ...fields }] },
});

describe('podTemplate', () => {
  it('can give the pods access to a backup PVC that ignores fsGroup', () => {
    const volumeMounts = [{ name: 'tonearm-backup', mountPath: '/backup' }];
    const chown = {
      ...{ name: 'own-backups', image: 'busybox', volumeMounts },
      command: ['chown', '10001:10001', '/backup'],
      securityContext: { runAsUser: 0, runAsNonRoot: false },
    };
    const spec = { securityContext: { supplementalGroups: [2000] }, initContainers: [chown] };
    const backup = { destination: { claimName: 'shared' } };
    const world = worldOf(specWith({}, { backup, podTemplate: { spec } }));
    assert.partialDeepStrictEqual(podOf(world, STORAGE).spec, {
      securityContext: { runAsUser: 10001, supplementalGroups: [2000] },
      initContainers: [chown],
      volumes: [{ name: 'tonearm-backup', persistentVolumeClaim: { claimName: 'shared' } }],
    });
  });

  it('merges the overlay of the cluster, then the fields and the overlay of the template', () => {
    const shared = {
      metadata: { labels: { team: 'hr' }, annotations: { scrape: 'true' } },
      spec: {
        nodeSelector: { pool: 'general', arch: 'arm64' },
        tolerations: [{ key: 'shared', operator: 'Exists' }],
        containers: [
          { name: 'logs', image: 'logs:1', volumeMounts: [{ name: 'conf', mountPath: '/c' }] },
          {
            name: 'instance',
            envFrom: [{ secretRef: { name: 'app' } }],
            env: [{ name: 'LEVEL', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
            resources: { limits: { memory: '512Mi', cpu: 1.5 } },
            livenessProbe: { failureThreshold: 12 },
          },
        ],
        volumes: [{ name: 'conf', configMap: { name: 'logs' } }],
      },
    };
    const own = {
      spec: {
        nodeSelector: { pool: 'db' },
        tolerations: [{ key: 'db', operator: 'Exists' }],
        containers: [{ name: 'logs', $patch: 'delete' }],
        securityContext: { $patch: 'replace', runAsNonRoot: true },
        affinity: null,
      },
    };
    const env = [{ name: 'LEVEL', value: 'debug' }];
    const resources = { limits: { memory: '2Gi' } };
    const world = settledWorld(
      buildCluster(specWith({ podTemplate: own, env, resources }, { podTemplate: shared })),
    );
    const router = podOf(world, 'employees-router-1');
    assert.deepEqual(
      router.spec.containers.map(({ name }) => name),
      ['instance', 'logs'],
    );
    assert.equal(router.metadata.labels?.['team'], 'hr');
    assert.equal(router.metadata.labels['tonearm.dev/cluster'], 'employees');
    assert.equal(router.spec.containers[0]?.livenessProbe?.failureThreshold, 12);
    assert.equal(router.spec.containers[0].livenessProbe.httpGet?.path, '/health/live');
    const { spec } = podOf(world, STORAGE);
    assert.partialDeepStrictEqual(spec, { nodeSelector: { pool: 'db', arch: 'arm64' } });
    assert.deepEqual((spec as unknown as Fields)['tolerations'], own.spec.tolerations);
    assert.deepEqual(spec.securityContext, { runAsNonRoot: true });
    assert.equal(spec.affinity, undefined);
    assert.equal(spec.containers.length, 1);
    assert.deepEqual(spec.containers[0]?.resources, { limits: { memory: '2Gi', cpu: 1.5 } });
    assert.deepEqual(
      spec.containers[0].env?.filter(({ name }) => name === 'LEVEL'),
      env,
    );
  });

  const mistakes: readonly (readonly [Fields, string])[] = [
    [{ nodeSelector: {} }, '.nodeSelector: unknown field'],
    [{ spec: { nodeSelecter: {} } }, '.spec.nodeSelecter: unknown field'],
    [
      { spec: { nodeSelector: { ssd: true } } },
      '.spec.nodeSelector.ssd: Invalid input: expected string',
    ],
    [{ spec: { tolerations: { key: 'a' } } }, '.spec.tolerations: Invalid input: expected array'],
    [{ spec: { containers: [{ image: 'a' }] } }, '.spec.containers[0].name: is required'],
    [
      { spec: { containers: [{ name: 'app' }] } },
      '.spec.containers[app].image: is required; the main container is named "instance"',
    ],
    [{ spec: { containers: null } }, '.spec.containers: the container "instance" must stay'],
    [{ spec: null }, '.spec: Invalid input'],
    [{ spec: { $patch: 'merge' } }, '.spec.$patch: must be replace or delete'],
    [{ spec: { subdomain: 'x' } }, '.spec.subdomain: cannot be set'],
    [
      { spec: { terminationGracePeriodSeconds: 1 } },
      '.spec.terminationGracePeriodSeconds: must be',
    ],
    [{ spec: { volumes: [{ name: 'data', emptyDir: {} }] } }, '.spec.volumes[data]: is managed'],
    [
      { spec: { volumes: [{ name: 'secrets', emptyDir: {} }] } },
      '.spec.volumes[secrets]: is managed',
    ],
    [
      { metadata: { labels: { 'tonearm.dev/cluster': 'x' } } },
      '.metadata.labels.tonearm.dev/cluster: is managed',
    ],
    [main({ $patch: 'delete' }), '.spec.containers: the container "instance" must stay'],
    [main({ image: 'other' }), '.spec.containers[instance].image: use the image field'],
    [
      main({ env: [{ name: 'TONEARM_PORT', value: '1' }] }),
      '.spec.containers[instance].env[TONEARM_PORT]: is managed',
    ],
    [
      main({ env: [{ name: 'N', value: 1 }] }),
      '.spec.containers[instance].env[N].value: Invalid input',
    ],
    [
      main({ resources: { limits: { memory: '1GB' } } }),
      '.spec.containers[instance].resources.limits.memory: ',
    ],
    [
      main({ readinessProbe: { tcpSocket: { port: 1 } } }),
      '.spec.containers[instance].readinessProbe: only the timing',
    ],
    [
      main({ volumeMounts: [{ name: 'x', mountPath: '/x' }] }),
      '.spec.containers[instance].volumeMounts[/x]: there is no volume "x"',
    ],
  ];
  for (const [podTemplate, message] of mistakes) {
    it(`reports ${JSON.stringify(podTemplate)} and leaves the pods alone`, () => {
      const world = settledWorld();
      const before = podOf(world, STORAGE);
      run(world, specWith({ podTemplate }));
      const expected = `PodTemplateInvalid spec.replicaSets[1].podTemplate${message}`;
      assert.equal(specValid(world).slice(0, expected.length), expected);
      const progressing = world.cluster.status?.conditions?.find(
        (one) => one.type === 'Progressing',
      );
      assert.equal(progressing?.status, 'False', progressing?.message);
      assert.deepEqual(podOf(world, STORAGE), before);
    });
  }

  it('blames the overlay that has the mistake, and recovers when it is corrected', () => {
    const good = { spec: { priorityClassName: 'high' } };
    const world = worldOf(specWith({ podTemplate: good }, { podTemplate: { spec: { x: 1 } } }));
    assert.equal(specValid(world), 'PodTemplateInvalid spec.podTemplate.spec.x: unknown field.');
    assert.equal(world.statefulSets.size, 0);
    settle(run(world, specWith({ podTemplate: good })));
    assert.equal(world.joined().length, 5);
  });

  it('applies to etcd, whose spread constraints get the selector of its members', () => {
    const constraint = { topologyKey: 'rack', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' };
    const podTemplate = { spec: { topologySpreadConstraints: [constraint] } };
    const resources = { limits: { memory: '2Gi' } };
    const { spec } = podOf(worldOf(withEtcd({ podTemplate, resources })), ETCD);
    const matchLabels = {
      'tonearm.dev/cluster': 'employees',
      'app.kubernetes.io/component': 'etcd',
    };
    assert.deepEqual(spec.topologySpreadConstraints, [
      { ...constraint, labelSelector: { matchLabels } },
    ]);
    assert.deepEqual(spec.containers[0]?.resources, resources);
    const broken = { spec: { containers: [{ name: 'etcd', command: ['sh'] }] } };
    assert.match(
      specValid(worldOf(withEtcd({ podTemplate: broken }))),
      /managed\.podTemplate\.spec\.containers\[etcd\]\.command: is managed/,
    );
  });
});

describe('pod defaults', () => {
  it('set no user or group where the platform assigns them', () => {
    const world = worldOf(withEtcd({}));
    const snapshot = { ...world.snapshot(), statefulSets: [] };
    const operator = { ...snapshot.operator, platformAssignsUser: true };
    const sets = planCluster({ ...snapshot, operator }).actions.filter(
      (action) => action.kind === 'apply' && action.resource === 'statefulSets',
    );
    assert.equal(sets.length, 4);
    assert.doesNotMatch(JSON.stringify(sets), /"(runAsUser|runAsGroup|fsGroup)"/);
  });
});

describe('the memory limit', () => {
  const limited = (memory: string | number): Fields =>
    specWith({ resources: { limits: { memory } } });

  it('is passed to the runtime in bytes', () => {
    const told = (spec: Fields): unknown =>
      podOf(worldOf(spec), STORAGE).spec.containers[0]?.env?.find(
        ({ name }) => name === 'TONEARM_MEMORY_LIMIT',
      )?.value;
    const podTemplate = main({ resources: { limits: { memory: '1e9' } } });
    assert.deepEqual(
      [told(limited('256Mi')), told({ podTemplate }), told({})],
      ['268435456', '1000000000', undefined],
    );
  });

  for (const memory of ['128Mi', '512m', 512]) {
    it(`is rejected when it is ${memory}`, () => {
      const world = worldOf(limited(memory));
      assert.equal(
        specValid(world),
        `MemoryLimitTooSmall spec.replicaSets[1].resources.limits.memory: ${memory} is too small to run an instance; set at least 192Mi.`,
      );
      assert.equal(world.statefulSets.has(STORAGE), false);
    });
  }

  it('stays accepted on a StatefulSet that already has it', () => {
    const world = settledWorld(buildCluster(limited('256Mi')));
    const lowered = <T>(object: T): T =>
      JSON.parse(JSON.stringify(object).replaceAll('256Mi', '160Mi')) as T;
    for (const [name, set] of world.statefulSets) world.statefulSets.set(name, lowered(set));
    for (const [name, set] of world.replicaSets) world.replicaSets.set(name, lowered(set));
    assert.match(specValid(run(world, limited('160Mi'))), /^Accepted/);
  });
});

describe('service', () => {
  it('sets the type and metadata of the Service of a template, but not the labels of the operator', () => {
    const labels = { team: 'hr', 'tonearm.dev/cluster': 'other' };
    const service = { type: 'LoadBalancer', labels, annotations: { internal: 'true' } };
    const world = settledWorld(buildCluster(specWith({ service })));
    assert.partialDeepStrictEqual(world.services.get('employees-storage'), {
      metadata: {
        labels: { team: 'hr', 'tonearm.dev/cluster': 'employees' },
        annotations: { internal: 'true' },
      },
      spec: { type: 'LoadBalancer' },
    });
  });
});

describe('a storage class', () => {
  const volume = (storageClassName: string | undefined): Fields => ({
    volume: { size: '1Gi', ...(storageClassName === undefined ? {} : { storageClassName }) },
  });
  const classesOf = (world: ModelWorld): readonly unknown[] =>
    world.snapshot().claims.map(({ spec }) => spec.storageClassName);

  for (const corrected of ['fast', undefined]) {
    it(`is corrected to ${corrected ?? 'the default'} while the PVCs are unbound`, () => {
      const specOf = (name: string | undefined): Fields =>
        specWith(volume(name), withEtcd(volume(name)));
      const world = worldOf(specOf(UNKNOWN_STORAGE_CLASS));
      assert.deepEqual(classesOf(world), Array(5).fill(UNKNOWN_STORAGE_CLASS));
      run(world, specOf(corrected));
      assert.deepEqual(classesOf(world), Array(5).fill(corrected));
      assert.match(specValid(world), /^Accepted/);
    });
  }
});
