/** The step `stalled` waits for the outcome of an edit after which pods cannot start. */
import assert from 'node:assert/strict';
import { holdsFor, untilPasses } from '../../../lifecycle/patience.ts';
import type { Shape } from '../../../lifecycle/shape.ts';
import { onlyIf, type Step } from '../../../lifecycle/step.ts';
import type { World } from '../../../lifecycle/world.ts';
import { fieldOf } from './edit.ts';

const CAUSES = /^(RolloutFailed|RolledBack|PodCrashing|ImageUnavailable)$/;

function mustStall(shape: Shape): boolean {
  const isHeld = fieldOf(shape, 'pace') === 'paused' || fieldOf(shape, 'hibernate') === 'true';
  return fieldOf(shape, 'pods') !== 'work' && !isHeld;
}

/** Requires `Stalled` to name a pod that cannot start, and to keep doing so. */
export const stalled: Step = {
  name: 'stalled',
  weight: 0,
  startsWork: true,
  choices: (shape) => onlyIf(mustStall(shape)),
  run: (world) => untilPasses('Stalled', () => holdsFor(() => requireStall(world))),
};

async function requireStall({ cluster }: World): Promise<void> {
  await cluster.requireConditions({ Stalled: 'True' });
  const { status } = await cluster.resource();
  const { reason = '', message = '' } =
    status?.conditions?.find(({ type }) => type === 'Stalled') ?? {};
  assert.match(reason, CAUSES, `Stalled does not name the cause: ${reason}: ${message}`);
  assert.match(message, /\bPod shop-/);
}
