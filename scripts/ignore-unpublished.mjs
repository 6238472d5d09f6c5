/**
 * Keeps tests, source maps, replaced chunks and the state of builds out of the npm packages, with an `.npmignore` in each `dist` folder.
 *
 * Negated globs in `files` would say the same. However, npm 12 expands such a glob into one rule for each file that it
 * matches, and then tests every file against every rule, which takes minutes here.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { readStamp, STAMP } from './bundle/stamp.mjs';
import { oldCodeIn, write } from './bundle/write-bundle.mjs';

for (const name of ['runtime', 'operator', 'cli']) {
  const dist = fileURLToPath(new URL(`../${name}/dist`, import.meta.url));
  if (!existsSync(dist)) continue;
  const { files } = readStamp(dist);
  const replaced = files.length > 0 ? oldCodeIn(dist, files) : [];
  const rules = ['*.test.*', '*.map', '.tsbuildinfo', STAMP, ...replaced.map((one) => `/${one}`)];
  write(path.join(dist, '.npmignore'), Buffer.from(`${rules.join('\n')}\n`));
}
