import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PersistentVolumeClaim } from '../../../api/kube-object.ts';
import type { ModelWorld } from '../../../testing/model-world.ts';
import { editSetSpec, settle, settledWorld, tell } from '../../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { resizeVolumes } from './resize-volumes.ts';

const SET = 'employees-storage-1';
const settled = settledWorld().snapshot();

interface Sizes {
  readonly wanted: string;
  readonly asked?: string;
  readonly present?: string;
  readonly phase?: string;
}

function withSizes({
  wanted,
  asked = '1Gi',
  present = '1Gi',
  phase = 'Bound',
}: Sizes): ClusterSnapshot {
  const own = settled.claims.filter(({ metadata }) => metadata.name.includes(SET));
  const claims = own.map(
    (claim): PersistentVolumeClaim => ({
      ...claim,
      spec: { ...claim.spec, resources: { requests: { storage: asked } } },
      status: { phase, capacity: { storage: present } },
    }),
  );
  return editSetSpec({ ...settled, claims }, SET, { volume: { size: wanted } });
}

function sizes(world: ModelWorld): readonly string[] {
  return world
    .snapshot()
    .claims.map(
      ({ metadata, spec }) => `${metadata.name} ${spec.resources?.requests?.['storage']}`,
    );
}

describe('resizeVolumes', () => {
  const resize = (size: string): readonly string[] => [
    `act ResizingVolumes: Resizing the volumes of ReplicaSet ${SET} to ${size}.`,
  ];
  const cases: readonly (Sizes & { readonly name: string; readonly want: readonly string[] })[] = [
    { name: 'leaves volumes alone that have their size', wanted: '1024Mi', want: [] },
    { name: 'grows them', wanted: '2Gi', want: resize('2Gi') },
    {
      name: 'waits until they have grown',
      wanted: '2Gi',
      asked: '2Gi',
      want: [
        `wait ResizingVolumes: PVC data-${SET}-0 is growing to 2Gi; see kubectl describe pvc/data-${SET}-0 for its progress.`,
      ],
    },
    {
      name: 'reverts a size that was never reached',
      wanted: '1Gi',
      asked: '9Gi',
      want: resize('1Gi'),
    },
    {
      name: 'leaves a volume that is too large to its replacement',
      wanted: '1Gi',
      asked: '2Gi',
      present: '2Gi',
      want: [],
    },
    {
      name: 'accepts a volume that is larger than requested',
      wanted: '2Gi',
      present: '5Gi',
      want: [],
    },
    { name: 'waits for nothing that has no volume yet', wanted: '2Gi', phase: 'Pending', want: [] },
  ];
  for (const { name, want, ...given } of cases) {
    it(name, () => assert.deepEqual(tell(resizeVolumes(withSizes(given))), want));
  }

  it('grows the volumes of a template, and those of pods that come later', () => {
    const world = settledWorld();
    world.editSpec((spec) => ({
      ...spec,
      replicaSets: spec.replicaSets.map((template) =>
        template.volume === undefined ? template : { ...template, volume: { size: '2Gi' } },
      ),
    }));
    settle(world);
    world.scale(SET, 3);
    settle(world);
    assert.deepEqual(sizes(world).toSorted(), [
      `data-${SET}-0 2Gi`,
      `data-${SET}-1 2Gi`,
      `data-${SET}-2 2Gi`,
      'data-employees-storage-2-0 2Gi',
      'data-employees-storage-2-1 2Gi',
    ]);
  });
});
