/** Gives a new project a lock file, so that npm installs the versions with which Tonearm was tested. */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { CHECKOUT, SHIPPED } from '../own-files.ts';
import { deriveLock, type LockFile } from './derive-lock.ts';
import { readPackageFile } from './package-file.ts';

const LOCK = 'package-lock.json';
const ANY_LOCK = [LOCK, 'npm-shrinkwrap.json', 'pnpm-lock.yaml', 'yarn.lock', 'bun.lock'];
const TESTED =
  CHECKOUT === undefined ? path.join(SHIPPED, 'tested-lock.json') : path.join(CHECKOUT, LOCK);

/** Does nothing if the project has a lock file. `vendored` has the relative path of each tarball, by package name. */
export function writeLockFile(folder: string, vendored: ReadonlyMap<string, string>): void {
  if (ANY_LOCK.some((name) => existsSync(path.join(folder, name)))) return;
  const tarballs = [...vendored].map(([name, file]) => {
    const digest = hash('sha512', readFileSync(path.join(folder, file)), 'base64');
    return [name, { resolved: `file:${file}`, integrity: `sha512-${digest}` }] as const;
  });
  const tested = JSON.parse(readFileSync(TESTED, 'utf8')) as LockFile;
  const lock = deriveLock(tested, readPackageFile(folder), Object.fromEntries(tarballs));
  writeFileSync(path.join(folder, LOCK), `${JSON.stringify(lock, null, 2)}\n`);
}
