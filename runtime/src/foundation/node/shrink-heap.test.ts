import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { garbageLimit } from './shrink-heap.ts';

describe('a limit on garbage', () => {
  it('collects once it is reached', async () => {
    const garbage = new WeakRef({});
    await nextTurn();
    garbageLimit(0)();
    assert.equal(garbage.deref(), undefined);
  });
});
