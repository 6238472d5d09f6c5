/** Makes a new project depend on the same Tonearm packages as the CLI that created it, even if no registry has them. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import path from 'node:path';
import { stringify } from 'yaml';
import { CHECKOUT, CLI } from '../own-files.ts';
import { writeLockFile } from './lock-file.ts';
import { readPackageFile, writePackageFile } from './package-file.ts';
import { progress } from './report.ts';
import { runProgram } from './run-program.ts';

const PACKAGES = ['@tonearm/runtime', '@tonearm/operator', '@tonearm/cli'];
/** These dependencies of the runtime have install scripts, but are published ready to run. */
const NEED_NO_SCRIPT = ['msgpackr-extract', 'protobufjs'];
/** Whether the CLI runs from a source checkout. The packages' `prepack` scripts then compile them before packing. */
const IS_SOURCE = CHECKOUT !== undefined;

/**
 * Rewrites the project's dependencies on Tonearm packages. With `isVendored`, they point to tarballs in `vendor/`.
 * Otherwise the range `*` becomes a caret range of this CLI's version. A path or a URL is never changed. If the project
 * then uses only this CLI's Tonearm packages, it also gets a lock file.
 */
export async function pinTonearm(folder: string, isVendored: boolean): Promise<void> {
  if (!existsSync(path.join(folder, 'package.json'))) return;
  const content = readPackageFile(folder);
  const { version = '' } = readPackageFile(CLI);
  const groups = [content.dependencies, content.devDependencies].filter((one) => one !== undefined);
  if (isVendored) addImplied(groups, version);
  const wanted = groups.flatMap((group) =>
    PACKAGES.filter((name) => isRange(group[name])).map((name) => ({ group, name })),
  );
  if (wanted.length === 0) return;
  const vendored = new Map<string, string>();
  for (const { group, name } of wanted) {
    if (isVendored) {
      vendored.set(name, `vendor/${await pack(name, folder)}`);
      group[name] = `file:${vendored.get(name)}`;
    } else if (group[name] === '*') group[name] = `^${version}`;
  }
  writePackageFile(folder, content);
  const isOwn = (name: string): boolean =>
    vendored.has(name) ||
    groups.every((group) => !(name in group) || group[name] === `^${version}`);
  if (PACKAGES.every(isOwn)) writeLockFile(folder, vendored);
}

/**
 * Writes the settings that pnpm needs to install the project, unless the template has its own. Unlike npm, pnpm looks
 * for the dependencies of a tarball in the registry even if the project has them as tarballs too. It also fails on an
 * install script that is neither allowed nor denied. npm ignores the file.
 */
export function configurePnpm(folder: string): void {
  const file = path.join(folder, 'pnpm-workspace.yaml');
  if (existsSync(file) || !existsSync(path.join(folder, 'package.json'))) return;
  const { dependencies, devDependencies } = readPackageFile(folder);
  const vendored = Object.entries({ ...dependencies, ...devDependencies }).filter(
    ([name, spec]) => PACKAGES.includes(name) && spec.startsWith('file:vendor/'),
  );
  if (vendored.length === 0) return;
  const settings = {
    overrides: Object.fromEntries(vendored),
    allowBuilds: Object.fromEntries(NEED_NO_SCRIPT.map((name) => [name, false])),
  };
  const comment = '# Only pnpm reads this file. Keep the overrides the same as in package.json.';
  writeFileSync(file, `${comment}\n${stringify(settings)}`);
}

/**
 * The Tonearm CLI depends on the other Tonearm packages. If the project depends on the CLI, this makes those packages
 * direct dependencies of the project, so that they too get tarballs in `vendor/`. Otherwise npm would look for them in
 * the registry, which may not have them.
 */
function addImplied(groups: readonly Record<string, string>[], version: string): void {
  const withCli = groups.find((group) => isRange(group['@tonearm/cli']));
  if (withCli === undefined) return;
  for (const name of PACKAGES) if (!groups.some((group) => name in group)) withCli[name] = version;
}

function isRange(spec: string | undefined): boolean {
  return spec !== undefined && !/[:/]/.test(spec);
}

/** Packs one Tonearm package into the project's `vendor/` folder, and resolves with the name of the tarball. */
async function pack(name: string, project: string): Promise<string> {
  progress(`${IS_SOURCE ? 'Compiling and packing' : 'Packing'} ${name} into vendor/`);
  const found = name === '@tonearm/cli' ? undefined : findPackageJSON(name, import.meta.url);
  const source = found === undefined ? CLI : path.dirname(found);
  const cwd = path.join(project, 'vendor');
  mkdirSync(cwd, { recursive: true });
  const flags = [`--ignore-scripts=${!IS_SOURCE}`, '--loglevel=error', '--pack-destination', cwd];
  await runProgram('npm', ['pack', source, ...flags], { cwd });
  return `${name.slice(1).replace('/', '-')}-${readPackageFile(source).version ?? ''}.tgz`;
}
