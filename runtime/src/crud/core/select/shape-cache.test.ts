import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SHAPES_MAX, ShapeCache } from './shape-cache.ts';

describe('a cache of shapes', () => {
  it('tells apart keys that begin alike', () => {
    const cache = new ShapeCache<object>();
    const keys = [[], [undefined], [undefined, 1], [undefined, '1'], ['a'], ['a', undefined]];
    for (const key of keys) {
      assert.equal(cache.get(key), undefined);
      cache.set(key, key);
    }
    for (const key of keys) assert.equal(cache.get([...key]), key);
  });

  it('keeps a bounded number of shapes, and always the latest', () => {
    const cache = new ShapeCache<object>();
    const keys = Array.from({ length: 3 * SHAPES_MAX + 1 }, (_, at) => [`path.${at}`]);
    for (const key of keys) assert.equal(cache.get(cache.set(key, key) as unknown[]), key);
    assert(keys.filter((key) => cache.get(key) !== undefined).length <= SHAPES_MAX);
  });

  it('keeps no long key', () => {
    const cache = new ShapeCache<object>();
    for (const key of [['x'.repeat(1000)], Array.from({ length: 1000 }, () => 0)]) {
      assert.equal(cache.set(key, key), key);
      assert.equal(cache.get(key), undefined);
    }
  });
});
