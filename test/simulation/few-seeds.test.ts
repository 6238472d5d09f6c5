/** Plays one seed of each family of scenarios. `simulation.test.ts` plays more. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { howToReplay } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SeedPool } from './seed-pool.ts';

const SEED = 3;
/** A script that a seed draws takes too long for the quick tests. */
const SCRIPTS: Readonly<Record<string, string>> = { product: 'sets=1 routers=1; crash-leader 3s' };

describe('a few seeds of the simulation', () => {
  const pool = new SeedPool({ jobs: 1 });
  after(() => pool.close());

  for (const scenario of scenarios.filter(({ name }) => !name.includes('-'))) {
    it(`finds no violation in seed ${SEED} of the scenario ${scenario.name}`, async () => {
      const script = SCRIPTS[scenario.name];
      const { violations } = await pool.play({ subject: scenario.name, seed: SEED, script });
      const replay = howToReplay(
        scenario,
        SEED,
        script === undefined ? {} : { script: `'${script}'` },
      );
      assert.deepEqual(violations, [], `${violations.join('\n')}\n${replay}`);
    });
  }
});
