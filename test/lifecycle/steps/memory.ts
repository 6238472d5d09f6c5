/** Steps that fill and free the storages' memory, and that change its limit. */
import assert from 'node:assert/strict';
import { FULL_CHUNKS } from '../ballast.ts';
import { awaitSettled } from '../checks/settled.ts';
import { MEMORY_FULL, RESTARTING, SCALING } from '../expected-errors.ts';
import { fits, isCalm, isSmallest, LIMITS_MIB, type Shape } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';
import type { World } from '../world.ts';

/** The words with which `MEMORY_FULL` gives each piece of advice. */
const ADVICE: Readonly<Record<string, RegExp>> = {
  delete: /delete rows/i,
  raise: /raise/i,
  add: /add (a )?replica set/i,
};
/** Enough chunks to reach every replica set, and more than a full one could take by chance. */
const PROOF_CHUNKS = 40;

/** These steps need a working archive, so that no later restore goes back to data that no longer fits. */
function canResize(shape: Shape): boolean {
  return isCalm(shape) && !shape.isDestinationDown;
}

function resized({ steps }: Shape, changes: Partial<Shape>): Partial<Shape> {
  return { ...changes, resizedStep: steps + 1, isBackupOutdated: true };
}

/** Writes until `MEMORY_FULL`, follows one piece of the error's advice, and then writes rows of another size. */
export const fill: Step = {
  name: 'fill',
  causes: (remedy) => (remedy === 'add' ? SCALING : remedy === 'raise' ? RESTARTING : []),
  weight: 0,
  weightIfFull: 30,
  choices: (shape) =>
    onlyIf(canResize(shape), isSmallest(shape) ? Object.keys(ADVICE) : ['delete']),
  next(shape, advice) {
    if (advice === 'delete') return resized(shape, { data: 'full' });
    const room = advice === 'add' ? { sets: 3 } : { limitMib: LIMITS_MIB.large };
    return resized(shape, { data: 'overfull', ...room });
  },
  run: (world, advice) =>
    world.withFault([MEMORY_FULL], async () => {
      const { cluster, workload } = world;
      const { message } = await workload.ballast.fillUp();
      world.tell(message);
      assert.match(message, ADVICE[advice]!);
      if (advice === 'delete') {
        await replaceHalf(world);
        return;
      }
      await cluster.api.apply(world.manifest);
      await awaitSettled(world);
      await workload.ballast.add(PROOF_CHUNKS);
    }),
};

/** Deletes half of a full cluster's rows, or more if it is overfull, and fills the freed memory with rows of another size. */
export const deleteRows: Step = {
  name: 'delete',
  weight: 0,
  weightIfFull: 14,
  choices: (shape) => onlyIf(canResize(shape) && shape.data !== 'little'),
  next: (shape) => resized(shape, { data: 'full' }),
  run: (world) => world.withFault([MEMORY_FULL], () => replaceHalf(world)),
};

async function replaceHalf({ workload: { ballast } }: World): Promise<void> {
  const half = Math.floor(FULL_CHUNKS / 2);
  await ballast.thinTo(half);
  await ballast.add(half);
}

/** Raises the memory limit, or lowers it if the data fits. */
export const resize: Step = {
  name: 'resize',
  causes: () => RESTARTING,
  weight: 0,
  weightIfFull: 14,
  startsWork: true,
  choices: (shape) => onlyIf(canResize(shape) && fits({ ...shape, limitMib: otherLimit(shape) })),
  next: (shape) => resized(shape, { limitMib: otherLimit(shape) }),
  run: ({ cluster, manifest }) => cluster.api.apply(manifest),
};

function otherLimit({ limitMib }: Shape): number {
  return limitMib === LIMITS_MIB.small ? LIMITS_MIB.large : LIMITS_MIB.small;
}
