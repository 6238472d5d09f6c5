import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../testing/cluster-objects.ts';
import { ModelWorld } from '../testing/model-world.ts';
import { editInstance, settledWorld } from '../testing/snapshots.ts';
import { planCluster } from './plan-cluster.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import type { ChangeAction } from './verdict.ts';

function changeOf(snapshot: ClusterSnapshot): ChangeAction | undefined {
  return planCluster(snapshot).actions.find((action) => action.kind === 'change');
}

/**
 * Reconciles with an application that rejects the config changes for which `refuses` is true. Returns the outcome of
 * each attempted change, and the messages that the operator reported.
 */
function carryThrough(
  world: ModelWorld,
  refuses: (change: ChangeAction) => boolean,
): { readonly changes: readonly string[]; readonly told: readonly string[] } {
  const changes: string[] = [];
  world.refuses = (change) => {
    const isRefused = refuses(change);
    changes.push(isRefused ? 'refused' : 'committed');
    return isRefused;
  };
  const told = new Set<string>();
  for (let round = 0; round < 20; round++) {
    world.reconcile();
    const conditions = world.cluster.status?.conditions ?? [];
    const invalid = conditions.find(
      ({ reason, type }) => type === 'SpecValid' && reason === 'ConfigRefused',
    );
    if (invalid !== undefined) told.add(invalid.message);
  }
  return { changes, told: [...told] };
}

