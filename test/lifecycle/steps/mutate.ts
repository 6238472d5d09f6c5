import assert from 'node:assert/strict';
import { CLIENT_TIMEOUT_MS, messageOf } from '../patience.ts';
import { onlyIf, type Step } from '../step.ts';
import { ACCOUNTS } from '../workload.ts';

const MUTATIONS = 50;
const AWAITED = 8;

/**
 * Resends earlier mutations with their idempotency keys, and then makes new ones. A resent mutation must not run again,
 * even if its bucket has moved. Some more mutations wait for their jobs, or for the compensation of one that dies.
 */
export const mutate: Step = {
  name: 'mutate',
  weight: 6,
  choices: ({ isStalled }) => onlyIf(!isStalled),
  async run({ workload, wasBusy }) {
    if (!wasBusy) await workload.repeatMutations();
    const errors = await Promise.all([
      workload.writeMany(MUTATIONS, CLIENT_TIMEOUT_MS, ACCOUNTS),
      ...Array.from({ length: AWAITED }, (_, at) => workload.openAwaited(at % 2 === 0)),
    ]);
    const error = errors.flat().find((one) => one !== undefined);
    assert.ok(wasBusy || error === undefined, `A mutation failed: ${messageOf(error)}`);
  },
};
