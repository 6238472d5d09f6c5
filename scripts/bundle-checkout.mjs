/** Bundles the runtime and the CLI, unless they are current. The packages ship what `npm start` and the tests run. */
import { CLI, RUNTIME } from './bundle/stamp.mjs';
import { updateBundle } from './bundle/write-bundle.mjs';

await Promise.all([
  updateBundle(RUNTIME, async () => (await import('./bundle/bundle-runtime.mjs')).bundleRuntime()),
  updateBundle(CLI, async () => (await import('./bundle/bundle-cli.mjs')).bundleCli()),
]).catch((error) => {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
