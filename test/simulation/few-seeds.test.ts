/** Plays one seed of each family of scenarios, and two of `product`. `simulation.test.ts` plays more. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { howToReplay } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SeedPool } from './seed-pool.ts';

const SEEDS = [3];
const PRODUCT_SEEDS = [5, 6];

describe('a few seeds of the simulation', () => {
  const pool = new SeedPool({ jobs: 1 });
  after(() => pool.close());

  for (const scenario of scenarios.filter(({ name }) => !name.includes('-'))) {
    for (const seed of scenario.name === 'product' ? PRODUCT_SEEDS : SEEDS)
      it(`finds no violation in seed ${seed} of the scenario ${scenario.name}`, async () => {
        const { violations } = await pool.play({ subject: scenario.name, seed });
        assert.deepEqual(
          violations,
          [],
          `${violations.join('\n')}\n${howToReplay(scenario, seed)}`,
        );
      });
  }
});
