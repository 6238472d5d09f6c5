/**
 * `node scripts/run.mjs test/containers/enter.ts [--only=TEXT] [--soak] [--prepare]`
 *
 * Runs the container tier on a Docker engine. It uses a running engine (`DOCKER_HOST` or the default socket) if there
 * is one. Otherwise it starts Debian's in new network, mount and PID namespaces that end with this process. Images are
 * built from the repository. Nothing is pulled unless `EMPLOYEES_IMAGE`, `ETCD_IMAGE` or `NODE_IMAGE` names another
 * image. `--prepare` only installs the programs.
 */
import { spawn } from 'node:child_process';
import { globSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { sweepCgroups } from '../kubernetes/box/cgroups.ts';
import { run } from '../kubernetes/box/processes.ts';
import { isOnPath } from '../support/is-on-path.ts';
import { isAlive } from '../support/processes.ts';
import { findEtcd } from '../support/servers/etcd.ts';
import { cgroupName, isEngineThere } from './engine.ts';

const root = path.resolve(import.meta.dirname, '..', '..');
const cacheFolder = path.join(
  process.env['XDG_CACHE_HOME'] ?? path.join(os.homedir(), '.cache'),
  ...['tonearm', 'containers'],
);
const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    soak: { type: 'boolean', default: false },
    prepare: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
// Instances run from images, so the runner need not build its bundles.
process.env['TONEARM_TEST_BUNDLE'] ??= 'false';
const node = [process.execPath, '--conditions=source'];
const files = globSync('test/containers/**/*.test.ts', { cwd: root }).filter((file) =>
  values.only.split(',').some((text) => file.includes(text)),
);
/** This file runs outside the engine's namespaces, because it needs the npm registry and no engine. */
const BUILDS = 'test/containers/dockerfiles.test.ts';

/** The command prefix that creates the namespaces. All processes in them end when this one exits or is killed. */
const namespaces = [
  ...['setpriv', '--pdeathsig', 'KILL', 'unshare', '--net', '--mount', '--pid', '--fork'],
  ...['--kill-child=SIGKILL', '--mount-proc', '--propagation', 'private'],
  // The first process of a PID namespace must reap orphans, which a shell does.
  ...['bash', '-c', 'ip link set lo up; "$@" & wait $!; exit $?', 'bash'],
];

const hasEngine = isEngineThere();
const missing = await missingNeeds();
const etcd = findEtcd();
if (missing !== undefined) skip(missing);
else if (etcd === undefined)
  skip('it needs etcd: install etcd-server, or set ETCD_BIN to its binary');
else if (files.length === 0) {
  process.stderr.write(`no test file matches ${values.only}\n`);
  process.exitCode = 1;
} else if (!values.prepare) {
  const others = files.filter((file) => file !== BUILDS);
  let code = others.length === 0 ? 0 : await enter(etcd, runnerFor('engine', others));
  if (code === 0 && files.includes(BUILDS)) code = await runToEnd(runnerFor('builds', [BUILDS]));
  process.exitCode = code;
}

function runnerFor(label: string, selected: readonly string[]): readonly string[] {
  const flags = ['--tier=containers', `--label=${label}`, `--only=${selected.join()}`];
  return [...node, 'test/run.ts', ...flags, ...(values.soak ? ['--soak'] : [])];
}

/** Reports that the container tests cannot run here. In CI this also fails the run, or the skip would go unnoticed. */
function skip(reason: string): void {
  process.stdout.write(`skipped: the container tier cannot run here: ${reason}\n`);
  if (process.env['CI'] === 'true') process.exitCode = 1;
}

async function missingNeeds(): Promise<string | undefined> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    return hasEngine
      ? undefined
      : 'no Docker engine answers, and to start one it needs Linux and root';
  const commands = {
    ...(!hasEngine && { dockerd: 'docker.io', docker: 'docker.io' }),
    buildah: 'buildah',
    ip: 'iproute2',
    unshare: 'util-linux',
  };
  const packages = new Set(
    Object.entries(commands).flatMap(([command, name]) => (isOnPath(command) ? [] : [name])),
  );
  if (packages.size === 0) return undefined;
  if (!isOnPath('apt-get'))
    return `it needs ${[...packages].join(', ')} (names of Debian's packages)`;
  process.stdout.write(`installing ${[...packages].join(', ')} …\n`);
  const options = { env: { DEBIAN_FRONTEND: 'noninteractive' }, deadlineMs: 10 * 60_000 };
  try {
    await run('apt-get', ['update', '-qq'], options);
    await run(
      'apt-get',
      ['install', '-qq', '-o', 'DPkg::Lock::Timeout=300', '--no-install-recommends', ...packages],
      options,
    );
    return undefined;
  } catch (error) {
    return `installing ${[...packages].join(', ')} failed: ${(error as Error).message}`;
  }
}

async function enter(etcdBinary: string, tests: readonly string[]): Promise<number> {
  mkdirSync(cacheFolder, { recursive: true });
  await sweep();
  const folder = path.join(cacheFolder, `run-${process.pid}`);
  mkdirSync(folder);
  const environment = {
    ...process.env,
    TONEARM_CONTAINERS: JSON.stringify({
      folder,
      etcd: etcdBinary,
      startsEngine: !hasEngine,
    }),
    // Testcontainers' cleanup container (Ryuk) is off because its image would have to be pulled. The test run removes
    // its own resources anyway.
    TESTCONTAINERS_RYUK_DISABLED: 'true',
  };
  const inside = [...node, path.join(import.meta.dirname, 'inside.ts'), ...tests];
  const code = hasEngine
    ? await runToEnd(inside, environment)
    : await runToEnd([...namespaces, ...inside], environment, 'SIGKILL');
  await remove(folder);
  return code;
}

/** Removes the folders of earlier runs that were killed before they could clean up. */
async function sweep(): Promise<void> {
  for (const name of readdirSync(cacheFolder)) {
    const pid = /^run-(\d+)$/.exec(name)?.[1];
    if (pid !== undefined && !isAlive(Number(pid))) await remove(path.join(cacheFolder, name));
  }
}

async function remove(folder: string): Promise<void> {
  await sweepCgroups(cgroupName(folder));
  rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
}

/** Runs a command and returns its exit code. If this process is interrupted, it sends `stop` to the command. */
async function runToEnd(
  [program = '', ...args]: readonly string[],
  env = process.env,
  stop: NodeJS.Signals = 'SIGTERM',
): Promise<number> {
  const child = spawn(program, args, { cwd: root, stdio: 'inherit', env });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => void child.kill(stop));
  return new Promise((resolve) => {
    child.once('exit', (code) => resolve(code ?? 1));
    child.once('error', () => resolve(1));
  });
}
