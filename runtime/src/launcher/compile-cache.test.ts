import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { CACHE_BYTES_MAX, compileCacheVariables } from './compile-cache.ts';

function setUp(t: TestContext) {
  const root = fs.mkdtempSync(path.join(tmpdir(), 'tonearm-cache-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const env = { TONEARM_WORKDIR: path.join(root, 'data') };
  return { root, env, cache: path.join(root, 'data/compile-cache') };
}

describe("an instance's compile cache", () => {
  it('is a private folder in the data directory, which is emptied when it has grown too large', (t) => {
    const { env, cache } = setUp(t);
    assert.deepEqual(compileCacheVariables(env), { NODE_COMPILE_CACHE: cache });
    for (const folder of [cache, env.TONEARM_WORKDIR])
      assert.equal(fs.statSync(folder).mode & 0o777, 0o700);
    const entry = path.join(cache, 'v24/entry');
    fs.mkdirSync(path.dirname(entry));
    fs.writeFileSync(entry, 'code');
    compileCacheVariables(env);
    assert.equal(fs.existsSync(entry), true);
    fs.truncateSync(entry, CACHE_BYTES_MAX + 1);
    assert.deepEqual(compileCacheVariables(env), { NODE_COMPILE_CACHE: cache });
    assert.deepEqual(fs.readdirSync(cache), []);
  });

  it("is left to the user's own variables", (t) => {
    const { env } = setUp(t);
    for (const own of [{ NODE_COMPILE_CACHE: '/elsewhere' }, { NODE_DISABLE_COMPILE_CACHE: '1' }])
      assert.deepEqual(compileCacheVariables({ ...env, ...own }), {});
    assert.deepEqual(compileCacheVariables({}), {});
    assert.equal(fs.existsSync(env.TONEARM_WORKDIR), false);
  });

  it('is not used if anybody can write to it, if it is a link, or if it cannot be created', (t) => {
    const { root, env, cache } = setUp(t);
    compileCacheVariables(env);
    fs.chmodSync(cache, 0o777);
    assert.deepEqual(compileCacheVariables(env), {});
    fs.rmdirSync(cache);
    fs.symlinkSync(root, cache);
    assert.deepEqual(compileCacheVariables(env), {});
    fs.writeFileSync(path.join(root, 'file'), '');
    assert.deepEqual(compileCacheVariables({ TONEARM_WORKDIR: path.join(root, 'file') }), {});
  });
});
