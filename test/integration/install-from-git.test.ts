import assert from 'node:assert/strict';
import { cpSync, readdirSync } from 'node:fs';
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

describeInstallation('a git URL', commitWorkingTree, (up) => {
  const { folder } = up;

  it('runs a cluster that accepts a write and serves a read', async () => {
    const application = path.join(import.meta.dirname, 'fixtures/installed-application');
    cpSync(application, folder, { recursive: true });
    up.start();
    const address = await up.address('notes-storage');
    const written = await fetch(`${address}/notes`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ id: 'first', text: 'Hello' }),
    });
    assert.equal(written.status, 200);
    const read = await fetch(`${address}/notes/first`);
    assert.partialDeepStrictEqual(await read.json(), { id: 'first', text: 'Hello' });
    assert.equal(await up.stop(), 0);
  });

  it('creates a project, with copies of the installed packages', async () => {
    await run(folder, 'node_modules/.bin/tonearm', 'create', 'shop');
    const vendor = path.join(folder, 'shop/vendor');
    assert.equal(readdirSync(vendor).length, PACKAGES.length);
    const files = await run(vendor, 'sh', '-c', 'tar -tf tonearm-cli-*.tgz');
    assert.match(files, /^package\/dist\/bin\.js$/m);
  });
});
