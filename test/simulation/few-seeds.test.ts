/** Plays one seed of each family of scenarios in `npm test`. `simulation.test.ts` plays more, and all scenarios. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { howToReplay } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SeedPool } from './seed-pool.ts';

const SEED = 3;

describe('one seed of the simulation', () => {
  const pool = new SeedPool({ jobs: 1 });
  after(() => pool.close());

  for (const scenario of scenarios.filter(({ name }) => !name.includes('-'))) {
    it(`finds no violation in the scenario ${scenario.name}`, async () => {
      const { violations } = await pool.play({ subject: scenario.name, seed: SEED });
      assert.deepEqual(violations, [], `${violations.join('\n')}\n${howToReplay(scenario, SEED)}`);
    });
  }
});
