/**
 * Keeps tests, source maps and the state of builds out of the npm packages, with an `.npmignore` in each `dist` folder.
 *
 * Negated globs in `files` would say the same. However, npm 12 expands such a glob into one rule for each file that it
 * matches, and then tests every file against every rule, which takes minutes here.
 */
import { existsSync, writeFileSync } from 'node:fs';

for (const name of ['runtime', 'operator', 'cli']) {
  const dist = new URL(`../${name}/dist/`, import.meta.url);
  if (existsSync(dist))
    writeFileSync(new URL('.npmignore', dist), '*.test.*\n*.map\n.tsbuildinfo\n.bundle.json\n');
}
