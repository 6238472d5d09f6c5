/** The permanent loss of the state provider. Pods restart meanwhile, and a person then names another etcd in the manifest. */
import assert from 'node:assert/strict';
import { RESOURCES } from '@tonearm/operator/internal/api';
import { stateProviderOf } from '@tonearm/runtime/internal/config';
import type { SeededRandom } from '@tonearm/runtime/testing';
import { CLUSTER } from '../../../lifecycle/manifest.ts';
import { describeCondition } from '../../../lifecycle/operated-cluster.ts';
import { conditionOf, membersOf } from '../checks/truth.ts';
import { isPrepared } from '../events.ts';
import type { Fault, Run } from '../run.ts';
import { comesTrue, isStateful, restartsSoon, targetsOf } from './targets.ts';

/** This covers the kubelet's backoff, a change that runs into its deadline, and the backoff after it. */
const MOVE_MS = 180_000;
const JOIN_MS = 15_000;

/** The moments in the change that replaces a restarted router, at which etcd may be lost. */
const MOMENTS: Readonly<Record<string, (run: Run) => boolean>> = {
  'a member has prepared a change': (run) => membersOf(run).some(isPrepared),
  'etcd has decided a change': (run) => versionsOf(run).every((one) => one < headOf(run)),
  'a member has committed a change': (run) => new Set(versionsOf(run)).size > 1,
};

function versionsOf(run: Run): readonly number[] {
  return membersOf(run).flatMap(
    ({ container }) => container.instance?.config.active?.meta.version ?? [],
  );
}

function headOf({ world }: Run): number {
  const head = world.etcd.entries().findLast(({ key }) => key.endsWith('/config/head'));
  return head === undefined
    ? 0
    : (JSON.parse(head.value) as { config: { version: number } }).config.version;
}

function deleteRouters({ kube }: Run, random: SeededRandom): void {
  const pods = kube
    .list(RESOURCES.pods)
    .map(({ metadata }) => metadata.name)
    .filter((name) => name.includes('-router-'));
  for (const pod of random.chance(0.5) ? pods : [random.pick(pods)])
    kube.delete(RESOURCES.pods, pod);
}

/** A router has no volume, so it must join again. A storage keeps the change that it has prepared. */
function restartSome(run: Run, random: SeededRandom): void {
  deleteRouters(run, random);
  const storages = targetsOf(run).filter((one) => one.set.isStorage && restartsSoon(one, run));
  if (storages.length > 0 && random.chance(0.5)) random.pick(storages).container.crash();
  if (run.kube.operator.isRunning && random.chance(0.25)) {
    run.kube.operator.kill();
    run.kube.operator.start();
  }
}

async function awaitMoment(run: Run, random: SeededRandom): Promise<void> {
  const { time } = run;
  const [moment, hasCome] = random.pick(Object.entries(MOMENTS));
  deleteRouters(run, random);
  if (!(await comesTrue(run, () => membersOf(run).some(isPrepared), JOIN_MS))) return;
  for (let left = 500; left > 0 && !hasCome(run); left--) await time.root.clock.sleep(1);
  if (hasCome(run)) time.trace(`etcd is lost when ${moment}`);
}

async function moveOn(run: Run, random: SeededRandom): Promise<void> {
  const { world, kube, time } = run;
  const isLocked = membersOf(run).some(isPrepared);
  world.etcd = world.addEtcd(`etcd-${Math.round(time.nowMs)}`);
  const { endpoint } = world.etcd;
  time.trace(`the manifest names ${endpoint}`);
  kube.patch(RESOURCES.clusters, CLUSTER, {
    spec: { failover: { stateProvider: { etcd: { endpoints: [endpoint] } } } },
  });
  if (random.chance(0.3)) {
    await time.root.clock.sleep(random.integer(4000));
    restartSome(run, random);
  }
  const hasMoved = (): boolean =>
    membersOf(run).some(({ container }) => {
      const provider = stateProviderOf(container.instance?.config.active);
      return provider?.kind === 'etcd' && provider.endpoints.includes(endpoint);
    });
  assert.ok(
    await comesTrue(run, hasMoved, MOVE_MS),
    `The cluster has not left its lost etcd. ${describeCondition(conditionOf(run, 'UpToDate'))}`,
  );
  run.reach('a lost state provider is left after restarts');
  if (isLocked) run.reach('a lost state provider is left with a prepared change');
}

export const providerFaults: readonly Fault[] = [
  {
    name: 'lose-etcd',
    weight: 1,
    forMs: [2000, 20_000],
    suits: isStateful,
    async inject(run, random) {
      if (random.chance(0.6)) await awaitMoment(run, random);
      run.world.etcd.outage = random.pick(['refused', 'silent']);
      await run.time.root.clock.sleep(random.integer(3000));
      restartSome(run, random);
      return () => moveOn(run, random);
    },
  },
];
