/** Makes a new project depend on the Tonearm that created it, without a registry that has it. */
import { existsSync, mkdirSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import path from 'node:path';
import { readPackageFile, writePackageFile } from './package-file.ts';
import { progress } from './report.ts';
import { runProgram } from './run-program.ts';

const CLI = path.resolve(import.meta.dirname, '../..');
const PACKAGES = ['@tonearm/runtime', '@tonearm/operator', '@tonearm/cli'];
/** A checkout has to be compiled first, which the packages' `prepack` scripts do. */
const IS_SOURCE = import.meta.filename.endsWith('.ts');

/** Rewrites the project's dependencies on Tonearm, except those that are a path or a URL. */
export async function pinTonearm(folder: string, isVendored: boolean): Promise<void> {
  if (!existsSync(path.join(folder, 'package.json'))) return;
  const content = readPackageFile(folder);
  const { dependencies = {}, devDependencies = {} } = content;
  const groupOf = (name: string) => (name in devDependencies ? devDependencies : dependencies);
  const wanted = PACKAGES.filter((name) => /^[^:/]*$/.test(groupOf(name)[name] ?? ':'));
  const { version = '' } = readPackageFile(CLI);
  if (isVendored && wanted.includes('@tonearm/cli')) {
    // npm would look for the dependencies of the CLI in the registry.
    const implied = PACKAGES.filter((name) => !(name in groupOf(name)));
    for (const name of implied) groupOf('@tonearm/cli')[name] = version;
    wanted.push(...implied);
  }
  if (wanted.length === 0) return;
  for (const name of wanted) {
    const range = groupOf(name)[name] ?? '*';
    const fromRegistry = range === '*' ? `^${version}` : range;
    groupOf(name)[name] = isVendored ? `file:vendor/${await pack(name, folder)}` : fromRegistry;
  }
  writePackageFile(folder, content);
}

/** Resolves with the name of the tarball. */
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
