/** Installs the packed tarballs, and follows the tutorial with them. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { describeInstallation, PACKAGES, root, run } from './journey/installation.ts';
import { describeJourney } from './journey/journey.ts';

async function packTarballs(folder: string): Promise<readonly string[]> {
  const workspaces = PACKAGES.map((name) => `--workspace=${name}`);
  await run(root, 'npm', 'pack', '--silent', `--pack-destination=${folder}`, ...workspaces);
  return readdirSync(folder).map((name) => path.join(folder, name));
}

describeInstallation('packed tarballs', packTarballs, ({ folder }) =>
  describeJourney(path.join(folder, 'node_modules/.bin')),
);
