/**
 * Implements `tonearm pack`, which validates its options, builds a copy of the project once, and writes each requested
 * type of package from that copy.
 */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { constants, tmpdir } from 'node:os';
import path from 'node:path';
import { CommandError } from '../command-error.ts';
import { type Console, relative } from '../console.ts';
import { readProject } from '../hosts/project.ts';
import { readPackageFile } from '../project/package-file.ts';
import { printResult, progress } from '../project/report.ts';
import { isInstalled, runProgram } from '../project/run-program.ts';
import { requireValidName } from '../project/template.ts';
import { addCommand } from './command.ts';
import { findEngine, packImage } from './image.ts';
import { APPLICATIONS, BUNDLED_NODE, type Build, machine } from './layout.ts';
import { type PackOptions, type PackType, readTypes } from './pack-options.ts';
import { openUp, stage } from './stage.ts';
import { packDeb, packRpm } from './system-packages.ts';
import { readSystemSettings } from './system-settings.ts';
import { findVersion } from './version.ts';

const TOOLS = { tgz: 'tar', deb: 'dpkg-deb', rpm: 'rpmbuild' };

export async function pack(
  typeList: string,
  given: string,
  options: PackOptions,
  console: Console,
): Promise<void> {
  const types = readTypes(typeList, options);
  readPackageFile(path.resolve(given));
  const project = readProject(options, realpathSync(given));
  const { name, root } = project;
  requireValidName(name);
  const version = await findVersion(root, options);
  const settings = readSystemSettings(root, options);
  for (const type of types) requireTool(type, options);
  const fileTypes = types.filter((type) => type !== 'docker');
  const hasNode = options.bundleNode && fileTypes.length > 0;
  const keepsCli = options.bundleCli !== false && fileTypes.length > 0;
  if (hasNode) requirePortableNode();
  mkdirSync(options.outDir, { recursive: true });

  const work = makeWorkFolder();
  const tree = path.join(work, 'tree');
  const folder = path.join(tree, APPLICATIONS, name);
  const { script, leftOut } = await stage(project, folder, { version, keepsCli });
  if (hasNode) bundleNode(folder);
  const hasCommand = keepsCli && (await addCommand(folder, hasNode));
  openUp(folder);
  const build: Build = { name, version, work, tree, folder, script, hasNode, hasCommand };
  const made: string[] = [];
  for (const type of fileTypes) {
    progress(`Writing the ${type}`);
    made.push(await { tgz: packTarball, deb: packDeb, rpm: packRpm }[type](build, settings));
  }
  const images = types.includes('docker') ? await packImage(build, root, options) : [];
  const files = made.map((file) => deliver(file, options));
  const lines = [...files.map(relative), ...images];
  printResult(console, options, { name, version, files, images, leftOut }, lines);
}

function requireTool(type: PackType, options: PackOptions): void {
  if (type === 'docker') findEngine(options);
  else if (type !== 'tgz' && process.platform !== 'linux')
    throw new CommandError(`pack the ${type} on Linux: it contains this machine's native modules`);
  else if (!isInstalled(TOOLS[type]))
    throw new CommandError(`packing the ${type} needs ${TOOLS[type]} on the PATH`);
}

function requirePortableNode(): void {
  const isShared = Object.entries(process.config.variables).some(
    ([name, value]) => name.startsWith('node_shared') && String(value) === 'true',
  );
  if (!isShared) return;
  throw new CommandError(
    `${process.execPath} needs this system's libraries, so it cannot be bundled: use a Node from nodejs.org, or pass --no-bundle-node`,
  );
}

function bundleNode(folder: string): void {
  const target = path.join(folder, BUNDLED_NODE);
  mkdirSync(path.dirname(target), { recursive: true });
  copyFileSync(process.execPath, target);
  const license = path.join(process.execPath, '../../LICENSE');
  if (existsSync(license)) copyFileSync(license, path.join(target, '../LICENSE'));
}

/**
 * Creates the temporary build folder. It is removed however the command ends, because it holds the project's .npmrc,
 * which may contain credentials.
 */
function makeWorkFolder(): string {
  const work = realpathSync(mkdtempSync(path.join(tmpdir(), 'tonearm-pack-')));
  process.once('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(128 + constants.signals[signal]));
  return work;
}

async function packTarball({ name, version, work, folder }: Build): Promise<string> {
  const file = path.join(work, `${name}-${version}.${machine()}.tar.gz`);
  const owner = process.platform === 'linux' ? ['--owner=0', '--group=0'] : ['--uid=0', '--gid=0'];
  // Level 4, which the deb and the rpm use too, takes half the time of the default, for a slightly larger file.
  const gzip = '--use-compress-program=gzip -4';
  await runProgram('tar', ['-cf', file, gzip, ...owner, '--numeric-owner', name], {
    cwd: path.dirname(folder),
    env: { COPYFILE_DISABLE: '1' },
  });
  return file;
}

/** Puts a package into the output folder. It is renamed into place, so that it appears whole or not at all. */
function deliver(file: string, { outDir, filename = path.basename(file) }: PackOptions): string {
  const target = path.resolve(outDir, filename);
  const partial = path.resolve(outDir, `.partial-${filename}`);
  try {
    copyFileSync(file, partial);
    renameSync(partial, target);
  } finally {
    rmSync(partial, { force: true });
  }
  return target;
}
