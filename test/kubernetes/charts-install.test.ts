/** Tests the Helm charts: installing a cluster, restricting the operator to one namespace, and uninstalling. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { topologyOf } from '@tonearm/runtime/internal/config';
import type { ClusterConfig, Server } from '@tonearm/runtime/internal/contract';
import { withKubernetes } from './cluster.ts';
import {
  installOperator,
  operatorNamespace,
  operatorSettings,
  repository,
  uninstallOperator,
} from './fixtures/operator.ts';

const kubernetes = withKubernetes();
const ZONE = 'topology.kubernetes.io/zone';
const labelNodes = ['label', 'nodes', '--all', '--overwrite'];
const clusterChart = path.join(repository, 'charts', 'tonearm-cluster');
const operatorChart = path.join(repository, 'charts', 'tonearm-operator');

describe('the charts', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-charts-'));
  let namespace = '';
  let remove = async (): Promise<void> => undefined;
  before(async () => {
    [namespace, remove] = await kubernetes.makeNamespace('charts');
    await kubernetes.kubectl([...labelNodes, `${ZONE}=north`]);
    await installOperator(kubernetes, '--set', 'nodeZones=true');
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await remove();
    await kubernetes.kubectl([...labelNodes, `${ZONE}-`]);
  });

  const installCluster = async (name: string): Promise<void> => {
    const replicaSets = [
      { name: 'all', roles: ['failover-coordinator', 'app.roles.api', 'app.roles.storage'] },
    ].map((each) => ({ ...each, weight: 1, count: 1, initialReplicas: 1, ephemeral: true }));
    await kubernetes.helm([
      ...['install', name, clusterChart, '-n', namespace],
      ...['--set', `spec.image=${kubernetes.images.employees}`],
      ...['--set-json', 'spec.networkPolicy={"clients":[{"podLabels":{},"namespaceLabels":{}}]}'],
      ...['--set-json', `spec.replicaSets=${JSON.stringify(replicaSets)}`],
    ]);
    await kubernetes.kubectl([
      ...['wait', `tcl/${name}`, '-n', namespace, '--for=condition=Ready', '--timeout=180s'],
    ]);
  };

  /** Returns the config's entry for the only instance of a cluster. */
  const instanceOf = async (name: string): Promise<Server | undefined> => {
    const secret = ['get', 'secret', `${name}-cookie`, '-n', namespace];
    const data = await kubernetes.kubectl([...secret, '-o', 'jsonpath={.data.cookie}']);
    const cookie = Buffer.from(data, 'base64').toString();
    const authorization = `Basic ${Buffer.from(`admin:${cookie}`).toString('base64')}`;
    const target = { namespace, object: `pod/${name}-all-1-0`, port: 8081 };
    const { address, close } = await kubernetes.reach(target);
    try {
      const headers = { authorization };
      const answer = await fetch(`http://${address}/admin/cluster-config`, { headers });
      const servers = Object.values(topologyOf((await answer.json()) as ClusterConfig).servers);
      return servers.find((server) => server !== 'expelled');
    } finally {
      await close();
    }
  };

  /** Asserts that the operator's access to Secrets and pods is limited to the namespace of the cluster `small`. */
  const assertConfined = async (): Promise<void> => {
    const account = 'tonearm-tonearm-operator';
    const asOperator = (where: string, ...command: string[]): Promise<string> =>
      kubernetes.kubectl([
        ...[...command, '-n', where],
        `--as=system:serviceaccount:${operatorNamespace}:${account}`,
      ]);
    await kubernetes.kubectl(['get', 'networkpolicy', 'small-instances', '-n', namespace]);
    await asOperator(namespace, 'get', 'secret', 'small-cookie');
    await assert.rejects(asOperator(namespace, 'get', 'secrets'), /cannot list/);
    await assert.rejects(asOperator('default', 'get', 'secret', 'any'), /cannot get/);
    const role = `${account}-${operatorNamespace}-secrets`;
    const copy = async (
      kind: string,
      name: string,
      where: string,
      changes = {},
    ): Promise<string> => {
      const found = await kubernetes.kubectl(['get', kind, name, '-n', namespace, '-o', 'json']);
      const object = JSON.parse(found) as { metadata: { labels: object } };
      const metadata = { name: 'copy', labels: object.metadata.labels };
      const file = path.join(folder, 'copy.json');
      writeFileSync(file, JSON.stringify({ ...object, ...changes, metadata }));
      return asOperator(where, 'create', '--dry-run=server', '-f', file);
    };
    const binding = ['rolebinding', `${role}-${account}`] as const;
    await copy(...binding, namespace);
    await assert.rejects(copy(...binding, 'default'), /-bindings' .*denied/);
    const subjects = [{ kind: 'User', name: 'somebody' }];
    await assert.rejects(copy(...binding, namespace, { subjects }), /only to itself/);
    await assert.rejects(copy('statefulset', 'small-all-1', 'default'), /may run pods only/);
    const theirs = ['service', 'clusterip', 'theirs', '--tcp=80', '-n', namespace];
    await kubernetes.kubectl(['create', ...theirs]);
    const tried = (...command: string[]): Promise<string> =>
      asOperator(namespace, ...command, '--dry-run=server');
    await tried('delete', 'service', 'small-admin');
    await assert.rejects(tried('delete', 'service', 'theirs'), /delete only its own/);
    const adoption = 'app.kubernetes.io/managed-by=tonearm-operator';
    await assert.rejects(tried('label', 'service', 'theirs', adoption), /change only its own/);
    // These restrictions must apply only to the operator. Other users can still create role bindings in any namespace.
    await kubernetes.kubectl([
      ...['create', 'rolebinding', 'other', '--clusterrole=view', '--user=somebody'],
      ...['-n', 'default', '--dry-run=server'],
    ]);
  };

  it('create a cluster whose instances know their node and zone, confine the operator, and remove the cluster', async () => {
    await installCluster('small');
    const pod = ['get', 'pod', 'small-all-1-0', '-n', namespace];
    const node = await kubernetes.kubectl([...pod, '-o', 'jsonpath={.spec.nodeName}']);
    const { zone, labels } = (await instanceOf('small')) ?? {};
    assert.deepEqual({ zone, labels }, { zone: 'north', labels: { node } });
    await assertConfined();
    await kubernetes.helm(['uninstall', 'small', '-n', namespace, '--wait']);
    await kubernetes.waitUntil('the pods to be deleted', async () => {
      const pods = await kubernetes.list('pod', namespace);
      return pods.every(({ metadata }) => metadata.deletionTimestamp !== undefined);
    });
  });

  it("add Tonearm's resources to the roles of a namespace's editors and viewers", async () => {
    const verbsOf = async (role: string): Promise<readonly string[]> => {
      const found = await kubernetes.kubectl(['get', 'clusterrole', role, '-o', 'json']);
      const { rules } = JSON.parse(found) as { rules: Record<string, string[]>[] };
      return rules
        .filter((rule) => rule['apiGroups']?.includes('tonearm.dev'))
        .filter((rule) => rule['resources']?.includes('clusters'))
        .flatMap((rule) => rule['verbs'] ?? []);
    };
    assert.deepEqual(await verbsOf('view'), ['get', 'list', 'watch']);
    for (const role of ['edit', 'admin']) assert.ok((await verbsOf(role)).includes('create'), role);
  });

  it('keep the CRDs and the clusters when the operator is uninstalled', async () => {
    await installCluster('left');
    await uninstallOperator(kubernetes);
    const pods = ['get', 'pod', 'left-all-1-0', '-n', namespace, '-o', 'jsonpath={.status.phase}'];
    assert.equal(await kubernetes.kubectl(pods), 'Running');
    const crd = await kubernetes.get({ kind: 'crd', name: 'clusters.tonearm.dev' });
    assert.notEqual(crd, undefined);
  });

  it('let an operator work in one namespace with no permissions outside it', async () => {
    const release = ['bound', operatorChart, '-n', namespace];
    await kubernetes.helm([
      ...['install', ...release, '--wait', '--timeout', '120s', ...operatorSettings(kubernetes)],
      ...['--set', `watchNamespaces={${namespace}}`, '--set', 'crds.enabled=false'],
    ]);
    const bindings = await kubernetes.kubectl(['get', 'clusterrolebindings', '-o', 'json']);
    assert.ok(!bindings.includes('bound-tonearm-operator'));
    await kubernetes.kubectl(['delete', 'tcl/left', '-n', namespace]);
    await installCluster('within');
    await kubernetes.helm(['uninstall', 'within', '-n', namespace, '--wait']);
    await kubernetes.helm(['uninstall', 'bound', '-n', namespace, '--wait']);
  });

  // This test comes last, because an instance whose etcd is gone takes over half a minute to stop.
  it('leave no pod of the first cluster', async () => {
    await kubernetes.waitUntil('the pods to be gone', async () => {
      const pods = await kubernetes.list('pod', namespace);
      return !pods.some(({ metadata }) => metadata.name.startsWith('small-'));
    });
  });
});