describe('gatherChange', () => {
  const world = settledWorld();
  world.editSpec((spec) => ({ ...spec, config: { limits: { max: 1 } } }));
  const wishing = world.snapshot();
  const { wish } = changeOf(wishing) ?? assert.fail('nothing is changed');
  const refused: ClusterSnapshot = {
    ...wishing,
    rejectedChanges: [{ wish, message: 'limits.max must be at least 2' }],
  };

  it('does not retry a rejected change, and says why', () => {
    assert.equal(changeOf(refused), undefined);
    const { status } = planCluster(refused);
    const invalid = status?.conditions?.find(({ type }) => type === 'SpecValid');
    assert.equal(
      `${invalid?.status} ${invalid?.reason}: ${invalid?.message}`,
      'False ConfigRefused: The config was rejected, and none of it was applied: limits.max must be at least 2',
    );
  });

  it('does not list every edit when the first config is rejected', () => {
    const { told } = carryThrough(new ModelWorld(buildCluster()), () => true);
    assert.deepEqual(told, ['The config was rejected, and none of it was applied: no']);
  });

  it('applies the edits that are unrelated to a rejected section, and reports what is held back', () => {
    const both = settledWorld();
    both.editSpec((spec) => ({ ...spec, config: { limits: { max: 1 } } }));
    both.scale('employees-storage-1', 1);
    // First the whole change is rejected, and then the scale-down commits alone. The section is retried twice: once
    // because the config has changed, and once because the set of pods has.
    const { changes, told } = carryThrough(
      both,
      ({ sections }) => sections['limits'] !== undefined,
    );
    assert.deepEqual(changes, ['refused', 'committed', 'refused', 'refused']);
    assert.ok(!both.joined().includes('employees-storage-1-1'));
    assert.deepEqual(told, [
      'The config was rejected: no. Held back: Changing config section limits.',
      'The config was rejected, and none of it was applied: no',
    ]);
  });

  it('changes sections although an instance cannot join, and retries nothing that was rejected', () => {
    const both = settledWorld();
    both.editSpec((spec) => ({ ...spec, config: { limits: { max: 2 } } }));
    both.scale('employees-storage-1', 3);
    const joins = ({ sections }: ChangeAction): boolean =>
      JSON.stringify(sections).includes('employees-storage-1-2');
    const { changes } = carryThrough(both, joins);
    assert.deepEqual(both.config?.sections['limits'], { max: 2 });
    assert.deepEqual(changes, ['committed', 'refused']);
  });

  it('enables no role without the section that was requested with it', () => {
    const both = settledWorld();
    both.editSpec((spec) => ({
      ...spec,
      config: { limits: { max: 1 } },
      replicaSets: spec.replicaSets.map((template) =>
        template.name === 'router'
          ? { ...template, roles: [...template.roles, 'metrics'] }
          : template,
      ),
    }));
    const { changes } = carryThrough(both, ({ sections }) => sections['limits'] !== undefined);
    assert.deepEqual(changes, ['refused']);
  });

  it('does not report a rejected change as in progress', () => {
    const conditions = planCluster(refused).status?.conditions ?? [];
    const told = conditions.map(({ type, status, reason }) => `${type} ${status} ${reason}`);
    assert.ok(told.includes('UpToDate False ConfigRefused'), told.join());
    assert.ok(told.includes('Progressing False Settled'), told.join());
  });

  it('retries a rejected change once a pod has been recreated, because it may run other code', () => {
    const renewed = editInstance(refused, 'employees-storage-1-0', (instance) => ({
      ...instance,
      createdMs: instance.createdMs + 1000,
    }));
    assert.notEqual(changeOf(renewed), undefined);
  });

  it('starts no change while a member is terminating, because that would block all other work', () => {
    const ending = (pod: string): ClusterSnapshot =>
      editInstance(wishing, pod, (instance) => ({ ...instance, terminating: true }));
    assert.equal(changeOf(ending('employees-storage-1-0')), undefined);
    const ended = editInstance(ending('employees-storage-1-0'), 'employees-storage-1-0', (one) => ({
      ...one,
      ready: false,
      answer: { kind: 'silent', reason: 'it has ended' },
    }));
    assert.equal(changeOf(ended)?.missing.length, 1);
  });

  it('does not wait for an instance that lost its disk, although another one responds at its address', () => {
    const losing = settledWorld();
    losing.editSpec((spec) => ({ ...spec, config: { limits: { max: 1 } } }));
    const pods = ['employees-storage-1-0', 'employees-storage-1-1'];
    const lost = pods.map((pod) => losing.disks.get(pod)?.uuid);
    for (const pod of pods) losing.loseDisk(pod);
    losing.tick();
    assert.deepEqual(changeOf(losing.snapshot())?.missing, lost);
  });

  it('replaces an instance that has lost its disk before any other edit, which may be rejected', () => {
    const losing = settledWorld();
    losing.editSpec((spec) => ({ ...spec, config: { limits: { max: 1 } } }));
    losing.loseDisk('employees-storage-1-1');
    losing.tick();
    const change = changeOf(losing.snapshot());
    assert.match(change?.message ?? '', /^Instance employees-storage-1-1 has lost its data/);
    assert.equal(change?.sections['limits'], undefined);
  });

  it('expels together with a replacement that was aborted, if there is no state provider', () => {
    const messageIn = (mode: 'stateful' | 'eventual', isAborted: boolean): string => {
      const cluster = buildCluster();
      const losing = settledWorld({
        ...cluster,
        spec: { ...cluster.spec, failover: { ...cluster.spec.failover, mode } },
      });
      losing.scale('employees-router-1', 0);
      losing.loseDisk('employees-storage-1-1');
      losing.tick();
      const aborted = {
        kind: 'aborted',
        wish: 'earlier',
        reason: 'an instance does not respond',
      } as const;
      return (
        changeOf({ ...losing.snapshot(), ...(isAborted && { lastChange: aborted }) })?.message ?? ''
      );
    };
    assert.match(
      messageIn('eventual', true),
      /^Expelling .* employees-storage-1-1 has lost its data/,
    );
    assert.match(messageIn('eventual', false), /^Instance employees-storage-1-1 has lost its data/);
    assert.match(messageIn('stateful', true), /^Instance employees-storage-1-1 has lost its data/);
  });

  it('does not wait for instances whose replica set was not recreated with its cluster', () => {
    const remade = settledWorld();
    const gone = remade.disks.get('employees-storage-2-0')?.uuid ?? assert.fail('no disk');
    const { metadata, spec } = buildCluster();
    const replicaSets = spec.replicaSets.map((template) => ({ ...template, count: 1 }));
    remade.replaceCluster({
      ...buildCluster(),
      metadata: { ...metadata, uid: '0a000000-0000-4000-8000-000000000002' },
      spec: { ...spec, replicaSets },
    });
    const plans = Array.from({ length: 5 }, () => remade.reconcile().actions).flat();
    const change = plans.find((action) => action.kind === 'change');
    assert.ok(change?.missing.includes(gone), JSON.stringify(change?.missing));
  });

  it('retries a rejected change when the application reports different roles', () => {
    const roles = [...(refused.roles ?? []), { name: 'app.roles.new', dependencies: [] }];
    assert.notEqual(changeOf({ ...refused, roles }), undefined);
  });
});
