/** The steps that a script may contain: those of the lifecycle test that need no real process, and a few more. */

import { setTimeout as sleep } from 'node:timers/promises';
import { RESTARTING } from '../../lifecycle/expected-errors.ts';
import { storageName } from '../../lifecycle/manifest.ts';
import { isCalm } from '../../lifecycle/shape.ts';
import { onlyIf, type Step } from '../../lifecycle/step.ts';
import { backup } from '../../lifecycle/steps/backup.ts';
import { config, refuse, schema } from '../../lifecycle/steps/config.ts';
import { evolve } from '../../lifecycle/steps/evolve.ts';
import { freeze } from '../../lifecycle/steps/freeze.ts';
import { kill } from '../../lifecycle/steps/kill.ts';
import { loseSet } from '../../lifecycle/steps/lose-set.ts';
import { deleteRows, fill, resize } from '../../lifecycle/steps/memory.ts';
import { hibernate, readOnly } from '../../lifecycle/steps/modes.ts';
import { mutate } from '../../lifecycle/steps/mutate.ts';
import { destinationDown, destinationUp, etcdDown, etcdUp } from '../../lifecycle/steps/outages.ts';
import { writeReference } from '../../lifecycle/steps/reference.ts';
import { restore } from '../../lifecycle/steps/restore.ts';
import { restoreKey } from '../../lifecycle/steps/restore-key.ts';
import { withSpec } from '../../lifecycle/steps/site.ts';
import {
  declare,
  migrate,
  moveDestination,
  replicas,
  rollout,
  sets,
  setting,
} from '../../lifecycle/steps/spec.ts';
import { squeeze } from '../../lifecycle/steps/squeeze.ts';
import { write } from '../../lifecycle/steps/write.ts';
import { ignoring, NOT_FOUND } from '../../support/wait-until.ts';
import { edit } from './edits/edit.ts';
import { stalled } from './edits/stalled.ts';

const NAP_MS = 15_000;
/** These arguments of `hibernate` and `read-only` run the `tonearm` command, or repeat what `edit` covers. */
const LEFT_OUT: readonly string[] = ['import', 'restart', 'no-sets'];

/** Sets `spec.hibernate`, and clears it again however far the operator has got. */
const nap: Step = {
  name: 'nap',
  causes: () => RESTARTING,
  weight: 2,
  choices: () => [''],
  async run({ cluster, manifest, random }) {
    await cluster.api.apply(withSpec(manifest, { hibernate: true }));
    await sleep(random.integer(NAP_MS));
    await cluster.api.apply(manifest);
  },
};

/** Unlike on real processes, a cluster may also shrink to one replica set, which is the cheapest way to remove one. */
const anySets: Step = {
  ...sets,
  weight: 12,
  choices: (shape) => [
    ...sets.choices(shape),
    ...onlyIf(shape.sets === 2 && shape.data === 'little', ['1', '1']),
  ],
  next: ({ replicated, removedReplicated = [] }, count) => ({
    sets: Number(count),
    replicated: replicated.filter((set) => set <= Number(count)),
    removedReplicated: [...removedReplicated, ...replicated.filter((set) => set > Number(count))],
  }),
  async run(world, count) {
    await sets.run(world, count);
    // A set keeps its size if this step has cancelled its removal, and otherwise starts anew. The checks need one size.
    const { removedReplicated = [], replicated, replicas: size } = world.shape;
    for (const set of new Set(removedReplicated)) {
      if (set > Number(count) || replicated.includes(set)) continue;
      await world.cluster.api
        .patch(`replicasets/${storageName(set)}`, { spec: { replicas: size } })
        .catch(ignoring(NOT_FOUND));
    }
  },
};

/** These steps may overlap with faults and with each other. */
export const edits: readonly Step[] = [
  anySets,
  replicas,
  ...[rollout, declare, resize].map((step) => ({ ...step, weight: 1 })),
  ...[migrate, evolve, nap, setting, config, mutate].map((step) => ({ ...step, weight: 2 })),
  { ...backup, weight: 4 },
].map((step) => ({ ...step, startsWork: true }));

/** These steps assert how a healthy cluster responds, so each is a round of its own. */
export const procedures: readonly Step[] = [
  ...[hibernate, readOnly, loseSet, moveDestination, writeReference, schema, refuse],
  { ...restore, weight: 24 },
].map((step) => ({
  ...step,
  choices: (shape) =>
    onlyIf(
      isCalm(shape),
      step.choices(shape).filter((one) => !LEFT_OUT.includes(one)),
    ),
}));

/** Waits until the replica sets have all their copies again, so that the next fault has something to break. */
const regain: Step = {
  name: 'regain',
  weight: 0,
  startsWork: true,
  choices: () => [''],
  run: () => undefined,
};

/** Seeds draw only edits and procedures. Faults cover the outages, and filling a cluster takes long. */
export const steps: readonly Step[] = [
  ...edits,
  ...procedures,
  ...[kill, freeze, destinationDown, destinationUp, etcdDown, etcdUp],
  ...[write, fill, deleteRows, squeeze, restoreKey],
  ...[edit, stalled, regain],
];

/** `idle 600s` lets the time pass without load. */
export const idle: Step = {
  name: 'idle',
  weight: 0,
  isQuiet: true,
  choices: () => [''],
  run: (_, seconds) => sleep(1000 * Number(seconds)),
};
