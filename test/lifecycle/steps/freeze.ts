import assert from 'node:assert/strict';
import { FAILING_OVER } from '../expected-errors.ts';
import { podsOf, storageName } from '../manifest.ts';
import { describeCondition } from '../operated-cluster.ts';
import { STATUS_LAG_MS, untilPasses } from '../patience.ts';
import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';

/**
 * `freeze:2` sends SIGSTOP to every instance of the second storage replica set, until the status has reported the outage
 * that clients see.
 */
export const freeze: Step = {
  name: 'freeze',
  causes: () => [FAILING_OVER],
  weight: 4,
  choices: (shape) => onlyIf(isCalm(shape), ['1', '2', '3'].slice(0, shape.sets)),
  async run({ cluster, workload, shape }, set) {
    const name = storageName(Number(set));
    const pods = podsOf(shape, Number(set));
    const isReported = async (): Promise<void> => {
      for (const [type, status] of Object.entries({ Ready: 'False', Degraded: 'True' })) {
        const condition = await cluster.condition(type);
        assert.ok(
          condition?.status === status && condition.message.includes(name),
          describeCondition(condition),
        );
      }
    };
    for (const pod of pods) cluster.signal(pod, 'pause');
    try {
      const [error] = await Promise.all([
        workload.probe(),
        untilPasses(`the outage of ${name} to be reported`, isReported, STATUS_LAG_MS),
      ]);
      assert.ok(error !== undefined, `${name} is frozen, but all writes succeed.`);
    } finally {
      for (const pod of pods) cluster.signal(pod, 'resume');
    }
  },
};
