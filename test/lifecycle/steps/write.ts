import assert from 'node:assert/strict';
import { CLIENT_TIMEOUT_MS, messageOf } from '../patience.ts';
import { onlyIf, type Step } from '../step.ts';

const BATCHES = 4;
const BATCH_ROWS = 50;

/** Sends a burst of writes and deletes. A cluster with no change in progress must acknowledge all of them. */
export const write: Step = {
  name: 'write',
  weight: 8,
  choices: ({ isStalled }) => onlyIf(!isStalled),
  async run({ workload, wasBusy }) {
    for (let batch = 0; batch < BATCHES; batch++) {
      const [error] = await workload.writeMany(BATCH_ROWS, CLIENT_TIMEOUT_MS);
      assert.ok(wasBusy || error === undefined, `A write failed: ${messageOf(error)}`);
    }
  },
};
