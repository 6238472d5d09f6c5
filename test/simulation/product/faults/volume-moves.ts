/** Manifest edits after which the operator replaces every storage's volumes. A second fault meets those replacements. */
import assert from 'node:assert/strict';
import { RESOURCES } from '@tonearm/operator/internal/api';
import { CLUSTER } from '../../../lifecycle/manifest.ts';
import { describeCondition } from '../../../lifecycle/operated-cluster.ts';
import { withSpec } from '../../../lifecycle/steps/site.ts';
import { noteRepair, strandedRepairOf } from '../checks/repairs.ts';
import { conditionOf, setsOf } from '../checks/truth.ts';
import type { Fault, Run } from '../run.ts';
import { aimed, comesTrue, isWhole } from './targets.ts';

/** This covers the kubelet's backoff after a second fault. */
const MEMBER_MS = 90_000;
const REVERTED_SHARE = 0.3;
const REVERT_MS = 30_000;

/** Each returns the fields that the storages' template gets. */
const EDITS: Readonly<Record<string, (run: Run) => object | Promise<object>>> = {
  class: ({ time }) => ({ volume: { size: '1Gi', storageClassName: `fast-${time.nowMs | 0}` } }),
  size: () => ({ volume: { size: '768Mi' } }),
  pool: async (run) => ({ podTemplate: { spec: { nodeSelector: await addPool(run) } } }),
};

async function addPool(run: Run): Promise<Record<string, string>> {
  const { kube, lifecycle } = run;
  const labels = { pool: `from-${kube.nodes.length}` };
  for (let left = lifecycle.shape.replicas + 1; left > 0; left--) {
    const { name } = kube.addNode();
    await comesTrue(run, () => kube.get(RESOURCES.nodes, name) !== undefined);
    kube.patch(RESOURCES.nodes, name, { metadata: { labels } });
  }
  return labels;
}

function edited(manifest: object, fields: object): object {
  const { spec } = manifest as { spec: { rollout: object; replicaSets: { name: string }[] } };
  return withSpec(manifest, {
    rollout: { ...spec.rollout, replaceVolumes: true },
    replicaSets: spec.replicaSets.map((one) =>
      one.name === 'router' ? one : { ...one, ...fields },
    ),
  });
}

function volumesOf({ kube }: Run): readonly string[] {
  return kube.list(RESOURCES.claims).flatMap(({ spec }) => spec.volumeName ?? []);
}

/** A replica set that has lost its last copy needs a person, who acts only after the faults have ended. */
async function awaitMove(run: Run, before: readonly string[]): Promise<void> {
  const { kube } = run;
  const needsPerson = (): boolean => setsOf(run).some((set) => strandedRepairOf(run, set));
  const isDone = (): boolean =>
    volumesOf(run).every((name) => !before.includes(name)) &&
    kube.get(RESOURCES.clusters, CLUSTER)?.status?.volumeMoves === undefined;
  const hasEnded = await comesTrue(
    run,
    () => isDone() || needsPerson(),
    MEMBER_MS * (before.length + 1),
  );
  assert.ok(
    hasEnded,
    `The volumes have not moved. ${describeCondition(conditionOf(run, 'UpToDate'))}`,
  );
  if (!isDone()) return;
  const deleted = before.filter((name) => kube.get(RESOURCES.volumes, name) === undefined);
  assert.deepEqual(deleted, [], 'Old PersistentVolumes were not retained.');
  run.reach('all volumes follow an edit of the manifest');
}

export const volumeMoveFaults: readonly Fault[] = Object.entries(EDITS).flatMap(([name, edit]) =>
  aimed(
    `move-volumes-to-${name}`,
    ['leader'],
    // The operator begins with the first replica set, so that is the one for a second fault.
    {
      weight: 1,
      forMs: [500, 1000],
      where: ({ set }, run) => set.name.endsWith('-1') && isWhole(run),
    },
    async ({ set }, run, random) => {
      const { kube, lifecycle, time } = run;
      const members = setsOf(run).flatMap(({ pods }) => pods.map((pod) => `data-${pod}`));
      const before = members.flatMap(
        (pvc) => kube.get(RESOURCES.claims, pvc)?.spec.volumeName ?? [],
      );
      noteRepair(run, set);
      kube.apply(edited(lifecycle.manifest, await edit(run)));
      const revertMs = random.chance(REVERTED_SHARE) ? random.integer(REVERT_MS) : undefined;
      return async () => {
        await (revertMs === undefined ? awaitMove(run, before) : time.root.clock.sleep(revertMs));
        // The other steps apply this manifest, which every volume matches, wherever the move has left it.
        time.trace('the edit is reverted');
        kube.apply(lifecycle.manifest);
      };
    },
  ),
);
