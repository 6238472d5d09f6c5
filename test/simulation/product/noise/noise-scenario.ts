/** Registers the scenario `product-noise`. It loads the runtime and the operator only when a run needs them. */
import type { Scenario } from '../../scenario.ts';

export const noiseScenario: Scenario = {
  name: 'product-noise',
  run: async (seed, _script, logs) => (await import('./play-noise.ts')).playNoise(seed, logs),
};
