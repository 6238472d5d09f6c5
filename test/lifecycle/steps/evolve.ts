import assert from 'node:assert/strict';
import { checkJobs } from '../checks/jobs-and-streams.ts';
import { awaitSettled } from '../checks/settled.ts';
import { EVOLVING } from '../expected-errors.ts';
import { imageOf } from '../manifest.ts';
import { untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import type { Step } from '../step.ts';
import type { World } from '../world.ts';

interface Pod {
  readonly spec: { readonly containers: readonly { readonly image: string }[] };
  readonly status?: { readonly conditions?: readonly { type: string; status: string }[] };
}

/**
 * Rolls out a version that renames a field and a job, adds a field with a default, and retires an earlier one.
 * `evolve:back` first rolls it back halfway.
 */
export const evolve: Step = {
  name: 'evolve',
  causes: () => EVOLVING,
  weight: 4,
  startsWork: true,
  choices: (shape) => (isCalm(shape) ? ['', 'back'] : ['']),
  next: ({ imageTag, evolved }) => ({ imageTag: imageTag + 1, evolved: evolved + 1 }),
  async run(world, argument) {
    if (argument === 'back') await rollBackHalfway(world);
    await world.cluster.api.apply(world.manifest);
    world.count('evolutions');
  },
};

async function rollBackHalfway(world: World): Promise<void> {
  const { cluster, shape, workload } = world;
  await cluster.api.apply(world.manifest);
  await untilPasses('a pod with the new code', async () => {
    const ready = (await cluster.api.list<Pod>('pods')).filter(({ status }) =>
      status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True'),
    );
    assert.ok(ready.some(({ spec }) => spec.containers[0]?.image === imageOf(shape)));
  });
  await cluster.api.apply(world.earlierManifest);
  await awaitSettled(world, { ...shape, imageTag: shape.imageTag - 1 });
  await workload.stopLoad();
  await checkJobs(world);
  workload.startLoad();
}
