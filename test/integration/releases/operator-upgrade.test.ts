/**
 * Upgrades only the operator. The planner of the last release builds a cluster in its own model of Kubernetes, and the
 * current planner then takes that cluster over.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { clusterSchema, replicaSetSchema } from '@tonearm/operator/internal/api';
import { capabilities, OLDEST_LEVEL } from '@tonearm/runtime/internal/contract';
import { planCluster } from '../../../operator/src/core/plan-cluster.ts';
import { type ClusterSnapshot, statusOf } from '../../../operator/src/core/snapshot.ts';
import { type buildCluster, EMPLOYEES } from '../../../operator/src/testing/cluster-objects.ts';
import type { ModelEtcdWorld } from '../../../operator/src/testing/model-etcd.ts';
import { editStatus } from '../../../operator/src/testing/snapshots.ts';
import { extractPrograms } from '../../support/released-runtime.ts';
import { LAST_RELEASE, needsLastRelease } from './last-release.ts';

interface Released {
  readonly buildCluster: typeof buildCluster;
  readonly ModelEtcdWorld: typeof ModelEtcdWorld;
}

interface Case {
  readonly spec?: object;
  /** More fields for every template of a replica set. */
  readonly template?: object;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly hasTls?: boolean;
  readonly platformAssignsUser?: boolean;
}

const ROUNDS = 25;
const etcd = (managed: object): object => ({ failover: { stateProvider: { etcd: { managed } } } });
const resources = { requests: { cpu: '0.5' }, limits: { memory: '1.5Gi' } };
const env = [
  { name: 'LEVEL', value: 'debug' },
  { name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'app', key: 'token' } } },
];
const podTemplate = {
  metadata: { labels: { team: 'a' }, annotations: { note: 'b' } },
  spec: {
    nodeSelector: { pool: 'data' },
    tolerations: [{ key: 'dedicated', operator: 'Exists' }],
    containers: [{ name: 'sidecar', image: 'proxy:1' }],
  },
};

const CASES: Readonly<Record<string, Case>> = {
  'the defaults': {},
  'one etcd member': { spec: etcd({ replicas: 1 }) },
  'etcd with its own settings': { spec: etcd({ replicas: 3, image: 'etcd:own', resources }) },
  'an external etcd': {
    spec: { failover: { stateProvider: { etcd: { endpoints: ['http://etcd:2379'] } } } },
  },
  Raft: { spec: { failover: { mode: 'Raft' } }, template: { initialReplicas: 3 } },
  TLS: { spec: { tls: { enabled: true } }, hasTls: true },
  'TLS and a managed etcd': { spec: { tls: { enabled: true }, ...etcd({}) }, hasTls: true },
  'backups in S3': {
    spec: { backup: { destination: { s3: { bucket: 'b', credentialsSecretName: 's3' } } } },
  },
  'encrypted backups on a PVC': {
    spec: { backup: { destination: { claimName: 'backups' }, encryption: { secretName: 'keys' } } },
  },
  'growing volumes': {
    template: { volume: { size: '2Gi', maxSize: '8Gi', storageClassName: 'fast' } },
  },
  'pod settings': {
    spec: { env, podTemplate, imagePullPolicy: 'Always', imagePullSecrets: [{ name: 'registry' }] },
    template: { env, resources, podTemplate },
  },
  'a restart annotation': { annotations: { 'tonearm.dev/restart': 'monday' } },
  OpenShift: { spec: etcd({}), platformAssignsUser: true },
};

async function importRelease(folder: string): Promise<Released> {
  const tree = extractPrograms(LAST_RELEASE.commit, folder, ['operator', 'runtime']);
  mkdirSync(path.join(tree, 'node_modules/@tonearm'), { recursive: true });
  symlinkSync(path.join(tree, 'runtime'), path.join(tree, 'node_modules/@tonearm/runtime'));
  const testing = path.join(tree, 'operator/src/testing');
  return {
    ...((await import(path.join(testing, 'cluster-objects.ts'))) as Released),
    ...((await import(path.join(testing, 'model-etcd.ts'))) as Released),
  };
}

function build(released: Released, given: Case): ModelEtcdWorld {
  const { spec, template, annotations = {}, hasTls, platformAssignsUser = false } = given;
  const replicaSets = EMPLOYEES.map((one) => ({ ...one, ...template }));
  const cluster = released.buildCluster({ replicaSets, ...spec });
  const world = new released.ModelEtcdWorld({
    ...cluster,
    metadata: { ...cluster.metadata, annotations },
    // The model has no Secrets, so the TLS mode comes from the status.
    ...(hasTls === true && { status: { tls: { mode: 'require' } } }),
  });
  const observe = world.snapshot.bind(world);
  world.snapshot = (): ClusterSnapshot => {
    const seen = observe();
    return seen.instances.filter(statusOf).reduce<ClusterSnapshot>(
      (edited, { podName }) =>
        editStatus(edited, podName, (status) => ({
          ...status,
          capabilities: capabilities.slice(0, OLDEST_LEVEL),
        })),
      { ...seen, operator: { ...seen.operator, platformAssignsUser } },
    );
  };
  for (let round = 0; round < ROUNDS; round++) world.reconcile();
  return world;
}

/** The current operator reads the stored objects with its own schemas, which may add defaults. */
function upgrade(world: ModelEtcdWorld): void {
  world.plan = () => {
    const seen = world.snapshot();
    return planCluster({
      ...seen,
      cluster: clusterSchema.parse(seen.cluster),
      replicaSets: seen.replicaSets.map((one) => replicaSetSchema.parse(one)),
    });
  };
}

function workloadsOf(world: ModelEtcdWorld): unknown {
  return structuredClone([...world.statefulSets].map(([name, { spec }]) => [name, spec]));
}

describe(`the operator after its upgrade from ${LAST_RELEASE.name}`, needsLastRelease, () => {
  let folder = '';
  let released: Released;
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'tonearm-operator-'));
    released = await importRelease(folder);
  });
  after(() => rmSync(folder, { recursive: true }));

  for (const [name, given] of Object.entries(CASES)) {
    it(`restarts no pod of a cluster with ${name}`, () => {
      const world = build(released, given);
      assert.equal(world.cluster.status?.readyInstances, world.joined().length);
      assert.ok(world.joined().length >= 5);
      const workloads = workloadsOf(world);
      assert.equal(JSON.stringify(workloads).includes('-internal-tls'), given.hasTls === true);
      upgrade(world);
      const actions = Array.from({ length: 5 }, () => world.reconcile().actions).flat();
      // The TLS mode is recorded on the PVCs.
      const others = actions.filter(
        (one) => one.kind !== 'patch-metadata' || one.resource !== 'claims',
      );
      assert.deepEqual(given.hasTls === true ? others : actions, []);
      assert.deepEqual(workloadsOf(world), workloads);
      assert.partialDeepStrictEqual(world.cluster.status.conditions, [
        { type: 'Ready', status: 'True' },
      ]);
    });
  }
});
