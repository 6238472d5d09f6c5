import assert from 'node:assert/strict';
import path from 'node:path';
import { it } from 'node:test';
import { build } from 'rolldown';

it("the browser client's bundle has only its own folder, and nothing of Node", async () => {
  const folder = path.resolve(import.meta.dirname, '../../runtime/src/browser');
  const { output } = await build({
    input: path.join(folder, 'index.ts'),
    platform: 'browser',
    tsconfig: false,
    write: false,
    output: { minify: true },
  });
  const [{ code, imports, moduleIds }] = output;
  assert.deepEqual(imports, []);
  assert.deepEqual(new Set(moduleIds.map((id) => path.dirname(id))), new Set([folder]));
  assert.doesNotMatch(code, /\b(process|Buffer|require|global|setImmediate)\b|node:/);
  assert.ok(code.length < 17_000, `the bundle has ${code.length} bytes`);
});
