/** Builds what `npm start` and the tests run, unless it is current: the runtime's real bundle, and a bundle of the CLI. */
import { CLI, isCurrent, RUNTIME, sourceHash } from './bundle/stamp.mjs';
import { REPLACED_CHUNKS_MS, removeOldCode, writeBundle } from './bundle/write-bundle.mjs';

async function update(bundle, build) {
  if (isCurrent(bundle)) return;
  // The hash is taken first, so that a file that is saved during the build causes another build.
  const sources = sourceHash(bundle);
  const files = await build();
  writeBundle(files, bundle.folder, sources);
  removeOldCode([...files.keys()], bundle.folder, REPLACED_CHUNKS_MS);
}

await Promise.all([
  update(RUNTIME, async () => (await import('./bundle/bundle-runtime.mjs')).bundleRuntime()),
  update(CLI, async () => (await import('./bundle/bundle-cli.mjs')).bundleCli()),
]).catch((error) => {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
