/** Plays one seed of each family of scenarios. `simulation.test.ts` plays more. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { howToReplay } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SeedPool } from './seed-pool.ts';

/** `simulation.test.ts` plays the earlier seeds of `product`. */
const SEED = 3;

describe('a few seeds of the simulation', () => {
  const pool = new SeedPool({ jobs: 1 });
  after(() => pool.close());

  for (const scenario of scenarios.filter(({ name }) => !name.includes('-'))) {
    it(`finds no violation in seed ${SEED} of the scenario ${scenario.name}`, async () => {
      const { violations } = await pool.play({ subject: scenario.name, seed: SEED });
      assert.deepEqual(violations, [], `${violations.join('\n')}\n${howToReplay(scenario, SEED)}`);
    });
  }
});
