/** Builds what `npm start` and the tests run, unless it is current: the runtime's real bundle, and a bundle of the CLI. */
import { CLI, RUNTIME } from './bundle/stamp.mjs';
import { updateBundle } from './bundle/write-bundle.mjs';

await Promise.all([
  updateBundle(RUNTIME, async () => (await import('./bundle/bundle-runtime.mjs')).bundleRuntime()),
  updateBundle(CLI, async () => (await import('./bundle/bundle-cli.mjs')).bundleCli()),
]).catch((error) => {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
