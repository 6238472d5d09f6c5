import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { describeInstallation, PACKAGES, root, run } from './journey/installation.ts';

/** Commits the working tree to a separate repository, so that uncommitted changes are tested too. */
async function commitWorkingTree(folder: string): Promise<readonly string[]> {
  const git = [`--git-dir=${folder}/.git`, `--work-tree=${root}`];
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  await run(folder, 'git', 'init');
  await run(root, 'git', ...git, 'add', '--all');
  await run(root, 'git', ...git, ...author, 'commit', '--quiet', '--no-gpg-sign', '-m', 'test');
  return ['--allow-git=root', `git+${pathToFileURL(folder).href}`];
}

describeInstallation('a git URL', commitWorkingTree, (folder) => {
  it('creates a project, with copies of the installed packages', async () => {
    await run(folder, 'node_modules/.bin/tonearm', 'create', 'shop');
    const vendor = path.join(folder, 'shop/vendor');
    assert.equal(readdirSync(vendor).length, PACKAGES.length);
    const files = await run(vendor, 'sh', '-c', 'tar -tf tonearm-cli-*.tgz');
    assert.match(files, /^package\/dist\/bin\.js$/m);
  });
});
