import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { HandleQueue } from './handle-queue.ts';

describe('a queue of handles', () => {
  for (const capacity of [1, 8, 1024]) {
    it(`behaves like a set, with room for ${capacity}`, () => {
      const random = new SeededRandom(capacity);
      const queue = new HandleQueue(capacity);
      const model = new Set<number>();
      const known = Array.from({ length: 3 * capacity }, () => 1 + random.integer(2 ** 32 - 1));
      const taken = new Uint32Array(Math.min(capacity, 5));
      let fullSteps = 0;
      for (let step = 0; step < 60_000; step++) {
        const handle = random.pick(known);
        if (random.chance(0.0001)) {
          queue.clear();
          model.clear();
        } else if (model.size === capacity) {
          fullSteps += 1;
          const oldest = [...model].slice(0, taken.length);
          assert.deepEqual([...taken.subarray(0, queue.takeOldest(taken))], oldest);
          for (const each of oldest) model.delete(each);
        } else if (model.has(handle) || random.chance(0.2)) {
          assert.equal(queue.delete(handle), model.delete(handle));
        } else {
          queue.add(handle);
          model.add(handle);
        }
      }
      const rest = new Uint32Array(capacity);
      assert.deepEqual([...rest.subarray(0, queue.takeOldest(rest))], [...model]);
      assert.ok(fullSteps > 100, `the queue was full in only ${fullSteps} steps`);
    });
  }
});
