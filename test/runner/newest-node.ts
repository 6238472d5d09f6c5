/** Installs the newest Node that `engines` allows. CI runs the quick tests on it, and all others on the locked version. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const PACKAGE = `node-${process.platform}-${process.arch}`;
const FOLDER = '.tools/newest-node';
const PROGRAM = `${FOLDER}/node_modules/${PACKAGE}/bin/node`;
const INSTALL_MS = 300_000;

/** Returns undefined outside CI, and if it could not be installed. */
export function newestNode(root: string): string | undefined {
  const program = path.join(root, PROGRAM);
  return process.env['CI'] === 'true' && existsSync(program) ? program : undefined;
}

export function installNewestNode(root: string): void {
  if (process.env['CI'] !== 'true') return;
  const manifest = readFileSync(path.join(root, 'package.json'), 'utf8');
  const { engines } = JSON.parse(manifest) as { engines: { node: string } };
  const folder = path.join(root, FOLDER);
  mkdirSync(folder, { recursive: true });
  const dependencies = { [PACKAGE]: engines.node };
  writeFileSync(path.join(folder, 'package.json'), JSON.stringify({ dependencies }));
  const flags = [`--prefix=${folder}`, '--ignore-scripts', '--no-audit', '--no-fund'];
  try {
    execFileSync('npm', ['update', ...flags], { stdio: 'pipe', timeout: INSTALL_MS });
    const version = execFileSync(path.join(root, PROGRAM), ['--version'], { encoding: 'utf8' });
    process.stdout.write(`The quick tests run on Node ${version.trim()}.\n`);
  } catch (error) {
    rmSync(folder, { recursive: true, force: true });
    process.stdout.write(
      `The newest Node is unavailable, so the quick tests run on ${process.version}. ${(error as Error).message}\n`,
    );
  }
}
