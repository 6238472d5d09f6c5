/**
 * Chooses the files for `tonearm pack`: first those of the project that are copied for the build, and then those of the
 * built copy that go into the package.
 */
import { type Dirent, existsSync, readdirSync, readlinkSync, realpathSync, rmSync } from 'node:fs';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { runProgram } from '../project/run-program.ts';
import { gitRules, type Ignores, readLines } from './ignore-rules.ts';
import {
  type ExclusionReason,
  fileExclusionReason,
  folderExclusionReason,
  hasSecretName,
} from './private-files.ts';

export interface LeftOut {
  readonly path: string;
  readonly reason: ExclusionReason;
}

export interface Sources {
  /** The paths of the files to copy for the build, relative to the project's folder. */
  readonly files: readonly string[];
  readonly leftOut: readonly LeftOut[];
}

export interface Selection {
  readonly root: string;
  /** The absolute paths of the settings and data that belong to this machine, which must not be packed. */
  readonly local: readonly string[];
  readonly ignores: Ignores;
}

/**
 * Lists the files to copy for the build. They include .npmrc and the files that the package's ignore file excludes,
 * because the build may need them. Those are removed after the build.
 */
export async function listSources({ root, local, ignores }: Selection): Promise<Sources> {
  const byGit = await askGit(root);
  const files: string[] = [];
  const leftOut: LeftOut[] = [];
  const secrets: string[] = [];
  const localTargets = [...local, ...targetsOf(local)];
  const reasonOf = (file: string): ExclusionReason | undefined => {
    if (localTargets.includes(path.resolve(root, file))) return 'local data';
    return file === '.npmrc' || ignores(file) ? undefined : exclusionReason(root, file);
  };
  const visit = (folder: string, outer: Ignores): void => {
    const isUnwanted = byGit ?? withGitignore(root, folder, outer);
    for (const entry of readdirSync(path.join(root, folder), { withFileTypes: true })) {
      const file = nameOf(folder, entry);
      if (hasSecretName(file) && entry.isSymbolicLink()) secrets.push(path.join(root, file));
      if (isUnwanted(file) || isNeverSource(entry)) continue;
      const reason = reasonOf(file);
      if (reason !== undefined) leftOut.push({ path: file, reason });
      else if (entry.isDirectory()) visit(file, isUnwanted);
      else files.push(file);
    }
  };
  visit('', () => false);
  // If a symbolic link has the name of a secret file, such as `.env`, the file that it points to is left out too.
  const targets = new Set(targetsOf(secrets).map((target) => path.relative(root, target)));
  for (const file of files) if (targets.has(file)) leftOut.push({ path: file, reason: 'secret' });
  return { files: files.filter((file) => !targets.has(file)), leftOut };
}

function targetsOf(links: readonly string[]): string[] {
  return links.filter(existsSync).map((link) => realpathSync(link));
}

/**
 * Deletes ignored and private files from the built copy, including any that the build created. `node_modules` is not
 * touched.
 */
export function pruneBuilt(root: string, ignores: Ignores, folder = ''): LeftOut[] {
  return readdirSync(path.join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const file = nameOf(folder, entry);
    if (entry.name === 'node_modules' || file === 'package.json') return [];
    const reason = ignores(file) ? 'ignored' : exclusionReason(root, file);
    if (reason !== undefined) {
      rmSync(path.join(root, file), { recursive: true, force: true });
      return reason === 'ignored' ? [] : [{ path: file, reason }];
    }
    if (entry.isSymbolicLink()) requireInside(root, file);
    return entry.isDirectory() ? pruneBuilt(root, ignores, file) : [];
  });
}

function nameOf(folder: string, entry: Dirent): string {
  return `${folder}${entry.name}${entry.isDirectory() ? '/' : ''}`;
}

function exclusionReason(root: string, file: string): ExclusionReason | undefined {
  return file.endsWith('/')
    ? folderExclusionReason(path.join(root, file))
    : fileExclusionReason(root, file);
}

function isNeverSource(entry: Dirent): boolean {
  const isPlain = entry.isFile() || entry.isDirectory() || entry.isSymbolicLink();
  return !isPlain || ['.git', 'node_modules', '.tonearm'].includes(entry.name);
}

function requireInside(root: string, link: string): void {
  const target = readlinkSync(path.join(root, link));
  const resolved = path.resolve(root, path.dirname(link), target);
  if (!path.isAbsolute(target) && `${resolved}/`.startsWith(`${root}/`)) return;
  throw new CommandError(
    `${link} links to ${target}, which is not a relative path inside the project: copy the file, or add the link to .tonearmignore`,
  );
}

/**
 * Asks git which files are ignored. Reading the project's `.gitignore` files would miss the user's global ignore file
 * and those of parent folders. Returns undefined if git cannot tell, for example outside a repository.
 */
async function askGit(cwd: string): Promise<Ignores | undefined> {
  const flags = ['-z', '--others', '--ignored', '--exclude-standard', '--directory'];
  const output = await runProgram('git', ['ls-files', ...flags], { cwd }).catch(() => './');
  const ignored = new Set(output.split('\0'));
  // The output is `./` if git failed, or if an enclosing repository ignores the whole project. Git then says nothing
  // about individual files, so the caller reads the project's `.gitignore` files itself.
  return ignored.has('./') ? undefined : (file) => ignored.has(file);
}

function withGitignore(root: string, folder: string, outer: Ignores): Ignores {
  const own = gitRules(readLines(path.join(root, folder, '.gitignore')));
  return (file) => outer(file) || own(file.slice(folder.length));
}
