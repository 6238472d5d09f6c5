/** Plays one seed of each family of scenarios. `simulation.test.ts` plays more. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { howToReplay } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SeedPool } from './seed-pool.ts';

const SEED = 3;
/** `simulation.test.ts` plays the earlier seeds of `product`. */
const PRODUCT_SEED = 5;

describe('a few seeds of the simulation', () => {
  const pool = new SeedPool({ jobs: 1 });
  after(() => pool.close());

  for (const scenario of scenarios.filter(({ name }) => !name.includes('-'))) {
    const seed = scenario.name === 'product' ? PRODUCT_SEED : SEED;
    it(`finds no violation in seed ${seed} of the scenario ${scenario.name}`, async () => {
      const { violations } = await pool.play({ subject: scenario.name, seed });
      assert.deepEqual(violations, [], `${violations.join('\n')}\n${howToReplay(scenario, seed)}`);
    });
  }
});
