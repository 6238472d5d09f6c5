/**
 * Builds what the tests start: the runtime's real bundle, and a bundle of the CLI with the operator. The second is not
 * shipped. It only spares each of the tests' commands the loading of hundreds of files.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';
import { bundleRuntime } from './bundle/bundle-runtime.mjs';
import { writeBundle } from './bundle/write-bundle.mjs';

const root = path.resolve(import.meta.dirname, '..');

/** Lets each module find files from the location of its source. */
const keepLocations = {
  name: 'keep-locations',
  transform: {
    filter: { id: /\.ts$/, code: /import\.meta/ },
    handler(code, id) {
      const meta = { url: pathToFileURL(id).href, filename: id, dirname: path.dirname(id) };
      return code.replace(/import\.meta\.(url|filename|dirname)/g, (_, key) =>
        JSON.stringify(meta[key]),
      );
    },
  },
};

async function bundleCli() {
  const build = await rolldown({
    cwd: root,
    input: { main: 'cli/src/main.ts', 'kubectl/bin': 'cli/src/kubectl/bin.ts' },
    platform: 'node',
    tsconfig: false,
    transform: { target: 'node24' },
    resolve: { conditionNames: ['source', 'node', 'import', 'default'] },
    external: (id, importer) =>
      importer !== undefined && /^(?!@tonearm\/operator|yaml$)[@\w]/.test(id),
    plugins: [keepLocations],
  });
  const { output } = await build
    .generate({ format: 'esm', keepNames: true, comments: false })
    .finally(() => build.close());
  return new Map(output.map(({ fileName, code }) => [fileName, code]));
}

writeBundle(await bundleRuntime(), path.join(root, 'runtime/dist'));
writeBundle(await bundleCli(), path.join(root, '.tools/cli'));
