/**
 * Runs Argo CD's health check on statuses from the operator's model. Argo CD runs Lua 5.1 without the string library.
 * Tarantool has the same language, and the check gets only the globals that it would have there.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { parse } from 'yaml';
import { REFERENCE_GRACE_MS } from '../../operator/src/core/references/grace.ts';
import { buildCluster } from '../../operator/src/testing/cluster-objects.ts';
import { BROKEN_IMAGE, RolloutWorld } from '../../operator/src/testing/rollout-world.ts';
import { findConnector } from './connectors/install.ts';

const file = path.resolve(
  import.meta.dirname,
  '../../charts/tonearm-cluster/files/argocd-health.yaml',
);
const { data } = parse(readFileSync(file, 'utf8')) as { data: Record<string, string> };

const RUN = `
local input = require('json').decode(io.read('*a'))
local health = setfenv(assert(loadstring(input.check)), { obj = input.object, ipairs = ipairs })()
io.write(health.status, ': ', health.message)
os.exit(0)`;

function healthOf(object: { readonly kind: string } | undefined): string {
  const check = data[`resource.customizations.health.tonearm.dev_${object?.kind}`];
  const input = JSON.stringify({ check, object });
  return execFileSync('tarantool', ['-e', RUN], { input, encoding: 'utf8' });
}

describe("Argo CD's health check", { skip: findConnector('net.box') === undefined }, () => {
  it('follows an installation, a paused update, a failed one and its revert', () => {
    const world = new RolloutWorld(buildCluster());
    assert.match(healthOf(world.cluster), /^Progressing: .* not seen/);
    world.reconcile();
    assert.match(healthOf(world.cluster), /^Progressing/);
    assert.match(healthOf(world.run().cluster), /^Healthy/);
    assert.match(healthOf(world.replicaSets.get('employees-storage-1')), /^Healthy/);
    world.declare({ image: BROKEN_IMAGE, rollout: { paused: true } });
    assert.match(healthOf(world.cluster), /^Progressing: .* not seen/);
    assert.match(healthOf(world.run().cluster), /^Suspended/);
    assert.match(healthOf(world.declare({ rollout: {} }).run().cluster), /^Degraded: .*CrashLoop/);
    world.declare({ image: 'employees:1' }).reconcile();
    assert.match(healthOf(world.cluster), /^Progressing/);
    assert.match(healthOf(world.run().cluster), /^Healthy/);
  });

  it('waits for a missing Secret, and fails after the grace period', () => {
    const world = new RolloutWorld(buildCluster()).run();
    world.cookie = undefined;
    assert.match(healthOf(world.run().cluster), /^Progressing: Secret employees-cookie/);
    world.nowMs += REFERENCE_GRACE_MS;
    assert.match(healthOf(world.run().cluster), /^Degraded: Secret employees-cookie/);
  });

  it('reports a hibernated cluster as suspended', () => {
    const world = new RolloutWorld(buildCluster()).run().declare({ hibernate: true }).run();
    assert.match(healthOf(world.cluster), /^Suspended: .*no pods/);
    assert.match(healthOf(world.replicaSets.get('employees-storage-1')), /^Suspended/);
  });

  it('reports a cluster whose instances are down', () => {
    const world = new RolloutWorld(buildCluster()).run();
    for (let second = 0; second < 9; second++) {
      world.silent.add('employees-storage-1-1');
      world.reconcile();
    }
    assert.match(healthOf(world.cluster), /^Degraded: .*employees-storage-1-1/);
  });
});
