/** Steps that only edit the Cluster or ReplicaSet resources. The operator then carries out the change. */

import { despite, NOT_FOUND } from '../../support/wait-until.ts';
import { EVOLVING, RESTARTING, SCALING } from '../expected-errors.ts';
import { storageName } from '../manifest.ts';
import { untilPasses } from '../patience.ts';
import { fits } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';

function applyManifest({ cluster, manifest }: World): Promise<void> {
  return cluster.api.apply(manifest);
}

/** `sets:3` sets the number of storage replica sets. */
export const sets: Step = {
  name: 'sets',
  causes: () => SCALING,
  weight: 7,
  startsWork: true,
  choices: (shape) =>
    [2, 3]
      .filter((sets) => Math.abs(sets - shape.sets) === 1 && fits({ ...shape, sets }))
      .map(String),
  next: (_, count) => ({ sets: Number(count) }),
  run: applyManifest,
};

/** `replicas:1=2` scales the first storage replica set to two replicas. */
export const replicas: Step = {
  name: 'replicas',
  causes: () => SCALING,
  weight: 6,
  startsWork: true,
  choices: ({ replicated, replicas, sets }) =>
    [1, 2].slice(0, sets).map((set) => `${set}=${replicas + (replicated.includes(set) ? 0 : 1)}`),
  next({ replicated, replicas }, argument) {
    const [set = 0, count] = argument.split('=').map(Number);
    return {
      replicated:
        count === replicas + 1 ? [...replicated, set] : replicated.filter((n) => n !== set),
    };
  },
  async run(world, argument) {
    const [set = 0, count] = argument.split('=').map(Number);
    const scale = (): Promise<void> =>
      world.cluster.api.patch(`replicasets/${storageName(set)}`, { spec: { replicas: count } });
    // The previous step may have only just asked for this replica set.
    await untilPasses(storageName(set), despite([NOT_FOUND], scale));
  },
};

/** Changes a section in `spec.config`. */
export const setting: Step = {
  name: 'setting',
  weight: 4,
  startsWork: true,
  choices: () => [''],
  next: (shape) => ({ setting: shape.setting + 1 }),
  run: applyManifest,
};

export const rollout: Step = {
  name: 'rollout',
  causes: () => RESTARTING,
  weight: 1,
  startsWork: true,
  choices: () => [''],
  next: ({ imageTag }) => ({ imageTag: imageTag + 1 }),
  run: applyManifest,
};

/** Rolls out a version of the application that has one more migration. */
export const migrate: Step = {
  name: 'migrate',
  causes: () => EVOLVING,
  weight: 2,
  startsWork: true,
  choices: () => [''],
  next: ({ imageTag, migrations }) => ({ imageTag: imageTag + 1, migrations: migrations + 1 }),
  run: applyManifest,
};

/** Rolls out a version of the application that declares one more field and index. */
export const declare: Step = {
  ...migrate,
  name: 'declare',
  weight: 2,
  next: ({ imageTag, declared }) => ({ imageTag: imageTag + 1, declared: declared + 1 }),
};

/** Points `spec.backup` at an empty directory. */
export const moveDestination: Step = {
  name: 'move-destination',
  causes: () => RESTARTING,
  weight: 2,
  choices: ({ isDestinationDown, isEtcdDown }) => onlyIf(!isDestinationDown && !isEtcdDown),
  next: ({ destination }) => ({ destination: destination + 1 }),
  run(world) {
    world.listed = [];
    return applyManifest(world);
  },
};
