import assert from 'node:assert/strict';
import path from 'node:path';
import { describe, it } from 'node:test';
import { withValueAt } from '../embedded/api/json.ts';
import { readManifests } from '../embedded/manifests.ts';
import { mergeCluster } from './merge-cluster.ts';
import { ARCH_LABEL, planPlatform } from './platform.ts';
import { runStep } from './run-step.ts';
import { validateOffline } from './validate-offline.ts';

const EXAMPLE = path.resolve(import.meta.dirname, '../../../examples/employees/cluster.yaml');
const cluster = readManifests(EXAMPLE)[0]!.object;

describe('the platform of the images', () => {
  const [PC, MAC] = [
    { platform: 'linux', arch: 'x64' },
    { platform: 'darwin', arch: 'arm64' },
  ];
  const node = (arch: string, os = 'linux'): object => ({
    metadata: { labels: { [ARCH_LABEL]: arch, 'kubernetes.io/os': os, pool: `${arch}-pool` } },
  });
  const mixed = [node('amd64'), node('arm64')];
  const selecting = (selector: object): object =>
    withValueAt(cluster, ['spec', 'podTemplate', 'spec', 'nodeSelector'], selector);

  it("is that of the Linux nodes, and is left to the engine if it is this machine's", () => {
    assert.deepEqual(planPlatform([node('amd64')], cluster, MAC), { platform: 'linux/amd64' });
    const withWindows = [node('arm64'), node('amd64', 'windows')];
    assert.deepEqual(planPlatform(withWindows, cluster, PC), { platform: 'linux/arm64' });
    assert.deepEqual(planPlatform([node('amd64')], cluster, PC), {});
  });

  it('follows a node selector, even before such a node exists', () => {
    const arm = { platform: 'linux/arm64', onlyArch: 'arm64' };
    assert.deepEqual(planPlatform(mixed, selecting({ pool: 'arm64-pool' }), PC), arm);
    assert.deepEqual(planPlatform([node('amd64')], selecting({ [ARCH_LABEL]: 'arm64' }), PC), arm);
  });

  it('comes with advice if the nodes differ or are unknown', () => {
    assert.match(planPlatform(mixed, cluster, MAC).note ?? '', /only on arm64.*nodeSelector/);
    assert.match(planPlatform([], cluster, MAC).note ?? '', /pass --platform/);
  });
});

describe('the manifest of a new cluster', () => {
  const validate = (field: string, value: unknown): void =>
    validateOffline(
      mergeCluster(withValueAt(cluster, field.split('.'), value), undefined, 'a:1').object,
    );

  it('is validated without Kubernetes', () => {
    validate('metadata.namespace', 'not-created-yet');
    assert.throws(() => validate('spec.failover.mdoe', 'Raft'), /is invalid: spec\.failover\.mdoe/);
    const storage = { name: 'storage', roles: ['vshard-storage'] };
    assert.throws(() => validate('spec.replicaSets', [storage]), /a storage needs a volume/);
  });
});

describe('a loaded image', () => {
  it('fails the deployment only if a listing lacks it', async (test) => {
    test.mock.method(process.stderr, 'write', () => true);
    const check = (script: string): Promise<void> =>
      runStep({ title: 'Checking', command: ['sh', '-c', script], lists: 'localhost/shop:new' });
    await check('echo localhost/shop:new');
    await check('exit 1');
    await assert.rejects(check('echo localhost/shop:old'), /localhost\/shop:new did not arrive/);
  });
});
