/**
 * `node scripts/run.mjs test/containers/enter.ts [--only=TEXT] [--soak]`
 *
 * Runs the container tier on a Docker engine. It uses a running engine (`DOCKER_HOST` or the default socket) if there
 * is one. Otherwise it starts Debian's in new network, mount and PID namespaces that end with this process. Images are
 * built from the repository. Nothing is pulled unless `EMPLOYEES_IMAGE`, `ETCD_IMAGE` or `NODE_IMAGE` names another
 * image.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { sweepCgroups } from '../kubernetes/box/cgroups.ts';
import { run } from '../kubernetes/box/processes.ts';
import { findEtcd } from '../support/etcd.ts';
import { isOnPath } from '../support/is-on-path.ts';
import { isAlive } from '../support/processes.ts';
import { cgroupName, isEngineThere } from './engine.ts';

const root = path.resolve(import.meta.dirname, '..', '..');
const cacheFolder = path.join(
  process.env['XDG_CACHE_HOME'] ?? path.join(os.homedir(), '.cache'),
  ...['tonearm', 'containers'],
);
const { values } = parseArgs({
  options: { only: { type: 'string' }, soak: { type: 'boolean', default: false } },
  allowPositionals: true,
});
if (values.soak) process.env['TONEARM_SOAK'] = 'true';
const inside = [
  ...[process.execPath, '--conditions=source', path.join(import.meta.dirname, 'inside.ts')],
  values.only ?? '',
];

/** The command prefix that creates the namespaces. All processes in them end when this one exits or is killed. */
const namespaces = [
  ...['setpriv', '--pdeathsig', 'KILL', 'unshare', '--net', '--mount', '--pid', '--fork'],
  ...['--kill-child=SIGKILL', '--mount-proc', '--propagation', 'private'],
  // The first process of a PID namespace must reap orphans, which a shell does.
  ...['bash', '-c', 'ip link set lo up; "$@" & wait $!; exit $?', 'bash'],
];

const hasEngine = isEngineThere();
const missing = hasEngine ? undefined : await missingNeeds();
const etcd = findEtcd();
if (missing !== undefined) skip(missing);
else if (etcd === undefined)
  skip('it needs etcd: install etcd-server, or set ETCD_BIN to its binary');
else await enter(etcd);

/** Reports that the container tests cannot run here. In CI this also fails the run, or the skip would go unnoticed. */
function skip(reason: string): void {
  process.stdout.write(`skipped: the container tier cannot run here: ${reason}\n`);
  if (process.env['CI'] === 'true') process.exitCode = 1;
}

async function missingNeeds(): Promise<string | undefined> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    return 'no Docker engine answers, and to start one it needs Linux and root';
  const commands = {
    dockerd: 'docker.io',
    docker: 'docker.io',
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

async function enter(etcdBinary: string): Promise<void> {
  mkdirSync(cacheFolder, { recursive: true });
  await sweep();
  const folder = path.join(cacheFolder, `run-${process.pid}`);
  mkdirSync(folder);
  const environment = {
    ...process.env,
    TONEARM_CONTAINERS: JSON.stringify({
      folder,
      etcd: etcdBinary,
      images: path.join(cacheFolder, 'images'),
      startsEngine: !hasEngine,
    }),
    // Testcontainers' cleanup container (Ryuk) is off because its image would have to be pulled. The test run removes
    // its own resources anyway.
    TESTCONTAINERS_RYUK_DISABLED: 'true',
  };
  const command = hasEngine ? inside : [...namespaces, ...inside];
  const [program = '', ...args] = command;
  const child = spawn(program, args, { cwd: root, stdio: 'inherit', env: environment });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => void child.kill(hasEngine ? signal : 'SIGKILL'));
  process.exitCode = await exitOf(child);
  await remove(folder);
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

async function exitOf(child: ChildProcess): Promise<number> {
  return new Promise((resolve) => {
    child.once('exit', (code) => resolve(code ?? 1));
    child.once('error', () => resolve(1));
  });
}
