import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { it } from 'node:test';
import { build } from 'rolldown';

it("the browser client's bundle has only its own folder and the backoff, and nothing of Node", async () => {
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
  const foreign = moduleIds.filter((id) => path.dirname(id) !== folder);
  assert.deepEqual(foreign, [path.resolve(folder, '../foundation/backoff.ts')]);
  assert.doesNotMatch(code, /\b(process|Buffer|require|global|setImmediate)\b|node:/);
  assert.ok(code.length < 20_500, `the bundle has ${code.length} bytes`);
});

/** Node has these, so other tests would not notice them. Safari 16.0 lacks them, according to `@mdn/browser-compat-data`. */
const AFTER_SAFARI_16 =
  /AbortSignal\.any|Promise\.(withResolvers|try)|\.(groupBy|fromAsync|canParse|toArray|union|intersection|difference|isSubsetOf)\(|\.(keys|values|entries)\(\)\.(?!next)|Symbol\.(asyncD|d)ispose|\(\?<[=!]/;

it('the browser client needs no syntax and no common API that Safari 16 lacks', async () => {
  const input = path.resolve(import.meta.dirname, '../../runtime/src/browser/index.ts');
  const codeFor = async (target: string): Promise<string> =>
    (await build({ input, tsconfig: false, write: false, transform: { target } })).output[0].code;
  const code = await codeFor('esnext');
  assert.equal(AFTER_SAFARI_16.exec(code)?.[0], undefined);
  assert.equal(await codeFor('safari16'), code);
});

it('the React hooks import only React, and have no copy of the client', async () => {
  const { output } = await build({
    input: path.resolve(import.meta.dirname, '../../runtime/src/browser/react/index.ts'),
    external: /^[@\w]/,
    tsconfig: false,
    write: false,
    output: { minify: true },
  });
  const [{ code, imports }] = output;
  assert.deepEqual(imports, ['react']);
  assert.doesNotMatch(code, /ApiError|fetch/);
  assert.doesNotMatch(code, AFTER_SAFARI_16);
  assert.ok(code.length < 7000, `the bundle has ${code.length} bytes`);
});

it('the package @tonearm/client can be bundled, because it reaches no library of the server', () => {
  const script = `import { bundleClient } from './scripts/bundle/bundle-client.mjs';
    console.log(...(await bundleClient()).get('third-party-licenses.txt').match(/(?<=^## )\\S+/gm));`;
  const options = { cwd: path.resolve(import.meta.dirname, '../..'), encoding: 'utf8' } as const;
  const libraries = execFileSync(process.execPath, ['--input-type=module', '-e', script], options);
  assert.equal(libraries, '@noble/hashes leven zod\n');
});
