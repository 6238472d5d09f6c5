import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formatPlan, parsePlan, randomPlan } from './plan.ts';
import { fits } from './shape.ts';
import { steps } from './steps/all.ts';

describe('a lifecycle plan', () => {
  const plans = Array.from({ length: 40 }, (_, seed) => randomPlan(seed, 25));

  const fullPlans = Array.from({ length: 40 }, (_, seed) => randomPlan(seed, 25, true));

  it('is replayed from its seed and from its printed steps', () => {
    for (const [seed, plan] of plans.entries()) {
      assert.deepEqual(randomPlan(seed, 25), plan);
      assert.deepEqual(parsePlan(formatPlan(plan)), plan);
    }
    for (const plan of fullPlans) assert.deepEqual(parsePlan(formatPlan(plan), true), plan);
  });

  it('uses every step within a few seeds', () => {
    assert.deepEqual(
      new Set([...plans, ...fullPlans].flat().map(({ step }) => step)),
      new Set(steps),
    );
  });

  it('asks only for shapes and restores that the data fits', () => {
    assert.ok(fullPlans.flat().every(({ shape }) => fits(shape)));
    assert.throws(() => parsePlan('fill:add,sets:2'), /not possible/);
    assert.throws(() => parsePlan('fill:add,delete,sets:2,restore:after-1'), /restore:after-2/);
    assert.throws(() => parsePlan('fill:delete,restore:backup'), /restore:latest/);
    assert.equal(parsePlan('fill:add,delete,sets:2,backup,restore:backup').length, 5);
  });

  it('excuses the cluster from settling only while work waits for etcd', () => {
    const plan = parsePlan('etcd-down write sets:3 config etcd-up:resume sets:2+ etcd-down');
    assert.deepEqual(
      plan.map(({ shape }) => shape.isStalled),
      [false, false, true, true, false, false, true],
    );
  });

  it('names a step that cannot be played', () => {
    assert.throws(
      () => parsePlan('write,fly'),
      /Step 2, "fly": the steps are write, mutate, reference/,
    );
    assert.throws(() => parsePlan('destination-up'), /not possible after the steps before it/);
    assert.throws(() => parsePlan('sets:2'), /write sets:3/);
    assert.throws(() => parsePlan('write,restore:after-2'), /restore:after-1/);
    assert.throws(() => parsePlan('write+,write'), /no step can overlap with it/);
  });
});
