import { isCalm } from '../shape.ts';
import { onlyIf, type Step } from '../step.ts';

/** Writes the reference space and waits for its copies. Every key must then read the write at once. */
export const writeReference: Step = {
  name: 'reference',
  weight: 6,
  choices: (shape) => onlyIf(isCalm(shape)),
  async run({ workload }) {
    await workload.rates.raise();
    await workload.rates.readAll();
  },
};
