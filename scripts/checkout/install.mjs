/** Installs the locked packages that a command needs, and Node 24, unless they are there. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { lock, shareLock } from './lock.mjs';
import { missingOf, neededBy } from './locked-packages.mjs';
import { root, runStep, StepError } from './run-step.mjs';

/**
 * These workspaces are enough to run a cluster and the quick tests. The linter, the type checker and the drivers of the
 * other tiers belong to the root and to `test`. The runtime's development dependencies therefore include the bundler,
 * and what `examples/shop` imports.
 */
const PRODUCT = ['runtime', 'operator', 'cli', 'ui', 'examples/employees'];
/** Earlier releases of Node 24 lack the HTTP server's `shouldUpgradeCallback`. */
const NODE_24_MINOR_MIN = 9;
const NPM_INSTALL = ['npm', 'install', '--no-audit', '--no-fund', '--loglevel=error'];
const ADVICE = 'Check that a package registry is reachable, and run the command again.';

const inRoot = (...parts) => path.join(root, ...parts);

/**
 * Resolves with the path of the Node to run the project with.
 *
 * @param {'product' | 'all'} scope
 * @returns {Promise<string>}
 */
export async function install(scope) {
  const locked = readPackages('package-lock.json');
  const everything = Object.keys(locked).filter((folder) => !folder.includes('node_modules/'));
  const needed = needs(locked, scope === 'all' ? everything : PRODUCT);
  const isComplete = () => findMissing(locked, needed).length === 0;
  const { version } = locked['node_modules/node'];
  if (isComplete() && findNode(version) !== undefined) return findNode(version);

  const unlock = await lock();
  try {
    // The full set includes the package `node`. Beside the smaller set, Node is installed on the core that npm leaves idle.
    const steps = await Promise.allSettled([
      isComplete() || installPackages(locked, needed, scope === 'all' ? [] : PRODUCT),
      scope === 'all' || findNode(version) || installNode(version),
    ]);
    for (const step of steps) if (step.status === 'rejected') throw step.reason;
    if (findNode(version) === undefined) await installNode(version);
    return findNode(version);
  } finally {
    unlock();
  }
}

function needs(locked, workspaces) {
  try {
    return neededBy(locked, workspaces);
  } catch (error) {
    throw new StepError(error.message);
  }
}

function readPackages(file) {
  return JSON.parse(readFileSync(inRoot(file), 'utf8')).packages;
}

function isUnpacked(folder) {
  return existsSync(inRoot(folder, 'package.json'));
}

/** npm writes its own list of the installed packages last, so those of an interrupted installation are not in it. */
function readInstalled() {
  const list = 'node_modules/.package-lock.json';
  const listed = existsSync(inRoot(list)) ? Object.entries(readPackages(list)) : [];
  return Object.fromEntries(listed.filter(([folder]) => isUnpacked(folder)));
}

function findMissing(locked, needed) {
  const installed = readInstalled();
  const platform = { os: process.platform, cpu: process.arch };
  return missingOf(needed, { locked, installed, platform });
}

function installPackages(locked, needed, workspaces) {
  // npm would take a package that was only partly unpacked for a whole one.
  const installed = readInstalled();
  for (const [folder, { version }] of Object.entries(locked)) {
    const isWhole = folder in installed && installed[folder].version === version;
    if (folder.includes('node_modules/') && !isWhole)
      rmSync(inRoot(folder), { recursive: true, force: true });
  }
  // `npm ci` is not used, because it rejects a lock file that lacks the optional packages of other platforms.
  const flags = ['--no-save', '--include=dev', ...workspaces.map((one) => `--workspace=${one}`)];
  return runStep({
    title: 'Installing packages',
    command: [...NPM_INSTALL, ...flags],
    env: npmEnvironment(),
    progress: () => `${needed.filter(isUnpacked).length} of ${needed.length}`,
    advice: ADVICE,
    onSpawn: shareLock,
  });
}

/** npm passes its own flags on to scripts. These would make an installation do nothing, or do it elsewhere. */
function npmEnvironment() {
  const harmful = /^npm_config_(dry_run|global|omit|prefix|local_prefix|ignore_scripts)$/i;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !harmful.test(name)));
}

/** The package `node` downloads its program in an install script, which the user's npm may have skipped. */
function findNode(version) {
  const [major, minor] = process.versions.node.split('.').map(Number);
  const isUsable = major === 24 && minor >= NODE_24_MINOR_MIN;
  const own = inRoot('node_modules/node/bin/node');
  if (existsSync(own)) return own;
  if (isUsable) return process.execPath;
  const program = nodeIn(nodeFolder(version));
  return existsSync(program) ? program : undefined;
}

function nodeIn(folder) {
  return path.join(folder, 'node_modules', nodePackage(), 'bin/node');
}

/** Returns the package from which the package `node` takes the program for this platform. */
function nodePackage() {
  const platform = `${process.platform}-${process.arch}`;
  return platform === 'darwin-arm64' ? `node-bin-${platform}` : `node-${platform}`;
}

function nodeFolder(version) {
  return inRoot('.tools', `${nodePackage()}-${version}`);
}

/** The folder gets its name only when it is complete. */
async function installNode(version) {
  const folder = nodeFolder(version);
  const partial = `${folder}.partial`;
  for (const old of [folder, partial]) rmSync(old, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  writeFileSync(path.join(partial, 'package.json'), '{ "private": true }\n');
  await runStep({
    title: `Installing Node ${version} for this project`,
    command: [...NPM_INSTALL, `--prefix=${partial}`, `${nodePackage()}@${version}`],
    env: npmEnvironment(),
    advice: ADVICE,
    onSpawn: shareLock,
  });
  if (!existsSync(nodeIn(partial)))
    throw new StepError(`npm did not install ${nodePackage()}. Install Node 24 yourself instead.`);
  renameSync(partial, folder);
}
