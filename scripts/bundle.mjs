/**
 * Bundles the runtime for shipping: `node scripts/bundle.mjs [FOLDER]`. The default folder is `runtime/dist`, where a
 * bundle that is current is kept.
 */
import path from 'node:path';
import { bundleRuntime } from './bundle/bundle-runtime.mjs';
import { isCurrent, RUNTIME, readStamp, sourceHash } from './bundle/stamp.mjs';
import { removeOldCode, writeBundle } from './bundle/write-bundle.mjs';

const [folder] = process.argv.slice(2);
if (folder === undefined) {
  const sources = sourceHash(RUNTIME);
  if (!isCurrent(RUNTIME)) writeBundle(await bundleRuntime(), RUNTIME.folder, sources);
  removeOldCode(readStamp(RUNTIME.folder).files, RUNTIME.folder);
} else {
  const files = await bundleRuntime();
  writeBundle(files, path.resolve(folder));
  removeOldCode([...files.keys()], path.resolve(folder));
}
