/**
 * Plays the first seeds of every scenario, the seeds that once failed, and one planted bug for each family of checkers.
 * `npm run soak` plays all sampled seeds (see `sweep.ts`) and all planted bugs.
 *
 * `npm run simulate -- --scenario=NAME --seed=N` replays a seed, and `--runs=N` searches for failing ones.
 */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { after, describe, it } from 'node:test';
import { isSoak, onlyInSoak } from '../support/soak.ts';
import { knownSeeds } from './known-seeds.ts';
import { plantedBugs, SEEDS_FOR_A_BUG } from './planted-bugs.ts';
import { fixedScripts } from './product/fixed-scripts.ts';
import { sampledSeeds } from './sampled-seeds.ts';
import { addCounts, findBug, howToReplay } from './scenario.ts';
import { scenarioNamed, scenarios } from './scenarios.ts';
import { type SeedOutcome, SeedPool } from './seed-pool.ts';

const JOBS = Math.min(4, availableParallelism());
/** Every scenario plays at least this share of its sampled seeds. */
const SHARE = 0.03;
/** A seed of `product` takes up to half a minute, so a longer search would outlast the whole of CI. */
const SEEDS_FOR_A_PRODUCT_BUG = 12;

describe('the simulation', { concurrency: 1000 }, () => {
  const pool = new SeedPool({ jobs: JOBS });
  // This process plays one seed of each family of scenarios, which the others have played after further seeds.
  const program = new URL('fixtures/replay-worker.ts', import.meta.url);
  const replays = new SeedPool({ jobs: 1, program });
  after(() => {
    pool.close();
    replays.close();
  });

  async function assertWell(name: string, seed: number, script?: string): Promise<SeedOutcome> {
    const outcome = await pool.play({ subject: name, seed, script });
    const replay = howToReplay(
      scenarioNamed(name),
      seed,
      script === undefined ? {} : { script: `'${script}'` },
    );
    assert.equal(outcome.violations.length, 0, `${outcome.violations[0] ?? ''}\n${replay}`);
    assert.equal(outcome.counts['undecided histories'] ?? 0, 0, replay);
    return outcome;
  }

  for (const { scenario: name, shows, seeds, least = {} } of sampledSeeds) {
    const isReplayed = isSoak || !name.includes('-');
    const also = isReplayed ? '; and a seed produces the same run in any process' : '';
    it(`${name}: ${shows}${also}`, async () => {
      let seed = 1;
      let last = await assertWell(name, seed);
      const counts = { ...last.counts };
      const unseen = (): string[] => Object.keys(least).filter((what) => !counts[what]);
      while (seed < seeds && (seed + 1 <= seeds * SHARE || unseen().length > 0)) {
        last = await assertWell(name, ++seed);
        addCounts(counts, last.counts);
      }
      if (isReplayed)
        assert.deepEqual(await replays.play({ subject: name, seed }), last, `seed ${seed}`);
      assert.deepEqual(unseen(), [], JSON.stringify(counts));
    });
  }

  it('plays every scenario', () => {
    const names = sampledSeeds.map(({ scenario }) => scenario);
    assert.deepEqual(names.toSorted(), scenarios.map(({ name }) => name).toSorted());
  });

  for (const { scenario: name, seed, reason } of knownSeeds()) {
    it(`${name} passes with seed ${seed}: ${reason}`, async () => {
      await assertWell(name, seed);
    });
  }

  for (const { shows, script, seed = 1, counts = {}, reaches = [], isVariant } of fixedScripts) {
    it(`the product ${shows}`, isVariant === true ? onlyInSoak : {}, async () => {
      const outcome = await assertWell('product', seed, script);
      for (const [what, count] of Object.entries({ 'faults without a target': 0, ...counts }))
        assert.equal(outcome.counts[what] ?? 0, count, what);
      for (const situation of reaches) assert.ok(outcome.reached?.includes(situation), situation);
    });
  }

  const familyOf = (name: string): string | undefined => name.split(':')[0];
  const firstOfEachFamily = plantedBugs.filter(
    (bug) => bug === plantedBugs.find(({ name }) => familyOf(name) === familyOf(bug.name)),
  );
  for (const { name, from, finding } of firstOfEachFamily) {
    it(`finds the planted bug "${name}"`, async () => {
      const most = name.startsWith('product ') ? SEEDS_FOR_A_PRODUCT_BUG : SEEDS_FOR_A_BUG;
      const found = await findBug(pool.subject(name), finding, { from, most });
      assert.ok(found, `${most} seeds from ${from} on do not find it`);
    });
  }
});
