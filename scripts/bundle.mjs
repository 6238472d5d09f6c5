/**
 * Bundles the runtime for shipping: `node scripts/bundle.mjs [FOLDER]`. The default folder is `runtime/dist`, where a
 * bundle that is current is kept.
 */
import path from 'node:path';
import { RUNTIME } from './bundle/stamp.mjs';
import { updateBundle, writeBundle } from './bundle/write-bundle.mjs';

const build = async () => (await import('./bundle/bundle-runtime.mjs')).bundleRuntime();
const [folder] = process.argv.slice(2);
if (folder === undefined) await updateBundle(RUNTIME, build);
else writeBundle(await build(), path.resolve(folder));
